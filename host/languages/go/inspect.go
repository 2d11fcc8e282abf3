package main

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"path"
	"path/filepath"
	"strconv"
	"strings"
)

// allowComment on a line turns its problem into an error at run time.
const allowComment = "//barbless:allow"

// features are the optional parts of the SDK that the author's code uses.
type features struct{ http, settingsCheck bool }

// restrictions lists what cannot work in the sandbox, by package.
var restrictions = []struct{ pkg, names, alternative string }{
	{"os", "Open OpenFile OpenRoot ReadFile ReadDir DirFS Stat Lstat", "hooks have no files; use go:embed, or pass the data as values"},
	{"os", "Create CreateTemp WriteFile Mkdir MkdirAll MkdirTemp", "hooks have no files; keep the data in memory, in values or in a ConfigMap"},
	{"io/ioutil", "ReadFile ReadDir WriteFile TempDir TempFile", "hooks have no files; use go:embed, or pass the data as values"},
	{"path/filepath", "Glob Walk WalkDir", "hooks have no files; use go:embed with io/fs"},
	{"os/exec", "Command CommandContext", "hooks cannot start programs; use the Kubernetes client, or render a Job"},
	{"net", "Dial DialTimeout Dialer Listen LookupHost LookupIP LookupSRV LookupTXT", "hooks have no sockets; use input.DC.GetHTTPClient()"},
	{"crypto/tls", "Dial DialWithDialer Listen", "hooks have no sockets; use input.DC.GetHTTPClient()"},
	{"net/http", "ListenAndServe ListenAndServeTLS", "hooks cannot serve requests; render a Deployment"},
	{sdk + "/common-hooks/tls-certificate", "IssueCertificate RegisterOrderCertificateHookEM CertificateHandlerWithRequests",
		"a hook cannot wait for its own CertificateSigningRequest; use RegisterInternalTLSHookEM"},
}

// inspect reads the author's packages. It fails with every use of something that cannot work.
func inspect(p *program, prefix string) (features, error) {
	var used features
	var problems []string
	for _, pkg := range p.own() {
		for _, name := range pkg.GoFiles {
			file := filepath.Join(pkg.Dir, name)
			shown := path.Join(prefix, strings.TrimPrefix(file, pkg.Module.Dir+string(filepath.Separator)))
			found, err := inspectFile(file, shown, p.nameOf, &used)
			if err != nil {
				return used, err
			}
			problems = append(problems, found...)
		}
	}
	if len(problems) > 0 {
		problems = append(problems, "To build anyway, end the line with "+allowComment+"; the call then fails when it runs.")
		return used, unsupported(strings.Join(problems, "\n"))
	}
	return used, nil
}

func inspectFile(file, shown string, nameOf func(string) string, used *features) (problems []string, err error) {
	positions := token.NewFileSet()
	syntax, err := parser.ParseFile(positions, file, nil, parser.ParseComments)
	if err != nil {
		return nil, err
	}
	allowed := map[int]bool{}
	for _, group := range syntax.Comments {
		for _, comment := range group.List {
			allowed[positions.Position(comment.Pos()).Line] = strings.HasPrefix(comment.Text, allowComment)
		}
	}
	imported := map[string]string{}
	for _, spec := range syntax.Imports {
		imported[localName(spec, nameOf)] = importPath(spec)
	}
	ast.Inspect(syntax, func(node ast.Node) bool {
		selector, ok := node.(*ast.SelectorExpr)
		if !ok {
			return true
		}
		pkg, name := imported[qualifier(selector)], selector.Sel.Name
		used.http = used.http || contains("GetHTTPClient GetRegistryClient MustGetRegistryClient", name) ||
			pkg == "net/http" && contains("Client DefaultClient DefaultTransport Get Head Post PostForm", name)
		used.settingsCheck = used.settingsCheck || pkg == sdk+"/pkg/app" && name == "WithSettingsCheck"
		line := positions.Position(selector.Pos()).Line
		for _, rule := range restrictions {
			if rule.pkg == pkg && contains(rule.names, name) && !allowed[line] {
				problems = append(problems, fmt.Sprintf("%s:%d: %s.%s: %s", shown, line, qualifier(selector), name, rule.alternative))
			}
		}
		return true
	})
	return problems, nil
}

func contains(words, word string) bool { return strings.Contains(" "+words+" ", " "+word+" ") }

// qualifier returns the x of x.y, unless x is declared in the file.
func qualifier(selector *ast.SelectorExpr) string {
	if name, ok := selector.X.(*ast.Ident); ok && name.Obj == nil {
		return name.Name
	}
	return ""
}

func importPath(spec *ast.ImportSpec) string {
	unquoted, _ := strconv.Unquote(spec.Path.Value) // the parser has checked it
	return unquoted
}

func localName(spec *ast.ImportSpec, nameOf func(string) string) string {
	if spec.Name != nil {
		return spec.Name.Name
	}
	return nameOf(importPath(spec))
}

// nameOf returns the name of an imported package.
func (p *program) nameOf(importPath string) string {
	if pkg := p.byPath[importPath]; pkg != nil {
		return pkg.Name
	}
	return path.Base(importPath)
}
