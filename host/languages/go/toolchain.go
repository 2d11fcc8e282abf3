package main

import (
	"bytes"
	"encoding/json"
	"fmt"
	"go/version"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
)

// toolchain runs the go command for WebAssembly.
type toolchain struct {
	program string
	env     []string
	// workspace is the go.work in use, if any.
	workspace string
	// tags are the build tags of GOFLAGS, and barbless.
	tags string
}

// findToolchain finds the version of Go that go.mod selects.
func findToolchain(work string) (*toolchain, error) {
	tool := &toolchain{program: "go", env: append(os.Environ(), "GOOS=wasip1", "GOARCH=wasm", "CGO_ENABLED=0")}
	output, err := tool.output("env", "-json", "GOROOT", "GOMODCACHE", "GOVERSION", "GOWORK", "GOFLAGS")
	if err != nil {
		return nil, err
	}
	var env struct{ GOROOT, GOMODCACHE, GOVERSION, GOWORK, GOFLAGS string }
	if err := json.Unmarshal(output, &env); err != nil {
		return nil, err
	}
	if name, _, _ := strings.Cut(env.GOVERSION, " "); version.IsValid(name) && version.Compare(name, "go1.27") < 0 {
		return nil, unsupported("Go 1.27 or later is required, found " + env.GOVERSION)
	}
	if env.GOWORK != "off" {
		tool.workspace = env.GOWORK
	}
	tool.tags = "barbless"
	for _, flag := range strings.Fields(env.GOFLAGS) {
		if own, ok := strings.CutPrefix(flag, "-tags="); ok {
			tool.tags += "," + own
		}
	}
	root := env.GOROOT
	// A downloaded toolchain is in the module cache, whose paths -overlay refuses.
	if strings.HasPrefix(root, env.GOMODCACHE+string(filepath.Separator)) {
		root = filepath.Join(work, "goroot")
		if err := os.Symlink(env.GOROOT, root); err != nil {
			return nil, err
		}
	}
	tool.program = filepath.Join(root, "bin", "go")
	tool.env = append(tool.env, "GOROOT="+root, "GOTOOLCHAIN=local")
	return tool, nil
}

func (t *toolchain) output(args ...string) ([]byte, error) {
	var stdout bytes.Buffer
	command := exec.Command(t.program, args...)
	command.Env, command.Stdout, command.Stderr = t.env, &stdout, os.Stderr
	if err := command.Run(); err != nil {
		return nil, fmt.Errorf("go %s: %w", args[0], err)
	}
	return stdout.Bytes(), nil
}

func (t *toolchain) run(args ...string) error {
	_, err := t.output(args...)
	return err
}
