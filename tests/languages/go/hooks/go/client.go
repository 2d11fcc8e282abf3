package main

import (
	"context"
	"errors"

	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"
)

func key(name string) client.ObjectKey { return client.ObjectKey{Namespace: "default", Name: name} }

func listed(ctx context.Context, c client.Client) (names []string, err error) {
	var list corev1.SecretList
	err = c.List(ctx, &list, client.InNamespace("default"), client.MatchingLabels{"role": "input"})
	for _, item := range list.Items {
		names = append(names, item.Name)
	}
	return names, err
}

func read(ctx context.Context, c client.Client, set func(string, any)) error {
	names, err := listed(ctx, c)
	set("listed", names)
	set("found", c.Get(ctx, key("b"), &corev1.Secret{}) == nil)
	set("missing", apierrors.IsNotFound(c.Get(ctx, key("c"), &corev1.Secret{})))
	set("foreignIsForbidden", apierrors.IsForbidden(c.Get(ctx, client.ObjectKey{Namespace: "other", Name: "c"}, &corev1.Secret{})))
	return err
}

// write deletes the Secret a, labels b, and creates d.
func write(ctx context.Context, c client.Client, set func(string, any)) error {
	var a, b corev1.Secret
	if err := errors.Join(c.Get(ctx, key("a"), &a), c.Get(ctx, key("b"), &b)); err != nil {
		return err
	}
	stale := b.DeepCopy()
	stale.ResourceVersion, stale.Labels = "0", map[string]string{"stale": "true"}
	set("conflict", apierrors.IsConflict(c.Update(ctx, stale)))
	b.Labels = map[string]string{"role": "input"}
	d := corev1.Secret{ObjectMeta: metav1.ObjectMeta{Namespace: "default", Name: "d", Labels: b.Labels}}
	if err := errors.Join(c.Delete(ctx, &a), c.Update(ctx, &b), c.Create(ctx, &d, client.DryRunAll), c.Create(ctx, &d)); err != nil {
		return err
	}
	set("exists", apierrors.IsAlreadyExists(c.Create(ctx, &d)))
	names, err := listed(ctx, c)
	set("listed", names)
	return err
}

func evict(ctx context.Context, c client.Client, bySubresource bool) error {
	pod := metav1.ObjectMeta{Namespace: "default", Name: "web-0"}
	if bySubresource {
		return c.SubResource("eviction").Create(ctx, &corev1.Pod{ObjectMeta: pod}, &policyv1.Eviction{})
	}
	return c.Create(ctx, &policyv1.Eviction{ObjectMeta: pod})
}
