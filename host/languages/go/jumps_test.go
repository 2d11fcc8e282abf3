package main

import (
	"bytes"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"testing"
)

// function has three segments. The table's entries 0 and 1 lead to the first.
func function(first, second []byte) []byte {
	head := []byte{0, opLoop, 0x40, opBlock, 0x40, opBlock, 0x40, opBlock, 0x40, opLocalGet, 0, opBrTable, 3, 0, 0, 1, 2, opEnd}
	return slices.Concat(head, first, []byte{opEnd}, second, []byte{opEnd, opEnd, opEnd})
}

func jump(entry, depth byte) []byte { return []byte{opI32Const, entry, opLocalSet, 0, opBr, depth} }

func TestOnlyForwardJumpsBecomeBranches(t *testing.T) {
	inIf := func(code []byte) []byte { return slices.Concat([]byte{opI32Const, 1, opIf, 0x40}, code, []byte{opEnd}) }
	for name, test := range map[string]struct{ body, want []byte }{
		"forward":              {function(jump(3, 2), jump(3, 1)), function([]byte{opBr, 1}, []byte{opBr, 0})},
		"conditional":          {function(inIf(jump(2, 3)), nil), function(inIf([]byte{opBr, 1}), nil)},
		"beyond the table":     {function(jump(9, 2), nil), function([]byte{opBr, 1}, nil)},
		"backward":             {body: function(jump(1, 2), jump(0, 1))},
		"not to the loop":      {body: function(jump(3, 0), nil)},
		"variable is read":     {body: function(jump(2, 2), []byte{opLocalGet, 0, 0x1a})},
		"jump without a value": {body: function(jump(2, 2), []byte{opBr, 1})},
		"unknown instruction":  {body: function(jump(3, 2), []byte{0xfd, 0})},
		"truncated":            {body: function(jump(3, 2), nil)[:13]},
		"no table":             {body: slices.Concat([]byte{0, opLoop, 0x40}, jump(1, 0), []byte{opEnd, opEnd})},
	} {
		if test.want == nil {
			test.want = test.body
		}
		if got := withDirectJumps(test.body, new([]instruction)); !bytes.Equal(got, test.want) {
			t.Errorf("%s: got % x, want % x", name, got, test.want)
		}
	}
}

const runWASI = `
const wasi = new (require("node:wasi").WASI)({version: "preview1"});
const code = new WebAssembly.Module(require("node:fs").readFileSync(process.argv[1]));
process.exitCode = wasi.start(new WebAssembly.Instance(code, wasi.getImportObject()));`

func TestARewrittenProgramPrintsTheSame(t *testing.T) {
	original, rewritten := filepath.Join(t.TempDir(), "a.wasm"), filepath.Join(t.TempDir(), "b.wasm")
	build := exec.Command("go", "build", "-trimpath", "-o", original, "./testdata/jumps")
	build.Env = append(os.Environ(), "GOOS=wasip1", "GOARCH=wasm")
	output(t, build)
	before, err := os.ReadFile(original)
	if err != nil {
		t.Fatal(err)
	}
	after, err := directJumps(before)
	if err == nil {
		err = write(rewritten, after)
	}
	if err != nil {
		t.Fatal(err)
	}
	// This fails if a new version of Go compiles functions to another shape.
	jumps := func(module []byte) int { return bytes.Count(module, []byte{opLocalSet, 0, opBr}) }
	if jumps(after) > jumps(before)/2 {
		t.Errorf("%d of %d jumps are left", jumps(after), jumps(before))
	}
	want := output(t, exec.Command("node", "--no-warnings", "-e", runWASI, original))
	if got := output(t, exec.Command("node", "--no-warnings", "-e", runWASI, rewritten)); got != want || want == "" {
		t.Errorf("got %q, want %q", got, want)
	}
}

func output(t *testing.T, command *exec.Cmd) string {
	t.Helper()
	text, err := command.CombinedOutput()
	if err != nil {
		t.Fatalf("%s: %v\n%s", command.Args[0], err, text)
	}
	return string(text)
}
