package main

import (
	"context"
	"errors"

	"github.com/barbless/barbless/guest-sdk/go/webhook"
	"github.com/deckhouse/module-sdk/pkg"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
)

var rules = []webhook.Rule{{
	APIGroups: []string{"apps"}, APIVersions: []string{"v1"}, Resources: []string{"deployments"}, Operations: []string{"CREATE"},
}}

var _ = webhook.Validating(webhook.Admission{
	Name: "replicas.example.com", Rules: rules, FailurePolicy: "Ignore", TimeoutSeconds: 5,
	NamespaceLabels: &metav1.LabelSelector{MatchLabels: map[string]string{"checked": "true"}},
	MatchConditions: []webhook.MatchCondition{{Name: "named", Expression: "request.name != ''"}},
	Snapshots:       []pkg.KubernetesConfig{{Name: "freezes", APIVersion: "v1", Kind: "ConfigMap", JqFilter: ".metadata.name"}},
}, func(_ context.Context, input *pkg.HookInput, request *webhook.Request) (webhook.Verdict, error) {
	replicas, _, err := unstructured.NestedInt64(request.Object, "spec", "replicas")
	switch {
	case err != nil:
		return webhook.Allow(), errors.New("replicas is not a number")
	case len(input.Snapshots.Get("freezes")) > 0:
		return webhook.Reject("frozen"), nil
	case replicas > 10:
		return webhook.Reject("too many replicas"), nil
	}
	return webhook.Allow("prefer 3 replicas"), nil
})

var _ = webhook.Mutating(webhook.Admission{Name: "defaults.example.com", Rules: rules},
	func(_ context.Context, _ *pkg.HookInput, request *webhook.Request) (webhook.Verdict, error) {
		return webhook.Allow(), unstructured.SetNestedField(request.Object, int64(3), "spec", "replicas")
	})

var _ = webhook.Converting(webhook.Conversion{
	Name: "baskets", CRDName: "baskets.example.com", Steps: []webhook.Step{{From: "v1", To: "v2"}, {From: "v2", To: "v1"}},
}, func(_ context.Context, _ *pkg.HookInput, basket webhook.Object, step webhook.Step) error {
	basket["spec"] = webhook.Object{"from": step.From, "to": step.To}
	return nil
})
