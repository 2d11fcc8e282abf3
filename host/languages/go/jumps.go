package main

import (
	"encoding/binary"
	"errors"
	"slices"
)

// Go compiles a function to one loop around nested blocks, with a br_table in the innermost block. Segment n of the
// function follows the end of block n. A jump is `i32.const target; local.set 0; br loop`, so each one pays for the table
// and for an epoch check. The block of a later segment is still open at the jump, so a branch can name it directly.
// Backward jumps and resumed goroutines keep using the table.

// directJumps returns the module with its forward jumps as direct branches.
func directJumps(module []byte) ([]byte, error) {
	const codeSection = 10
	in := reader{data: module}
	result := slices.Clone(in.take(8))
	for in.more() {
		id, content := in.byte(), in.sized()
		if id == codeSection {
			code := reader{data: content}
			content = binary.AppendUvarint(make([]byte, 0, len(content)), code.number())
			var scratch []instruction
			for code.more() {
				content = appendSized(content, withDirectJumps(code.sized(), &scratch))
			}
			in.failed = in.failed || code.failed
		}
		result = appendSized(append(result, id), content)
	}
	if in.failed {
		return nil, errors.New("the compiler's output is not a WebAssembly module")
	}
	return result, nil
}

// withDirectJumps rewrites one function body. A body of another shape is returned as it is.
func withDirectJumps(body []byte, scratch *[]instruction) []byte {
	code, ok := decode(body, (*scratch)[:0])
	*scratch = code
	if !ok {
		return body
	}
	table, blocks, first := dispatch(body, code)
	if table == nil {
		return body
	}
	var result []byte
	copied, segment, depth := 0, 0, 0
	for i := first; i < len(code); i++ {
		switch it := code[i]; it.opcode {
		case opBlock, opLoop, opIf:
			depth++
		case opEnd:
			if depth == 0 {
				segment++
			} else {
				depth--
			}
		case opLocalGet, opLocalTee:
			// A direct branch does not set the variable, so nothing but the table may read it.
			if it.immediate == 0 {
				return body
			}
		case opBrTable:
			return body
		case opBr, opBrIf:
			if toLoop := segment < blocks && it.immediate == int64(depth+blocks-1-segment); !toLoop {
				continue
			}
			constant, set := code[i-2], code[i-1]
			if it.opcode != opBr || set.opcode != opLocalSet || set.immediate != 0 {
				// This jump relies on the value that an earlier one has set.
				return body
			}
			if constant.opcode != opI32Const || constant.immediate < 0 {
				continue
			}
			if target := table[min(int(constant.immediate), len(table)-1)]; target > segment {
				result = append(append(result, body[copied:constant.start]...), opBr)
				result, copied = binary.AppendUvarint(result, uint64(depth+target-segment-1)), code[i+1].start
			}
		}
	}
	return append(result, body[copied:]...)
}

// dispatch finds `loop block… local.get 0 br_table end`. It returns the segment of each entry of the table, the number of
// blocks, and the index of the first instruction of segment 0. The table is nil if the function has none.
func dispatch(body []byte, code []instruction) (table []int, blocks, first int) {
	loop := slices.IndexFunc(code, func(it instruction) bool { return it.opcode == opLoop })
	if loop < 0 || code[loop].immediate != emptyType {
		return nil, 0, 0
	}
	at := loop + 1
	for ; code[at].opcode == opBlock && code[at].immediate == emptyType; at++ {
		blocks++
	}
	// Each body ends with `end`, so these instructions exist.
	if code[at].opcode != opLocalGet || code[at].immediate != 0 || code[at+1].opcode != opBrTable || code[at+2].opcode != opEnd {
		return nil, 0, 0
	}
	entries := reader{data: body, at: code[at+1].start + 1}
	for range entries.number() + 1 {
		table = append(table, int(entries.number()))
	}
	if slices.Max(table) >= blocks {
		return nil, 0, 0
	}
	return table, blocks, at + 3
}
