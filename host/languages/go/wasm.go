package main

import "encoding/binary"

// The binary format: https://webassembly.github.io/spec/core/binary/instructions.html
const (
	opBlock    = 0x02
	opLoop     = 0x03
	opIf       = 0x04
	opEnd      = 0x0b
	opBr       = 0x0c
	opBrIf     = 0x0d
	opBrTable  = 0x0e
	opLocalGet = 0x20
	opLocalSet = 0x21
	opLocalTee = 0x22
	opI32Const = 0x41

	// emptyType is the type of a block without parameters and results.
	emptyType = -0x40
)

// instruction is an opcode with its offset in the function body and its first immediate.
type instruction struct {
	opcode    byte
	start     int
	immediate int64
}

// decode appends the instructions of a function body to code. It knows only the instructions that Go 1.27 emits, and
// returns false for a body with any other.
func decode(body []byte, code []instruction) ([]instruction, bool) {
	in := reader{data: body}
	for groups := in.number(); groups > 0 && in.more(); groups-- {
		in.number()
		in.byte()
	}
	for in.more() {
		it := instruction{start: in.at}
		it.opcode = in.byte()
		switch op := it.opcode; {
		case op <= 0x01, op == 0x05, op == opEnd, op == 0x0f, op == 0x1a, op == 0x1b, op >= 0x45 && op <= 0xc4:
			// unreachable, nop, else, end, return, drop, select, and arithmetic
		case op >= opBlock && op <= opIf, op == opI32Const, op == 0x42:
			it.immediate = in.signed()
		case op == opBr, op == opBrIf, op == 0x10, op >= opLocalGet && op <= 0x24, op == 0x3f, op == 0x40:
			// also call, variables, memory.size and memory.grow
			it.immediate = int64(in.number())
		case op == opBrTable:
			for entries := in.number() + 1; entries > 0 && in.more(); entries-- {
				in.number()
			}
		case op == 0x11, op >= 0x28 && op <= 0x3e:
			// call_indirect, loads and stores
			in.number()
			in.number()
		case op == 0x43:
			in.take(4)
		case op == 0x44:
			in.take(8)
		case op == 0xfc:
			switch extended := in.number(); {
			case extended <= 7: // saturating truncation
			case extended == 10: // memory.copy
				in.take(2)
			case extended == 11: // memory.fill
				in.take(1)
			default:
				return code, false
			}
		default:
			return code, false
		}
		code = append(code, it)
	}
	return code, !in.failed && len(code) > 0 && code[len(code)-1].opcode == opEnd
}

// reader returns zeros after the end of its data, and sets failed.
type reader struct {
	data   []byte
	at     int
	failed bool
}

func (r *reader) more() bool { return r.at < len(r.data) }

func (r *reader) take(length uint64) []byte {
	if length > uint64(len(r.data)-r.at) {
		r.at, r.failed = len(r.data), true
		return nil
	}
	r.at += int(length)
	return r.data[r.at-int(length) : r.at]
}

func (r *reader) byte() byte {
	if !r.more() {
		r.failed = true
		return 0
	}
	r.at++
	return r.data[r.at-1]
}

// number reads an unsigned LEB128 number.
func (r *reader) number() (value uint64) {
	for shift := 0; ; shift += 7 {
		next := r.byte()
		if value |= uint64(next&0x7f) << shift; next < 0x80 {
			return value
		}
	}
}

// signed reads a signed LEB128 number.
func (r *reader) signed() int64 {
	start := r.at
	value := int64(r.number())
	unused := max(64-7*(r.at-start), 0)
	return value << unused >> unused
}

// sized reads a length and that many bytes.
func (r *reader) sized() []byte { return r.take(r.number()) }

func appendSized(to, content []byte) []byte {
	return append(binary.AppendUvarint(to, uint64(len(content))), content...)
}
