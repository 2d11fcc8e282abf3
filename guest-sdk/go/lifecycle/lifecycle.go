// Package lifecycle lets a program on Deckhouse's module-sdk edit rendered objects, know the release, publish
// outputs and answer "not yet".
//
// It takes effect in a component that `barbless build` has made. In a native program, it does nothing.
package lifecycle

import (
	"context"
	"encoding/json"
	"time"

	"github.com/deckhouse/module-sdk/pkg"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
)

// RenderFunc gets the rendered objects, Helm hooks included. The operations of input.PatchCollector edit them.
type RenderFunc func(ctx context.Context, input *pkg.HookInput, objects []*unstructured.Unstructured) error

// AfterRender registers a hook that runs between the render and the apply. It returns true, so that it can initialise a
// variable.
func AfterRender(name string, order uint, edit RenderFunc) bool {
	config := &pkg.HookConfig{Metadata: pkg.HookMetadata{Name: name}}
	return register(config, order, func(ctx context.Context, input *pkg.HookInput) error {
		var objects []*unstructured.Unstructured
		for _, snapshot := range input.Snapshots.Get("barbless:rendered") {
			object := new(unstructured.Unstructured)
			if err := snapshot.UnmarshalTo(object); err != nil {
				return err
			}
			objects = append(objects, object)
		}
		return edit(ctx, input, objects)
	})
}

// NotYet ends the run with "not yet" when the hook returns nil. Its operations are applied, and it runs again after the delay.
func NotYet(reason string, delay time.Duration) error {
	return collect(map[string]any{"operation": "NotYet", "reason": reason, "delaySeconds": delay.Seconds()})
}

// Release is the last change of an application's version or settings.
type Release struct {
	// Action is Install, Upgrade or Rollback.
	Action string `json:"action"`
	// Applied says whether the objects have been applied. Hooks also run again after that.
	Applied         bool   `json:"applied"`
	PreviousVersion string `json:"previousVersion"`
	// PreviousSettings lacks the sensitive ones.
	PreviousSettings map[string]any `json:"previousSettings"`
}

// CurrentRelease is nil except in an onStartup, beforeHelm or afterHelm run of an application.
func CurrentRelease() *Release {
	var contexts []struct{ Release *Release }
	if json.Unmarshal(bindingContexts(), &contexts) != nil || len(contexts) == 0 {
		return nil
	}
	return contexts[0].Release
}

// SetOutput sets an entry of status.outputs, which appears when the release has been applied. Nil removes it.
func SetOutput(values interface{ Set(path string, value any) }, name string, value *string) {
	values.Set("barbless:output:"+name, value)
}

type hookFunc = func(context.Context, *pkg.HookInput) error

// register is replaced by `barbless build`.
func register(*pkg.HookConfig, uint, hookFunc) bool { return true }

// collect is replaced by `barbless build`.
func collect(map[string]any) error { return nil }

// bindingContexts is replaced by `barbless build`.
func bindingContexts() []byte { return nil }
