package main

import (
	"bytes"
	"encoding/json"
	"go/ast"
	"go/parser"
	"go/token"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
)

// removedFiles are left out of their packages.
var removedFiles = map[string]string{
	sdk + "/pkg/app": "root.go", // the command line
}

// replacedImports keep large packages out of the program.
var replacedImports = map[string]map[string]string{
	// The SDK uses one function of the root package, which imports informers and typed clients.
	sdk + "/pkg/dependency/k8s":          {"sigs.k8s.io/controller-runtime": "sigs.k8s.io/controller-runtime/pkg/client/config"},
	"github.com/cloudflare/cfssl/config": {"github.com/zmap/zlint/v3": ""},
}

// replacedCalls changes one call in a package whose replacement files declare the new function.
var replacedCalls = map[string]struct{ old, new string }{
	sdk + "/common-hooks/tls-certificate": {"_, err := keyReq.Generate()", "_, err := barblessCheckKey(keyReq)"},
}

// stager writes the changed packages and the files that point the go command at them.
type stager struct {
	options
	program *program
	overlay map[string]string
}

// stage returns the flags with which the go command builds the adapted program.
func stage(tool *toolchain, p *program, o options) ([]string, error) {
	s := stager{options: o, program: p, overlay: map[string]string{}}
	modules := map[string]*module{}
	for _, pkg := range p.packages {
		changed, err := s.adapt(pkg)
		if err != nil {
			return nil, err
		}
		if changed && !pkg.Standard {
			modules[pkg.Module.Path] = pkg.Module
		}
	}
	for _, pkg := range p.packages {
		if pkg.Standard || modules[pkg.Module.Path] == nil {
			continue
		}
		// The unchanged files of a replaced module are read where they are.
		for _, name := range slices.Concat(pkg.GoFiles, pkg.SFiles) {
			if _, changed := s.overlay[s.target(pkg, name)]; !changed {
				s.overlay[s.target(pkg, name)] = filepath.Join(pkg.Dir, name)
			}
		}
		if err := copyFiles(pkg.Dir, s.target(pkg, ""), pkg.EmbedFiles...); err != nil {
			return nil, err
		}
	}
	added := filepath.Join(o.replacements, sdk, "barbless")
	if err := os.CopyFS(filepath.Join(s.moduleDir(modules[sdk]), "barbless"), os.DirFS(added)); err != nil {
		return nil, err
	}
	folders := map[string]string{}
	for _, m := range modules {
		folders[m.Path], s.overlay[filepath.Join(s.moduleDir(m), "go.mod")] = s.moduleDir(m), m.GoMod
	}
	flags, err := replaceModules(tool, p, o.work, folders)
	if err != nil {
		return nil, err
	}
	overlayFile := filepath.Join(o.work, "overlay.json")
	text, err := json.Marshal(map[string]any{"Replace": s.overlay})
	if err != nil {
		return nil, err
	}
	return append(flags, "-mod=readonly", "-overlay="+overlayFile), write(overlayFile, text)
}

// adapt adds a package's replacement files and rewrites its own. A declaration in a replacement file removes the
// package's declaration of the same name.
func (s *stager) adapt(pkg *goPackage) (changed bool, err error) {
	if pkg.Module != nil && pkg.Module.Main {
		return false, nil
	}
	added, _ := filepath.Glob(filepath.Join(s.replacements, pkg.ImportPath, "*.go")) // the pattern is valid
	replaced := map[string]bool{}
	for _, file := range added {
		syntax, err := parser.ParseFile(token.NewFileSet(), file, nil, 0)
		if err != nil {
			return false, err
		}
		visitDeclarations(syntax, func(name string, _ ast.Node, _ *ast.CommentGroup) { replaced[name] = name != "init" && name != "_" })
		s.overlay[s.target(pkg, filepath.Base(file))] = file
	}
	imports := replacedImports[pkg.ImportPath]
	changed = len(added) > 0 || imports != nil
	for _, name := range pkg.GoFiles {
		source, err := os.ReadFile(filepath.Join(pkg.Dir, name))
		if err != nil {
			return false, err
		}
		c := changes{removes: func(name string) bool { return replaced[name] }, imports: imports, nameOf: s.program.nameOf}
		switch {
		case removedFiles[pkg.ImportPath] == name:
			source = []byte("package " + pkg.Name + "\n")
		case isKubernetesProtobuf(pkg, name):
			c.removes, c.stringBody = isProtobufCode, `{ return fmt.Sprintf("&%+v", reflect.ValueOf(this).Elem()) }`
		case strings.HasPrefix(pkg.ImportPath, "github.com/google/gnostic-models/"):
			// It registers the types of OpenAPI documents, which a hook cannot request.
			c.removes = func(name string) bool { return name == "init" }
		case len(added) == 0 && imports == nil && !(pkg.Standard && bytes.Contains(source, []byte(wasiImport))):
			continue
		}
		if call, ok := replacedCalls[pkg.ImportPath]; ok {
			source = bytes.Replace(source, []byte(call.old), []byte(call.new), 1)
		}
		if source, err = c.apply(name, source); err != nil {
			return false, err
		}
		rewritten := filepath.Join(s.work, "rewritten", pkg.ImportPath, name)
		if err := write(rewritten, source); err != nil {
			return false, err
		}
		s.overlay[s.target(pkg, name)], changed = rewritten, true
	}
	return changed, nil
}

// isKubernetesProtobuf finds the protobuf codecs of API types. They are a third of a program, and hooks send only JSON.
func isKubernetesProtobuf(pkg *goPackage, file string) bool {
	return file == "generated.pb.go" && slices.Contains(pkg.Imports, "k8s.io/apimachinery/pkg/apis/meta/v1") &&
		pkg.Module.Path != "k8s.io/apimachinery"
}

func isProtobufCode(name string) bool {
	member := strings.TrimPrefix(path.Ext(name), ".")
	return contains("Marshal MarshalTo MarshalToSizedBuffer Unmarshal Size Descriptor", member) ||
		strings.HasPrefix(member, "XXX_") || name == "init" ||
		strings.HasPrefix(name, "xxx_messageInfo_") || strings.HasPrefix(name, "fileDescriptor")
}

func (s *stager) moduleDir(m *module) string {
	return filepath.Join(s.work, "modules", strings.ReplaceAll(m.Path, "/", "+"))
}

// target is the path under which the go command sees a file of a changed package.
func (s *stager) target(pkg *goPackage, name string) string {
	if pkg.Standard {
		return filepath.Join(pkg.Dir, name)
	}
	return filepath.Join(s.moduleDir(pkg.Module), strings.TrimPrefix(pkg.ImportPath, pkg.Module.Path), name)
}

// copyFiles creates the folder to, even if there are no files.
func copyFiles(from, to string, names ...string) error {
	for _, name := range names {
		content, err := os.ReadFile(filepath.Join(from, name))
		if err == nil {
			err = write(filepath.Join(to, name), content)
		}
		if err != nil {
			return err
		}
	}
	return os.MkdirAll(to, 0o755)
}

func write(file string, content []byte) error {
	if err := os.MkdirAll(filepath.Dir(file), 0o755); err != nil {
		return err
	}
	return os.WriteFile(file, content, 0o644)
}
