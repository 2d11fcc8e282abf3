package main

import (
	"bytes"
	"encoding/json"
	"fmt"
	"go/version"
	"path"
	"path/filepath"
	"slices"
	"strings"
)

const (
	sdk       = "github.com/deckhouse/module-sdk"
	oldestSDK = "v0.3.2"
	additions = "github.com/barbless/barbless/guest-sdk/go"
)

// module and goPackage are the fields of `go list -json` that are used.
type module struct {
	Path, Version, Dir, GoMod string
	Main                      bool
	Replace                   *module
}

type goPackage struct {
	ImportPath, Name, Dir             string
	Standard                          bool
	Module                            *module
	GoFiles, SFiles, EmbedFiles, Deps []string
	Imports                           []string
	Error                             *struct{ Pos, Err string }
}

// program is a main package with everything that it imports.
type program struct {
	main     *goPackage
	packages []*goPackage
	byPath   map[string]*goPackage
}

func loadProgram(tool *toolchain) (*program, error) {
	output, err := tool.output("list", "-mod=readonly", "-tags="+tool.tags, "-e", "-deps", "-json", "./...")
	if err != nil {
		return nil, err
	}
	p := &program{byPath: map[string]*goPackage{}}
	var mains []string
	var broken error
	for decoder := json.NewDecoder(bytes.NewReader(output)); decoder.More(); {
		pkg := new(goPackage)
		if err := decoder.Decode(pkg); err != nil {
			return nil, err
		}
		p.byPath[pkg.ImportPath] = pkg
		if pkg.Error != nil {
			broken = fmt.Errorf("%s: %s", pkg.Error.Pos, pkg.Error.Err)
		}
		if pkg.Name == "main" && slices.Contains(pkg.Deps, sdk+"/pkg/app") {
			p.main, mains = pkg, append(mains, pkg.ImportPath)
		}
	}
	switch {
	case len(mains) == 0 && broken != nil:
		return nil, broken
	case len(mains) == 0:
		return nil, unsupported("no main package imports " + sdk + "/pkg/app: add a main function that calls app.Run()")
	case len(mains) > 1:
		return nil, unsupported("several main packages run hooks (" + strings.Join(mains, ", ") + "): give each its own go.mod")
	}
	for _, name := range append(slices.Clone(p.main.Deps), p.main.ImportPath) {
		pkg := p.byPath[name]
		if pkg.Error != nil {
			return nil, fmt.Errorf("%s: %s", pkg.Error.Pos, pkg.Error.Err)
		}
		p.packages = append(p.packages, pkg)
	}
	return p, checkSDK(p.byPath[sdk+"/pkg/app"].Module)
}

func checkSDK(m *module) error {
	if m.Main {
		return unsupported("module-sdk is a member of go.work: use a replace directive for it, or set GOWORK=off")
	}
	// Go's own versions compare like those of the SDK.
	asGo := func(v string) string { return "go1" + strings.TrimPrefix(strings.SplitN(v, "-", 2)[0], "v0") }
	if m.Replace == nil && strings.HasPrefix(m.Version, "v0.") && version.Compare(asGo(m.Version), asGo(oldestSDK)) < 0 {
		return unsupported(fmt.Sprintf("module-sdk %s is older than %s: run `go get %s@%s`", m.Version, oldestSDK, sdk, oldestSDK))
	}
	return nil
}

// own lists the packages of the author's module.
func (p *program) own() []*goPackage {
	return slices.DeleteFunc(slices.Clone(p.packages), func(pkg *goPackage) bool { return pkg.Module == nil || pkg.Module.Path != p.main.Module.Path })
}

// deferredPackages lists, by symbol prefix, the packages that are initialised at each run and not at build time.
func (p *program) deferredPackages() string {
	// This dependency seeds a generator from the clock.
	names := []string{"main", "k8s.io/apimachinery/pkg/util/rand"}
	for _, pkg := range p.own() {
		folder, last := path.Split(pkg.ImportPath)
		names = append(names, folder+strings.ReplaceAll(last, ".", "%2e"))
	}
	return "," + strings.Join(names, ",") + ","
}

// localSources lists what go.sum does not cover: the author's module and modules that are replaced by a folder.
func (p *program) localSources() (folders, files []string) {
	for _, pkg := range p.packages {
		if m := pkg.Module; m != nil && (m.Main || m.Replace != nil && m.Replace.Version == "") {
			folders = append(folders, pkg.Dir)
			files = append(files, m.GoMod)
			for _, name := range pkg.EmbedFiles {
				files = append(files, filepath.Join(pkg.Dir, name))
			}
		}
	}
	slices.Sort(files)
	return folders, slices.Compact(files)
}
