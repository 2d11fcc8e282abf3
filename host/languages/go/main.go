// Command adapt compiles a program written on module-sdk to a WebAssembly module for Barbless.
//
// It changes no file of the author or of the module cache. The packages that need a change are copied to a staging
// folder, and `go build` reads them through -overlay and a changed copy of go.mod or go.work. `barbless build` runs it in the folder of go.mod.
package main

import (
	"encoding/json"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"slices"
)

// report is written to standard output.
type report struct {
	// Error is set if the program cannot run in the sandbox. A compiler error is an exit status instead.
	Error string `json:"error,omitempty"`
	// Folders of the local packages that were compiled, and the files that they embed.
	Folders []string `json:"folders"`
	Files   []string `json:"files"`
	// Notes tell the author about code that builds, but does not do what it would in a process.
	Notes []string `json:"notes,omitempty"`
	// SettingsCheck is set if the module exports check-settings.
	SettingsCheck bool `json:"settingsCheck"`
}

// unsupported is an error that the author must correct.
type unsupported string

func (u unsupported) Error() string { return string(u) }

type options struct {
	replacements, work, prefix string
	vet                        bool
}

func main() {
	var o options
	flag.StringVar(&o.replacements, "replacements", "", "folder of the replacement sources")
	flag.StringVar(&o.work, "work", "", "empty folder that receives module.wasm")
	flag.StringVar(&o.prefix, "prefix", "", "folder of go.mod relative to the package, for locations in errors")
	flag.BoolVar(&o.vet, "vet", false, "run go vet on the program and the replacement sources instead of building")
	flag.Parse()
	result, err := build(o)
	if problem, ok := err.(unsupported); ok {
		result, err = report{Error: string(problem)}, nil
	}
	if err == nil {
		err = json.NewEncoder(os.Stdout).Encode(result)
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

func build(o options) (report, error) {
	tool, err := findToolchain(o.work)
	if err != nil {
		return report{}, err
	}
	program, err := loadProgram(tool)
	if err != nil {
		return report{}, err
	}
	used, err := inspect(program, o.prefix)
	if err != nil {
		return report{}, err
	}
	flags, err := stage(tool, program, o)
	if err != nil {
		return report{}, err
	}
	flags = append(flags, "-trimpath", "-buildvcs=false", "-tags="+tool.tags+tags(program, used))
	if o.vet {
		packages := []string{".", additions + "/webhook", additions + "/lifecycle", sdk + "/barbless/host", sdk + "/barbless/apiserver", sdk + "/pkg/app"}
		return report{}, tool.run(slices.Concat([]string{"vet"}, flags, packages)...)
	}
	linker := fmt.Sprintf("-ldflags=-s -buildid= -X runtime.barblessDeferred=%s -X runtime.barblessModule=%s/ -X 'runtime.barblessPrefix=%s'",
		program.deferredPackages(), program.main.Module.Path, o.prefix)
	output := filepath.Join(o.work, "module.wasm")
	flags = append(flags, linker, "-buildmode=c-shared", "-o", output, program.main.ImportPath)
	if err := tool.run(append([]string{"build"}, flags...)...); err != nil {
		return report{}, err
	}
	if err := optimize(output); err != nil {
		return report{}, err
	}
	result := report{SettingsCheck: used.settingsCheck}
	if slices.Contains(program.main.Deps, sdk+"/common-hooks/ensure_crds") {
		result.Notes = append(result.Notes, "the hook ensure_crds does nothing: Barbless installs the CRDs in crds/")
	}
	result.Folders, result.Files = program.localSources()
	if tool.workspace != "" {
		result.Files = append(result.Files, tool.workspace)
	}
	return result, nil
}

func optimize(file string) error {
	module, err := os.ReadFile(file)
	if err == nil {
		module, err = directJumps(module)
	}
	if err != nil {
		return err
	}
	return write(file, module)
}

// tags selects the optional replacement files.
func tags(p *program, used features) string {
	list := ""
	for _, tag := range []struct {
		name string
		set  bool
	}{
		{"barbless_executor", p.byPath[sdk+"/internal/executor"] != nil},
		{"barbless_http", used.http},
		{"barbless_settings", used.settingsCheck},
	} {
		if tag.set {
			list += "," + tag.name
		}
	}
	return list
}
