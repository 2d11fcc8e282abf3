package main

import (
	"context"
	cryptorand "crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math/rand"
	"net/http"
	"os"
	"time"

	"github.com/deckhouse/module-sdk/pkg"
	"github.com/deckhouse/module-sdk/pkg/app"
	objectpatch "github.com/deckhouse/module-sdk/pkg/object-patch"
	"github.com/deckhouse/module-sdk/pkg/registry"
	"github.com/deckhouse/module-sdk/pkg/settingscheck"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

type object = map[string]any

var drawnAtStart = rand.Uint64()

var _ = registry.RegisterFunc(&pkg.HookConfig{
	OnBeforeHelm: &pkg.OrderedConfig{Order: 10},
	Kubernetes: []pkg.KubernetesConfig{{
		Name: "inputs", APIVersion: "v1", Kind: "ConfigMap", JqFilter: ".data.word",
		LabelSelector: &metav1.LabelSelector{MatchLabels: map[string]string{"role": "input"}},
	}},
}, conformance)

func path(name string) string {
	if module := os.Getenv("MODULE_NAME"); module != "" {
		return module + "." + name
	}
	return name
}

func configMap(name string) *corev1.ConfigMap {
	return &corev1.ConfigMap{TypeMeta: metav1.TypeMeta{APIVersion: "v1", Kind: "ConfigMap"}, ObjectMeta: metav1.ObjectMeta{Name: name}}
}

func conformance(ctx context.Context, input *pkg.HookInput) error {
	set := func(name string, value any) { input.Values.Set(path("internal."+name), value) }
	patches := input.PatchCollector
	switch input.ConfigValues.Get(path("action")).String() {
	case "values":
		words, err := objectpatch.UnmarshalToStruct[string](input.Snapshots, "inputs")
		set("words", words)
		set("copy", input.Values.Get(path("internal.kept")).String())
		input.Values.Remove(path("internal.old"))
		input.Logger.Info("collected", "count", len(words))
		input.MetricsCollector.Inc("conformance_runs", map[string]string{"a": "b"})
		input.MetricsCollector.Set("conformance_words", float64(len(words)), nil)
		return err
	case "count":
		objects, err := objectpatch.UnmarshalToStruct[struct{ Containers []struct{ Name string } }](input.Snapshots, "inputs")
		set("count", len(objects))
		return err
	case "decode":
		objects, err := objectpatch.UnmarshalToStruct[struct {
			Raw  json.RawMessage
			Word string
		}](input.Snapshots, "inputs")
		for _, it := range objects {
			set("words", []string{string(it.Raw), it.Word})
		}
		return err
	case "operations":
		patches.Create(configMap("a"))
		patches.CreateIfNotExists(configMap("b"))
		patches.CreateOrUpdate(configMap("c"))
		patches.PatchWithMerge(object{"data": object{"k": "v"}}, "v1", "ConfigMap", "", "a", objectpatch.WithIgnoreMissingObject(true))
		patches.PatchWithJSON([]object{{"op": "remove", "path": "/data/k"}}, "v1", "ConfigMap", "", "a")
		patches.PatchWithJQ(`.data.k = "v"`, "v1", "ConfigMap", "", "b")
		patches.DeleteInBackground("v1", "ConfigMap", "", "c")
	case "groups":
		// operation.WithGroup has no effect in module-sdk 0.12.4.
		input.MetricsCollector.(interface{ WithDefaultGroup(string) }).WithDefaultGroup("nodes")
		input.MetricsCollector.Add("conformance_seen", 1, nil)
		input.MetricsCollector.Expire("nodes")
		input.MetricsCollector.Add("conformance_seen", 2, nil)
	case "evict":
		return evict(ctx, input.DC.MustGetK8sClient(), true)
	case "create-eviction":
		return evict(ctx, input.DC.MustGetK8sClient(), false)
	case "error":
		patches.Create(configMap("a"))
		return errors.New("the database is not ready")
	case "crash":
		detail := input.Values.Get(path("token")).String() + input.Values.Get(path("text")).String()
		go func() { crash(detail) }()
		time.Sleep(time.Second)
	case "certificates":
		return certificates(input, set)
	case "password":
		return password(input, set)
	case "clock":
		set("now", time.Now().Unix())
	case "random":
		set("random", []string{fmt.Sprint(rand.Uint64()), cryptorand.Text(), fmt.Sprint(drawnAtStart)})
	case "cluster":
		return read(ctx, input.DC.MustGetK8sClient(), set)
	case "client":
		return write(ctx, input.DC.MustGetK8sClient(), set)
	case "http":
		request, _ := http.NewRequestWithContext(ctx, input.Values.Get(path("method")).String(), input.Values.Get(path("url")).String(), nil)
		response, err := input.DC.GetHTTPClient().Do(request)
		if err != nil {
			return err
		}
		defer response.Body.Close()
		body, err := io.ReadAll(response.Body)
		set("status", response.StatusCode)
		set("body", string(body))
		return err
	}
	return nil
}

func crash(detail string) { panic("out of range" + detail) }

func probe(_ context.Context, input *pkg.HookInput) error {
	if input.ConfigValues.Get(path("action")).String() == "error" {
		return errors.New("no replica is available")
	}
	return nil
}

func main() {
	app.Run(app.WithReadiness(&app.ReadinessConfig{ProbeFunc: probe}), app.WithSettingsCheck(func(_ context.Context, input settingscheck.Input) settingscheck.Result {
		if input.Settings.Get("action").String() == "rejected" {
			return settingscheck.Reject("no such action")
		}
		return settingscheck.Allow()
	}))
}
