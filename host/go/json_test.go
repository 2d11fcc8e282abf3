package main

import (
	"encoding/json"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

func TestSnapshotsDecodeAsWithTheStandardLibrary(t *testing.T) {
	root := strings.TrimSpace(output(t, exec.Command("go", "env", "GOROOT")))
	const added = "encoding/json/barbless_valid.go"
	overlay := filepath.Join(t.TempDir(), "overlay.json")
	text, err := json.Marshal(map[string]any{"Replace": map[string]string{filepath.Join(root, "src", added): "_replacements/" + added}})
	if err == nil {
		err = write(overlay, text)
	}
	if err != nil {
		t.Fatal(err)
	}
	if differences := output(t, exec.Command("go", "run", "-overlay", overlay, "./testdata/json")); differences != "" {
		t.Error(differences)
	}
}
