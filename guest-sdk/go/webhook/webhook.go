// Package webhook adds admission and conversion webhooks to a program on Deckhouse's module-sdk, which has none.
//
// Register a webhook in a package-level variable, like a hook. It takes effect in a component that `barbless build` has
// made. In a native program, registering does nothing.
package webhook

import (
	"context"
	"errors"
	"path"
	"slices"

	"github.com/deckhouse/module-sdk/pkg"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/json"
)

// Object is a Kubernetes object in the form that the package unstructured uses.
type Object = map[string]any

// Admission selects the requests that a validating or mutating webhook gets.
type Admission struct {
	// Name is a DNS name of three or more labels. It is also the name of the hook.
	Name            string                `json:"name"`
	Rules           []Rule                `json:"rules"`
	Labels          *metav1.LabelSelector `json:"labelSelector,omitempty"`
	NamespaceLabels *metav1.LabelSelector `json:"-"`
	MatchConditions []MatchCondition      `json:"matchConditions,omitempty"`
	// FailurePolicy is Fail, the default, or Ignore.
	FailurePolicy  string `json:"failurePolicy,omitempty"`
	TimeoutSeconds int    `json:"timeoutSeconds,omitempty"`
	// Snapshots are kept for the webhook to read. Their events do not call it.
	Snapshots []pkg.KubernetesConfig `json:"-"`
}

// Rule is a rule of a webhook configuration.
type Rule struct {
	APIGroups   []string `json:"apiGroups"`
	APIVersions []string `json:"apiVersions"`
	Resources   []string `json:"resources"`
	Operations  []string `json:"operations"`
	Scope       string   `json:"scope,omitempty"`
}

// MatchCondition is a CEL expression that the API server evaluates before it calls the webhook.
type MatchCondition struct {
	Name       string `json:"name"`
	Expression string `json:"expression"`
}

// Request is the request of an AdmissionReview.
type Request struct {
	Operation   string                      `json:"operation"`
	Resource    metav1.GroupVersionResource `json:"resource"`
	SubResource string                      `json:"subResource"`
	Namespace   string                      `json:"namespace"`
	Name        string                      `json:"name"`
	UserInfo    User                        `json:"userInfo"`
	// Object is nil for a deletion, and OldObject for a creation.
	Object    Object `json:"object"`
	OldObject Object `json:"oldObject"`
	Options   Object `json:"options"`
	DryRun    bool   `json:"dryRun"`
}

// User is the sender of a request.
type User struct {
	Username string              `json:"username"`
	Groups   []string            `json:"groups"`
	Extra    map[string][]string `json:"extra"`
}

// Verdict is the answer to a Request. The zero value rejects it.
type Verdict struct {
	Allowed  bool     `json:"allowed"`
	Message  string   `json:"message,omitempty"`
	Warnings []string `json:"warnings,omitempty"`
}

// Allow admits a request. The client shows the warnings.
func Allow(warnings ...string) Verdict { return Verdict{Allowed: true, Warnings: warnings} }

// Reject denies a request. The client shows the message.
func Reject(message string) Verdict { return Verdict{Message: message} }

// AdmissionFunc decides on a request. After an error, the failure policy decides.
type AdmissionFunc func(ctx context.Context, input *pkg.HookInput, request *Request) (Verdict, error)

// Validating registers a validating webhook. It returns true, so that it can initialise a variable.
func Validating(binding Admission, decide AdmissionFunc) bool {
	return admission("kubernetesValidating", binding, decide, false)
}

// Mutating registers a mutating webhook, which may change request.Object. It returns true.
func Mutating(binding Admission, decide AdmissionFunc) bool {
	return admission("kubernetesMutating", binding, decide, true)
}

func admission(key string, binding Admission, decide AdmissionFunc, mutates bool) bool {
	configuration := struct {
		Admission
		Namespace Object `json:"namespace,omitempty"`
	}{Admission: binding}
	if binding.NamespaceLabels != nil {
		configuration.Namespace = Object{"labelSelector": binding.NamespaceLabels}
	}
	answer := func(ctx context.Context, input *pkg.HookInput, text []byte) (any, error) {
		var request Request
		if err := json.Unmarshal(text, &request); err != nil {
			return nil, err
		}
		verdict, err := decide(ctx, input, &request)
		response := struct {
			Verdict
			PatchedObject Object `json:"patchedObject,omitempty"`
		}{Verdict: verdict}
		if mutates {
			response.PatchedObject = request.Object
		}
		return response, err
	}
	return register(hookConfig(binding.Name, binding.Snapshots), key, configuration, answer)
}

// Conversion describes the conversions of a CRD in the module's crds/.
type Conversion struct {
	// Name is also the name of the hook.
	Name    string `json:"name"`
	CRDName string `json:"crdName"`
	Steps   []Step `json:"conversions"`
	// Snapshots are kept for the webhook to read. Their events do not call it.
	Snapshots []pkg.KubernetesConfig `json:"-"`
}

// Step is a conversion between two versions, such as v1 and v2.
type Step struct {
	From string `json:"fromVersion"`
	To   string `json:"toVersion"`
}

// ConversionFunc changes an object in place. Its apiVersion is set afterwards. The client sees an error.
type ConversionFunc func(ctx context.Context, input *pkg.HookInput, object Object, step Step) error

// Converting registers a conversion webhook. It returns true.
func Converting(binding Conversion, convert ConversionFunc) bool {
	answer := func(ctx context.Context, input *pkg.HookInput, text []byte) (any, error) {
		var request struct {
			DesiredAPIVersion string   `json:"desiredAPIVersion"`
			Objects           []Object `json:"objects"`
		}
		if err := json.Unmarshal(text, &request); err != nil {
			return nil, err
		}
		for _, object := range request.Objects {
			from, ok := object["apiVersion"].(string)
			if !ok {
				return nil, errors.New("an object has no apiVersion")
			}
			if err := convert(ctx, input, object, Step{From: path.Base(from), To: path.Base(request.DesiredAPIVersion)}); err != nil {
				return nil, err
			}
			object["apiVersion"] = request.DesiredAPIVersion
		}
		return Object{"convertedObjects": request.Objects}, nil
	}
	return register(hookConfig(binding.Name, binding.Snapshots), "kubernetesCustomResourceConversion", binding, answer)
}

func hookConfig(name string, snapshots []pkg.KubernetesConfig) *pkg.HookConfig {
	config := &pkg.HookConfig{Metadata: pkg.HookMetadata{Name: name}, Kubernetes: slices.Clone(snapshots)}
	for i := range config.Kubernetes {
		config.Kubernetes[i].ExecuteHookOnEvents, config.Kubernetes[i].ExecuteHookOnSynchronization = new(bool), new(bool)
	}
	return config
}

// answerFunc turns the JSON of a request into the response.
type answerFunc = func(context.Context, *pkg.HookInput, []byte) (any, error)

// register is replaced by `barbless build`.
func register(*pkg.HookConfig, string, any, answerFunc) bool { return true }
