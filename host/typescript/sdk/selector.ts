/** Internal. Selects objects as `host/package/src/attachment/selector.rs` does. A test compares the two. */

import type { KubernetesObject, Target } from "./index.ts";

const PATTERNS = ["group", "version", "kind", "name", "namespace"] as const;
const KEYS: string[] = [...PATTERNS, "labelSelector", "annotationSelector"];
const CLUSTER_KINDS = `APIService CSIDriver CSINode CertificateSigningRequest ClusterRole ClusterRoleBinding ClusterTrustBundle
  CustomResourceDefinition DeviceClass DeviceTaintRule FlowSchema IPAddress IngressClass MutatingAdmissionPolicy
  MutatingAdmissionPolicyBinding MutatingWebhookConfiguration Namespace Node PersistentVolume PriorityClass
  PriorityLevelConfiguration ResourcePoolStatusRequest ResourceSlice RuntimeClass SelfSubjectAccessReview
  SelfSubjectReview SelfSubjectRulesReview ServiceCIDR StorageClass StorageVersion StorageVersionMigration
  SubjectAccessReview TokenReview ValidatingAdmissionPolicy ValidatingAdmissionPolicyBinding
  ValidatingWebhookConfiguration VolumeAttachment VolumeAttributesClass`.split(/\s+/);
const TERM = /^(?<not>!?)\s*(?<key>[\w./-]+)(?:\s*(?<operator>==?|!=)\s*(?<value>[^\s=!]*)|\s+(?<set>notin|in)\s*\((?<values>[^)]*)\))?$/;

/** Whether an object matches a selector in the syntax of kubectl. */
export function matches(selector: string, valueOf: (key: string) => unknown): boolean {
  return selector.trim().split(/,(?![^(]*\))/).filter(Boolean).every((text) => {
    const term = TERM.exec(text.trim())?.groups;
    if (!term) throw new SyntaxError(`'${selector}' is not a selector`);
    const value = valueOf(term.key);
    const operator = term.operator ?? term.set;
    if (!operator) return (value === undefined) === Boolean(term.not);
    const isListed = value !== undefined && (term.value ?? term.values).split(",").some((it) => it.trim() === String(value));
    return isListed !== ["!=", "notin"].includes(operator);
  });
}

export function identityOf({ apiVersion = "", kind, metadata }: KubernetesObject, ownNamespace: string): Record<(typeof PATTERNS)[number], string> {
  const [version, group = ""] = apiVersion.split("/").reverse();
  const isClusterScoped = CLUSTER_KINDS.includes(kind) && (group === "" || group.endsWith(".k8s.io"));
  return { group, version, kind, name: metadata?.name ?? "", namespace: isClusterScoped ? "_non_namespaceable_" : metadata?.namespace || ownNamespace };
}

function patternOf(field: string, source: string): RegExp {
  try {
    return new RegExp(`^(?:${source})$`);
  } catch {
    throw new SyntaxError(`ctx.edit: ${field} is not a valid regular expression; \`.*\` is any text`);
  }
}

export function selectorOf(target: Target, ownNamespace: string): (object: KubernetesObject) => boolean {
  if (target?.constructor !== Object) throw new TypeError('ctx.edit: the target must be a kind such as "Deployment|StatefulSet", or { kind, name }');
  for (const [key, value] of Object.entries(target)) {
    if (!KEYS.includes(key)) throw new TypeError(`ctx.edit: the key '${key}' is not known (the keys are ${KEYS.join(", ")})`);
    // A setting that is not set must not widen the selection.
    if (typeof value !== "string") throw new TypeError(`ctx.edit: ${key} must be a string, not ${typeof value}`);
  }
  const patterns = PATTERNS.flatMap((field) => (target[field] ? [{ field, pattern: patternOf(field, target[field]) }] : []));
  return (object) => {
    const identity = identityOf(object, ownNamespace);
    return (
      patterns.every(({ field, pattern }) => pattern.test(identity[field])) &&
      (!target.labelSelector || matches(target.labelSelector, (key) => object.metadata?.labels?.[key])) &&
      (!target.annotationSelector || matches(target.annotationSelector, (key) => object.metadata?.annotations?.[key]))
    );
  };
}
