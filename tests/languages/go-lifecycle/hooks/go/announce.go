package main

import (
	"context"

	"github.com/barbless/barbless/guest-sdk/go/lifecycle"
	"github.com/deckhouse/module-sdk/pkg"
	"github.com/deckhouse/module-sdk/pkg/registry"
)

var _ = registry.RegisterFunc(&pkg.HookConfig{
	OnAfterHelm: &pkg.OrderedConfig{Order: 10},
}, func(_ context.Context, input *pkg.HookInput) error {
	if release := lifecycle.CurrentRelease(); release.Action == "Upgrade" {
		lifecycle.SetOutput(input.Values, "from", &release.PreviousVersion)
	}
	return nil
})
