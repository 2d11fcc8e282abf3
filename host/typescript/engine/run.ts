/** A run of a hook on the imports of the contract. */

import { type Measurement, type Operation, type Run, checkPointer } from "../sdk/context.ts";
import type { Context, Trigger } from "../sdk/contract/barbless-hooks-hooks.js";
import type { Identity } from "../sdk/contract/barbless-hooks-instance.js";
import type { Options, PatchCollector } from "../sdk/contract/barbless-hooks-patch-collector.js";
import type { Bindings, ChangeEvent, Instance, Untyped } from "../sdk/index.ts";
import { fromJson, toJson } from "../sdk/json.ts";
import { textOf } from "../sdk/text.ts";
import { STAGES } from "./declaration.ts";
import { attachment } from "./attachment.ts";
import { imports } from "./imports.ts";

const STAGE_NAMES: Partial<Record<string, string>> = Object.fromEntries(Object.entries(STAGES).map(([name, tag]) => [tag, name]));
const ACTIONS = { install: "Install", upgrade: "Upgrade", rollback: "Rollback" } as const;
const CHANGES = { create: "Create", update: "Update", delete: "Delete" } as const;
const EVENTS = { added: "Added", modified: "Modified", deleted: "Deleted" } as const;

export class SnapshotError extends Error {}

const parse = (text: string | undefined) => (text === undefined ? undefined : fromJson<Untyped>(text));

/** The error case of an import. Any other error is thrown again. */
function payloadOf(error: unknown): { tag: string; val?: string } {
  const { payload } = error as { payload?: { tag: string; val?: string } };
  if (!payload) throw error;
  return payload;
}

/** Calls an import whose error case is a message. */
function read<T>(what: string, call: () => T): T {
  try {
    return call();
  } catch (error) {
    throw new RangeError(`${what} cannot be read: ${textOf(payloadOf(error))}`);
  }
}

function changeValue(pointer: string, text?: string): void {
  try {
    if (text === undefined) imports.values.remove(checkPointer(pointer));
    else imports.values.set(checkPointer(pointer), text);
  } catch (error) {
    throw new RangeError(`value ${pointer}: ${payloadOf(error).val ?? "the values would exceed their size limit"}`);
  }
}

