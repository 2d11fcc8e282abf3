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
	added := map[string]string{}
	for _, file := range []string{"encoding/json/barbless_valid.go", "encoding/json/barbless_v2.go"} {
		added[filepath.Join(root, "src", file)] = "_replacements/" + file
	}
	overlay := filepath.Join(t.TempDir(), "overlay.json")
	text, err := json.Marshal(map[string]any{"Replace": added})
	if err == nil {
		err = write(overlay, text)
	}
	if err != nil {
		t.Fatal(err)
	}
	// Each implementation of encoding/json has its own replacement.
	for _, experiment := range []string{"jsonv2", "nojsonv2"} {
		t.Setenv("GOEXPERIMENT", experiment)
		if differences := output(t, exec.Command("go", "run", "-overlay", overlay, "./testdata/json")); differences != "" {
			t.Errorf("with %s: %s", experiment, differences)
		}
	}
}
