/** Translates the bindings of a script to those of the contract. The host checks their values. */

import type { Controller } from "../sdk/contract/barbless-hooks-controllers.js";
import type * as wit from "../sdk/contract/barbless-hooks-hooks.js";
import { Field } from "./field.ts";

export const STAGES = {
  onStartup: "on-startup",
  beforeHelm: "before-helm",
  afterHelm: "after-helm",
  beforeDeleteHelm: "before-delete-helm",
  afterDeleteHelm: "after-delete-helm",
  beforeAll: "before-all",
  afterAll: "after-all",
  afterRender: "after-render",
  beforeApply: "before-apply",
  onFailure: "on-failure",
} as const;

const STAGE_KEYS = Object.keys(STAGES) as (keyof typeof STAGES)[];
const GROUPED = ["name", "group", "includeSnapshotsFrom"] as const;
/** The last two have no effect, as in shell-operator. */
const QUEUED = [...GROUPED, "queue", "allowFailure", "mode", "resynchronizationPeriod"] as const;
const ROLES = ["forEach", "owned", "finalizer"] as const;
const UNIT_MS: Record<string, number> = { ns: 1e-6, us: 1e-3, µs: 1e-3, ms: 1, s: 1000, m: 60_000, h: 3_600_000 };
const DURATION_PART = /(\d+\.?\d*|\.\d+)(ns|us|µs|ms|s|m|h)/g;

function names(field: Field): string[] {
  const { matchNames } = field.object("matchNames");
  return matchNames.optional((it) => it.strings()) ?? matchNames.fail("is missing");
}

function labels(field: Field): wit.LabelSelector {
  const { matchLabels, matchExpressions } = field.object("matchLabels", "matchExpressions");
  if (field.entries().length === 0) field.fail("must not be empty");
  // A setting that is not set must not widen the selection.
  const unset = Object.entries(matchLabels.value ?? {}).find(([, value]) => value === undefined);
  if (unset) matchLabels.fail(`the value of '${unset[0]}' is undefined`);
  return {
    matchLabels: matchLabels.optional((it) => it.entries().map(([key, value]): [string, string] => [key, value.string()])) ?? [],
    matchExpressions: matchExpressions.items().map((item) => {
      const { key, operator, values } = item.object("key", "operator", "values");
      const meaning = operator.word({ In: "in", NotIn: "not-in", Exists: "exists", DoesNotExist: "does-not-exist" });
      return { key: key.string(), operator: meaning, values: values.strings() };
    }),
  };
}

function fields(selector: Field): wit.FieldRequirement[] {
  return selector.object("matchExpressions").matchExpressions.items().map((item) => {
    const { field, operator, value } = item.object("field", "operator", "value");
    const equals = operator.word({ "=": true, "==": true, Equals: true, "!=": false, NotEquals: false });
    return { field: field.string(), equals, value: value.string() };
  });
}

function events(field: Field): wit.WatchEventType[] {
  return field.items().map((it) => it.word({ Added: "added", Modified: "modified", Deleted: "deleted" }));
}

function pairs(field: Field, first: string, second: string): [string, string][] {
  return field.items().map((item) => item.object(first, second)).map((it) => [it[first].string(), it[second].string()]);
}

function schedule(field: Field): wit.QueuedBinding {
  const it = field.object(...QUEUED, "crontab");
  const val = { name: it.name.string("schedule"), crontab: it.crontab.string() };
  return { binding: { tag: "schedule", val }, queue: it.queue.string("main"), allowFailure: it.allowFailure.boolean(false) };
}

function kubernetes(field: Field): wit.QueuedBinding {
  const it = field.object(
    ...QUEUED, "apiVersion", "kind", "nameSelector", "labelSelector", "fieldSelector", "namespace", "jqFilter", "keepFullObjectsInMemory",
    "executeHookOnEvent", "watchEvent", "executeHookOnSynchronization", "waitForSynchronization", ...ROLES,
  );
  const namespace = it.namespace.optional((selector) => selector.object("nameSelector", "labelSelector"));
  const program = it.jqFilter.string("");
  const val: wit.KubernetesBinding = {
    name: it.name.string("kubernetes"),
    apiVersion: it.apiVersion.string(""),
    kind: it.kind.string(),
    nameSelector: it.nameSelector.optional(names) ?? [],
    labelSelector: it.labelSelector.optional(labels),
    fieldSelector: it.fieldSelector.optional(fields) ?? [],
    filter: program ? { tag: "jq", val: program } : { tag: "whole" },
    executeOnEvents: it.executeHookOnEvent.optional(events) ?? it.watchEvent.optional(events) ?? ["added", "modified", "deleted"],
    executeOnSynchronization: it.executeHookOnSynchronization.boolean(true),
    // shell-operator waits for a binding that names no queue.
    waitForSynchronization: it.waitForSynchronization.boolean(true) || it.queue.value === undefined,
    keepFullObjects: it.keepFullObjectsInMemory.boolean(true) && program !== "",
    group: it.group.string("") || undefined,
    includeSnapshotsFrom: it.includeSnapshotsFrom.strings(),
    namespaceNames: [...new Set(namespace?.nameSelector.optional(names))].sort(),
    namespaceLabels: namespace?.labelSelector.optional(labels),
  };
  return { binding: { tag: "kubernetes", val }, queue: it.queue.string("main"), allowFailure: it.allowFailure.boolean(false) };
}

function rule(field: Field): wit.AdmissionRule {
  const it = field.object("apiGroups", "apiVersions", "resources", "operations", "scope");
  return {
    apiGroups: it.apiGroups.strings(),
    apiVersions: it.apiVersions.strings(),
    resources: it.resources.strings(),
    operations: it.operations.strings(),
    scope: it.scope.string("*"),
  };
}

