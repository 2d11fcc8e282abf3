package main

import (
	"bytes"
	"go/ast"
	"go/parser"
	"go/token"
	"slices"
	"strings"
)

const wasiImport = "//go:wasmimport wasi_snapshot_preview1 "

// changes says how the files of one package are rewritten. Line numbers are preserved.
type changes struct {
	// removes reports whether a function, method (Type.Name) or variable is removed.
	removes func(name string) bool
	// imports maps an import path to the one that takes its place. The empty string removes a blank import.
	imports map[string]string
	// stringBody, if set, replaces the body of every String method.
	stringBody string
	nameOf     func(importPath string) string
}

type edit struct {
	from, to token.Pos
	text     string
}

func (c changes) apply(name string, source []byte) ([]byte, error) {
	source, err := editFile(name, source, c.editDeclarations)
	if err != nil {
		return nil, err
	}
	return editFile(name, source, c.editImports)
}

func editFile(name string, source []byte, plan func(*ast.File) []edit) ([]byte, error) {
	file, err := parser.ParseFile(token.NewFileSet(), name, source, parser.ParseComments)
	if err != nil {
		return nil, err
	}
	var result []byte
	done := 0
	for _, e := range plan(file) {
		from, to := int(e.from-file.FileStart), int(e.to-file.FileStart)
		lines := strings.Repeat("\n", bytes.Count(source[from:to], []byte("\n")))
		result, done = append(append(result, source[done:from]...), e.text+lines...), to
	}
	return append(result, source[done:]...), nil
}

func (c changes) editDeclarations(file *ast.File) (edits []edit) {
	visitDeclarations(file, func(name string, node ast.Node, doc *ast.CommentGroup) {
		from := node.Pos()
		if doc != nil {
			from = doc.Pos()
		}
		function, isFunction := node.(*ast.FuncDecl)
		switch {
		case c.removes(name):
			edits = append(edits, edit{from: from, to: node.End()})
		case isFunction && c.stringBody != "" && strings.HasSuffix(name, ".String"):
			edits = append(edits, edit{function.Body.Pos(), function.Body.End(), c.stringBody})
		case isFunction && isWASIImport(function):
			// The remaining system calls are about files and sockets. 8 is EBADF.
			body := " { return 8 }"
			if function.Type.Results == nil {
				body = " { panic(`system call`) }"
			}
			edits = append(edits, edit{from: from, to: node.Pos()}, edit{from: node.End(), to: node.End(), text: body})
		}
	})
	return edits
}

func isWASIImport(function *ast.FuncDecl) bool {
	return function.Doc != nil && slices.ContainsFunc(function.Doc.List, func(comment *ast.Comment) bool {
		return strings.HasPrefix(comment.Text, wasiImport)
	})
}

// editImports replaces imports, and removes those that only a removed declaration used.
func (c changes) editImports(file *ast.File) (edits []edit) {
	used := map[string]bool{"_": true, ".": true}
	ast.Inspect(file, func(node ast.Node) bool {
		if selector, ok := node.(*ast.SelectorExpr); ok {
			used[qualifier(selector)] = true
		}
		return true
	})
	for _, declaration := range file.Decls {
		group, ok := declaration.(*ast.GenDecl)
		if !ok || group.Tok != token.IMPORT {
			continue
		}
		for _, entry := range group.Specs {
			spec := entry.(*ast.ImportSpec)
			name := localName(spec, c.nameOf)
			other, replaced := c.imports[importPath(spec)]
			switch {
			case importPath(spec) == "unsafe" && !used[name]:
				// go:linkname needs it.
				edits = append(edits, edit{spec.Pos(), spec.End(), `_ "unsafe"`})
			case !used[name] || replaced && other == "" && name == "_":
				node := wholeIfUngrouped(group, spec)
				edits = append(edits, edit{from: node.Pos(), to: node.End()})
			case other != "":
				edits = append(edits, edit{spec.Pos(), spec.End(), name + ` "` + other + `"`})
			}
		}
	}
	return edits
}

func wholeIfUngrouped(group *ast.GenDecl, spec ast.Spec) ast.Node {
	if group.Lparen.IsValid() {
		return spec
	}
	return group
}

// visitDeclarations calls visit for each function, method and single variable of a file.
func visitDeclarations(file *ast.File, visit func(name string, node ast.Node, doc *ast.CommentGroup)) {
	for _, declaration := range file.Decls {
		switch d := declaration.(type) {
		case *ast.FuncDecl:
			visit(receiver(d)+d.Name.Name, d, d.Doc)
		case *ast.GenDecl:
			for _, spec := range d.Specs {
				if value, ok := spec.(*ast.ValueSpec); ok && d.Tok == token.VAR && len(value.Names) == 1 {
					visit(value.Names[0].Name, wholeIfUngrouped(d, spec), nil)
				}
			}
		}
	}
}

func receiver(function *ast.FuncDecl) string {
	if function.Recv == nil {
		return ""
	}
	kind := function.Recv.List[0].Type
	if pointer, ok := kind.(*ast.StarExpr); ok {
		kind = pointer.X
	}
	if name, ok := kind.(*ast.Ident); ok {
		return name.Name + "."
	}
	return "generic."
}
