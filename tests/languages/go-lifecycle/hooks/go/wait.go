package main

import (
	"context"
	"time"

	"github.com/barbless/barbless/guest-sdk/go/lifecycle"
	"github.com/deckhouse/module-sdk/pkg"
	"github.com/deckhouse/module-sdk/pkg/registry"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
)

var _ = lifecycle.AfterRender("label", 10, func(_ context.Context, input *pkg.HookInput, objects []*unstructured.Unstructured) error {
	for _, it := range objects {
		if it.GetKind() == "Service" {
			it.SetLabels(map[string]string{"team": "shop"})
			input.PatchCollector.CreateOrUpdate(it)
		}
	}
	return nil
})

var _ = registry.RegisterFunc(&pkg.HookConfig{
	Schedule: []pkg.ScheduleConfig{{Name: "yearly", Crontab: "0 0 1 1 *"}},
}, func(context.Context, *pkg.HookInput) error {
	return lifecycle.NotYet("the database starts", 7*time.Second)
})