function admission(field: Field): wit.AdmissionBinding {
  const it = field.object(...GROUPED, "rules", "failurePolicy", "sideEffects", "timeoutSeconds", "matchConditions", "labelSelector", "namespace");
  it.sideEffects.word({ None: true, NoneOnDryRun: true }, "None");
  return {
    name: it.name.string(),
    rules: it.rules.items().map(rule),
    ignoreFailure: it.failurePolicy.word({ Fail: false, Ignore: true }, "Fail"),
    timeoutSeconds: it.timeoutSeconds.integer(1, 30, 10),
    labelSelector: it.labelSelector.optional(labels),
    namespaceLabels: it.namespace.optional((namespace) => labels(namespace.object("labelSelector").labelSelector)),
    matchConditions: pairs(it.matchConditions, "name", "expression"),
  };
}

function conversion(field: Field): wit.Binding {
  const it = field.object(...GROUPED, "crdName", "conversions");
  const conversions = pairs(it.conversions, "fromVersion", "toVersion");
  return { tag: "conversion", val: { name: it.name.string(), crdName: it.crdName.string(), conversions } };
}

function readiness(field: Field): wit.Binding {
  return { tag: "readiness", val: { periodSeconds: field.object("periodSeconds").periodSeconds.integer(1, 3600, 15) } };
}

function action(field: Field): wit.Binding {
  const it = field.object("name", "description", "parameters");
  const parameters = it.parameters.optional((schema) => JSON.stringify(schema.value));
  return { tag: "action", val: { name: it.name.string(), description: it.description.string(""), parameters } };
}

function fromSettings(field: Field): wit.Binding {
  if (typeof field.value !== "function") field.fail("must be a function, such as ({ settings }) => ({ schedule: [...] })");
  return { tag: "from-settings" };
}

function rateLimit(field: Field): wit.RateLimit | undefined {
  const { executionMinInterval, executionBurst } = field.object("executionMinInterval", "executionBurst");
  const text = executionMinInterval.string().replace(/^\+/, "");
  if (text !== "0" && (!text || text.replace(DURATION_PART, ""))) executionMinInterval.fail(`'${text}' is not a duration such as 30s or 1m30s`);
  const ms = Math.ceil([...text.matchAll(DURATION_PART)].reduce((sum, [, count, unit]) => sum + Number(count) * UNIT_MS[unit], 0));
  return ms > 0 ? { minIntervalMs: BigInt(ms), burst: executionBurst.integer(0, 10_000, 1) || 1 } : undefined;
}

function background(sections: Record<"schedule" | "kubernetes", Field>): wit.QueuedBinding[] {
  return [...sections.schedule.items().map(schedule), ...sections.kubernetes.items().map(kubernetes)];
}

/** The result of `fromSettings`. */
export function settingsBindingsOf(result: unknown): wit.Binding[] {
  const sections = new Field(result, "fromSettings()").object("schedule", "kubernetes");
  for (const item of sections.kubernetes.items()) {
    for (const key of ROLES) item.member(key).optional((it) => it.fail("cannot depend on the settings"));
  }
  return background(sections).map((val) => ({ tag: "queued", val }));
}

/** What the kubernetes bindings of a valid declaration say with `forEach`, `owned` and `finalizer`. */
export function controllerOf(hook: string, declared: unknown): Controller | undefined {
  const items = new Field(declared ?? {}, "").member("kubernetes").items();
  const [first, second] = items.filter((it) => it.member("forEach").boolean(false));
  const owned = items.filter((it) => it.member("owned").boolean(false));
  const nameOf = (item: Field) => item.member("name").string("kubernetes");
  second?.fail("a hook can have one binding with forEach");
  items.find((it) => it !== first && it.member("finalizer").value !== undefined)?.fail("finalizer needs forEach");
  if (!first) return owned.at(0)?.fail("owned needs another binding with forEach");
  return { hook, binding: nameOf(first), owns: owned.map(nameOf), finalizer: first.member("finalizer").optional((it) => it.string()) };
}

export function declarationOf(name: string, declared: unknown): wit.HookDeclaration {
  const it = new Field(declared ?? {}, "").object(
    ...STAGE_KEYS, "schedule", "kubernetes", "fromSettings", "actions", "readiness", "settings", "configVersion",
    "kubernetesValidating", "kubernetesMutating", "kubernetesCustomResourceConversion",
  );
  const queued = background(it);
  const { queue = "main", allowFailure = false } = queued.at(0) ?? {};
  const bindings: (wit.Binding | undefined)[] = [
    ...STAGE_KEYS.map((key) => it[key].optional((order) => ({ tag: STAGES[key], val: order.integer(-(2 ** 31), 2 ** 31 - 1) }))),
    ...queued.map((val): wit.Binding => (val.queue === queue && val.allowFailure === allowFailure ? val.binding : { tag: "queued", val })),
    it.readiness.optional(readiness),
    ...it.kubernetesValidating.items().map((item): wit.Binding => ({ tag: "validating", val: admission(item) })),
    ...it.kubernetesMutating.items().map((item): wit.Binding => ({ tag: "mutating", val: admission(item) })),
    ...it.kubernetesCustomResourceConversion.items().map(conversion),
    ...it.actions.items().map(action),
    it.fromSettings.optional(fromSettings),
  ];
  return { name, bindings: bindings.filter((binding) => binding !== undefined), queue, allowFailure, rateLimit: it.settings.optional(rateLimit) };
}
