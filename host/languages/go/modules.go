package main

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"
)

// replaceModules makes the go command use other folders for these modules. It returns the flags that this needs.
func replaceModules(tool *toolchain, p *program, work string, folders map[string]string) ([]string, error) {
	if tool.workspace != "" {
		return nil, replaceInWorkspace(tool, work, folders)
	}
	if err := copyFiles(p.main.Module.Dir, work, "go.mod", "go.sum"); err != nil {
		return nil, err
	}
	file, edits := filepath.Join(work, "go.mod"), []string{"mod", "edit"}
	for path, folder := range folders {
		edits = append(edits, "-replace", path+"="+folder)
	}
	return []string{"-modfile=" + file}, tool.run(append(edits, file)...)
}

// replaceInWorkspace writes a go.work like the author's, with absolute paths and the further replacements.
func replaceInWorkspace(tool *toolchain, work string, folders map[string]string) error {
	output, err := tool.output("work", "edit", "-json")
	if err != nil {
		return err
	}
	type version struct{ Path, Version string }
	var workspace struct {
		Go      string
		Use     []struct{ DiskPath string }
		Replace []struct{ Old, New version }
	}
	if err := json.Unmarshal(output, &workspace); err != nil {
		return err
	}
	absolute := func(path string) string {
		if filepath.IsAbs(path) {
			return path
		}
		return filepath.Join(filepath.Dir(tool.workspace), path)
	}
	lines := []string{"go " + workspace.Go}
	for _, use := range workspace.Use {
		lines = append(lines, fmt.Sprintf("use %q", absolute(use.DiskPath)))
	}
	for _, r := range workspace.Replace {
		if r.New.Version == "" {
			r.New.Path = absolute(r.New.Path)
		}
		if folders[r.Old.Path] == "" {
			lines = append(lines, fmt.Sprintf("replace %s %s => %q %s", r.Old.Path, r.Old.Version, r.New.Path, r.New.Version))
		}
	}
	for path, folder := range folders {
		lines = append(lines, fmt.Sprintf("replace %s => %q", path, folder))
	}
	if err := copyFiles(filepath.Dir(tool.workspace), work, "go.work.sum"); err != nil && !os.IsNotExist(err) {
		return err
	}
	file := filepath.Join(work, "go.work")
	tool.env = append(tool.env, "GOWORK="+file)
	return write(file, []byte(strings.Join(lines, "\n")+"\n"))
}