function collect(patches: PatchCollector, it: Operation, text?: string): void {
  const json = (value: unknown) => text ?? toJson(value, it.object ? "the object" : "the patch");
  const subresource = it.subresource?.replace(/^\//, "") || undefined;
  if (subresource !== undefined && subresource !== "status" && subresource !== "scale") {
    throw new RangeError(`the subresource '${subresource}' is not supported`);
  }
  const options: Options = { subresource, ignoreMissingObject: it.ignoreMissingObject ?? false, onFailure: it.ignoreHookError ?? false };
  const target = { apiVersion: it.apiVersion ?? "", kind: it.kind ?? "", namespace: it.namespace ?? "", name: it.name ?? "" };
  switch (it.operation) {
    case "Create":
      return patches.create(json(it.object), options);
    case "CreateIfNotExists":
      return patches.createIfNotExists(json(it.object), options);
    case "CreateOrUpdate":
      return patches.createOrUpdate(json(it.object), options);
    case "Apply":
      if (!it.force && it.fieldManager === undefined) return patches.apply(json(it.object), options);
      return imports.serverSideApply.apply(patches, json(it.object), options, { force: Boolean(it.force), fieldManager: it.fieldManager });
    case "MergePatch":
      return patches.mergePatch(target, json(it.mergePatch), options);
    case "JSONPatch":
      return patches.jsonPatch(target, json(it.jsonPatch), options);
    case "JQPatch":
      return patches.jqPatch(target, it.jqFilter ?? "", options);
    case "Delete":
      return patches.delete(target, "foreground", options);
    case "DeleteInBackground":
      return patches.delete(target, "background", options);
    case "DeleteNonCascading":
      return patches.delete(target, "orphan", options);
    default:
      throw new RangeError("the propagation must be Background, Foreground or Orphan");
  }
}

function measure(it: Measurement): void {
  const { metrics } = imports;
  if (it.action === "expire") {
    // Each run replaces the gauges outside groups anyway.
    if (it.group) metrics.groupExpire(it.group);
    return;
  }
  const labels = Object.entries<unknown>(it.labels ?? {}).filter(([, value]) => value !== undefined);
  const record = { add: metrics.groupCounterAdd, set: metrics.groupGaugeSet, observe: metrics.groupHistogramObserve }[it.action];
  record(it.group ?? "", it.name, it.value, labels.map(([name, value]) => [name, textOf(value)]));
}

/** Each snapshot is read once, so that a loop does not use up the host calls. An instance has only one run. */
const opened: Record<string, string[] | undefined> = Object.create(null);

/** What is the same for every run. */
const shared: Pick<Run, "values" | "snapshot" | "rendered" | "crds" | "release" | "plan" | "failure" | "task" | "job" | "setOutput" | "lastFailure" | "isApplicationDeleting"> = {
  values: {
    get: (pointer) => parse(imports.values.get(pointer && checkPointer(pointer))),
    base: (pointer) => parse(read(`value ${pointer}`, () => imports.baseValues.get(pointer && checkPointer(pointer)))),
    set: (pointer, value) => changeValue(pointer, toJson(value, `value ${pointer}`)),
    remove: (pointer) => changeValue(pointer),
  },
  snapshot(binding) {
    try {
      return (opened[binding] ??= imports.projections.open(String(binding))).map(parse);
    } catch (error) {
      const { tag, val } = payloadOf(error);
      if (tag === "no-such-binding") return undefined;
      throw new SnapshotError(`the snapshot '${binding}' is not synchronised: ${val}`);
    }
  },
  rendered: () => imports.projections.rendered(),
  crds: () => read("crds/", () => imports.crds.read()),
  task() {
    const task = imports.task.current();
    return task && { id: task.id, startTime: new Date(Number(task.startUnixMs)) };
  },
  job: (name) => parse(read(`Job ${name}`, () => imports.task.job(name))),
  release() {
    const it = imports.release.current();
    if (!it) return undefined;
    const previousSettings = parse(it.previousSettings) ?? null;
    return { action: ACTIONS[it.action], applied: it.applied, previousSettings, previousVersion: it.previousVersion ?? null };
  },
  plan() {
    const plan = imports.release.plan();
    return plan && { ...plan, action: ACTIONS[plan.action], changes: plan.changes.map((it) => ({ ...it, change: CHANGES[it.change] })) };
  },
  failure: () => imports.release.failure(),
  lastFailure: () => imports.runState.lastFailure(),
  isApplicationDeleting: () => imports.runState.isApplicationDeleting(),
  setOutput(name, value) {
    // As for a value, an object such as a Date or URL stands for its JSON.
    const text: unknown = parse(toJson(value, `output '${name}'`)) ?? undefined;
    if (text !== undefined && typeof text !== "string") throw new TypeError(`output '${name}' is not a string`);
    imports.outputs.setOutput(String(name), text);
  },
};

function groupOf(bindings: Bindings<never>, name: string): string | undefined {
  return bindings.kubernetes?.find((it) => (it.name || "kubernetes") === name)?.group || undefined;
}

/** The name of the first binding of a trigger, or of its group. */
function bindingOf(trigger: Trigger, bindings: Bindings<never>): string | undefined {
  if (!("val" in trigger)) return undefined;
  if (trigger.tag === "action") return trigger.val.name;
  if (trigger.tag !== "events" && trigger.tag !== "synchronization") return trigger.val;
  const name = (trigger.tag === "events" ? trigger.val.at(0)?.binding : trigger.val.at(0)) ?? "";
  return groupOf(bindings, name) ?? name;
}

function eventsOf(trigger: Trigger, bindings: Bindings<never>): ChangeEvent<unknown>[] {
  if (trigger.tag !== "events") return [];
  const objects = imports.projections.changed();
  return trigger.val.flatMap(({ binding, event, namespace, name }, index) =>
    groupOf(bindings, binding) ? [] : [{ binding, type: EVENTS[event], object: parse(objects[index]), namespace, name }],
  );
}

export function instanceOf({ name, namespace, isModule }: Identity): Instance {
  return { name, namespace: isModule ? undefined : namespace };
}

export function runOf({ trigger, attempt, dryRun }: Context, bindings: Bindings<never>, patches: PatchCollector, notYet: Run["notYet"]): Run {
  const identity = imports.instance.current();
  const kind = (STAGE_NAMES[trigger.tag] ?? trigger.tag) as Run["trigger"];
  let events: unknown[] | undefined;
  return {
    ...shared,
    trigger: kind,
    attempt,
    dryRun,
    package: { name: identity.packageName, version: identity.packageVersion },
    binding: bindingOf(trigger, bindings) ?? kind,
    instance: instanceOf(identity),
    settings: parse(imports.settings.get("")),
    events: () => (events ??= eventsOf(trigger, bindings)),
    action: () => (trigger.tag === "action" ? { ...trigger.val, parameters: parse(trigger.val.parameters) } : undefined),
    allowsNoMatch: attachment.options?.allowsNoMatch,
    notYet,
    addOperation: (operation, text) => collect(patches, operation, text),
    measure,
  };
}
