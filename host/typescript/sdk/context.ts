/** Internal. The context of a run, for the engines and for unit tests. */

import { host } from "./host.ts";
import type { ActionCall, ApplyOptions, ChangeEvent, Context, KubernetesObject, Labels, ObjectRef, Patches, Plan, Release, Review, RevisionFailure, Task } from "./index.ts";
import { runJob } from "./job.ts";
import { differs, fromJson, toJson } from "./json.ts";
import { RenderedObjects, isData, referenceOf } from "./rendered.ts";
import { textOf } from "./text.ts";
import { guardedValues, refuseAssignment } from "./values.ts";

export type Tree = Record<string, unknown>;

/** One call of `ctx.patches`, as unit tests see it. */
export interface Operation extends Partial<ObjectRef>, ApplyOptions {
  operation: string;
  object?: object;
  mergePatch?: object;
  jsonPatch?: object;
  jqFilter?: string;
}

/** One call of `ctx.metrics`, as unit tests see it. */
export type Measurement =
  | { action: "add" | "set" | "observe"; name: string; value: number; labels?: Labels; group?: string }
  | { action: "expire"; group: string };

type Unchanged = "trigger" | "attempt" | "dryRun" | "package" | "binding" | "instance" | "settings" | "values" | "setOutput" | "lastFailure" | "isApplicationDeleting";

/** One run, in the host or in a unit test. A function returns `undefined` for what this run does not have. */
export interface Run extends Pick<Context<unknown>, Unchanged> {
  snapshot(binding: string): unknown[] | undefined;
  events(): unknown[];
  /** As JSON. */
  rendered(): string[] | undefined;
  /** The objects of `crds/`, as JSON. */
  crds(): string[];
  release(): Release<unknown> | undefined;
  plan(): Plan | undefined;
  failure(): RevisionFailure | undefined;
  action(): ActionCall<unknown> | undefined;
  /** Whether an edit that matches nothing is a warning instead of an error. */
  allowsNoMatch?: boolean;
  task(): Task | undefined;
  job(name: string): KubernetesObject | undefined;
  notYet(reason: string, delaySeconds: number): void;
  /** `text` is the JSON of its object, if that is known. */
  addOperation(operation: Operation, text?: string): void;
  measure(measurement: Measurement): void;
}

export function checkPointer(pointer: string): string {
  if (typeof pointer !== "string" || !pointer.startsWith("/")) throw new TypeError(`'${pointer}' is not a JSON pointer such as /internal/name`);
  return pointer;
}

const DELETIONS = { Background: "DeleteInBackground", Foreground: "Delete", Orphan: "DeleteNonCascading" };

function targetOf(target: ObjectRef | KubernetesObject): ObjectRef {
  if (typeof target !== "object" || target === null) throw new TypeError("the target of an operation is { apiVersion, kind, name }, or an object");
  return "metadata" in target && !("name" in target) ? referenceOf(target) : (target as ObjectRef);
}

function patchesOf(send: (operation: Operation) => void): Patches {
  const add = (operation: string, ...parts: (object | undefined)[]) => send(Object.assign({ operation }, ...parts));
  return {
    create: (object) => add("Create", { object }),
    createIfNotExists: (object) => add("CreateIfNotExists", { object }),
    createOrUpdate: (object) => add("CreateOrUpdate", { object }),
    apply: (object, options) => add("Apply", { object }, options),
    mergePatch: (target, mergePatch, options) => add("MergePatch", targetOf(target), { mergePatch }, options),
    jsonPatch: (target, jsonPatch, options) => add("JSONPatch", targetOf(target), { jsonPatch }, options),
    jqPatch: (target, jqFilter, options) => add("JQPatch", targetOf(target), { jqFilter }, options),
    delete: (target, { propagation = "Background", ...options } = {}) => add(DELETIONS[propagation], targetOf(target), options),
  };
}

const review: Review = {
  request: () => fromJson(host.review.request()),
  allow: ({ warnings = [], object } = {}) => host.review.respond({ tag: "allow", val: { warnings, object: object && toJson(object, "the object") } }),
  deny: (reason) => host.review.respond({ tag: "deny", val: reason }),
  converted: (objects) => host.review.respond({ tag: "converted", val: objects.map((it) => toJson(it, "an object")) }),
};

function required(value: unknown, otherwise: string): never {
  if (value === undefined) throw new RangeError(otherwise);
  return value as never;
}

/** Call `finish` with the result of the hook. It warns of changes that have no effect. */
export function contextOf(run: Run): { ctx: Context<never>; finish(result: unknown): void } {
  const objects = new RenderedObjects(run);
  const { values, unsent, hasWritten } = guardedValues(run.values);
  const settings = run.trigger === "beforeHelm" ? JSON.stringify(run.settings) : undefined;
  let hasOperations = false;
  const send = (operation: Operation) => {
    run.addOperation(operation);
    objects.record(operation);
    hasOperations = true;
  };
  const measure = (action: "add" | "set" | "observe") => (name: string, value: number, labels?: Labels, group?: string) =>
    run.measure({ action, name, value, labels, group });
  const expire = (group: string) => run.measure({ action: "expire", group });
  const log = (level: keyof Context<never>["log"]) => (message: string, fields: Tree = {}) =>
    host.log.write(level, textOf(message), Object.entries(fields).map(([name, value]) => [name, textOf(value)]));
  const ctx: Context<never> = {
    trigger: run.trigger,
    attempt: run.attempt,
    dryRun: run.dryRun,
    package: run.package,
    binding: run.binding,
    instance: run.instance,
    settings: run.settings as never,
    get values() {
      return values;
    },
    set values(_) {
      refuseAssignment();
    },
    snapshot: (binding) => required(run.snapshot(binding), `this run has no snapshot '${binding}'`),
    events: run.events as never,
    object() {
      const events = run.events() as ChangeEvent<unknown>[];
      return required(events.length === 1 ? events[0].object : undefined, "only a run for a binding with forEach has an object");
    },
    lastFailure: run.lastFailure,
    isApplicationDeleting: run.isApplicationDeleting,
    rendered: () => objects.copies() as never,
    edit: (target, change, options) => objects.edit(target, change as never, options),
    release: () => required(run.release(), "only an application's onStartup, beforeHelm, beforeApply and afterHelm runs know the release"),
    plan: () => required(run.plan(), "only a beforeApply run has a plan"),
    failure: () => required(run.failure(), "only an onFailure run has a failure"),
    action: () => required(run.action(), "this is not the run of an action"),
    task: () => required(run.task(), "only an application's lifecycle, action and schedule runs have a task, and afterRender has none"),
    runJob: (job) => runJob(ctx, job, run.job),
    setOutput: run.setOutput,
    notYet: (reason, delaySeconds = 5) => run.notYet(textOf(reason), delaySeconds),
    review,
    patches: patchesOf(send),
    metrics: { add: measure("add"), set: measure("set"), observe: measure("observe"), expire },
    log: { debug: log("debug"), info: log("info"), warn: log("warn"), error: log("error") },
  };
  const finish = (result: unknown) => {
    const lost = objects.unsent(result);
    if (lost.length > 0) {
      const remedy = run.trigger === "afterRender" ? "use ctx.edit, or pass it to ctx.patches.createOrUpdate afterwards" : "use ctx.edit in an afterRender hook";
      ctx.log.warn(`the change of ${lost.join(", ")} has no effect; ${remedy}`);
    }
    for (const pointer of hasOperations || run.trigger === "afterRender" ? [] : unsent()) {
      ctx.log.warn(`the change of the value '${pointer}' has no effect; pass it to ctx.values.set`);
    }
    if (settings && !hasOperations && !hasWritten() && differs(run.settings, settings)) {
      ctx.log.warn("the change of ctx.settings has no effect; use ctx.values.set");
    }
    if (lost.length === 0 && isData(result) && !hasOperations && !hasWritten() && !objects.hasEdits) {
      ctx.log.warn("the value that the hook returns has no effect; use ctx.values.set, ctx.edit or ctx.patches");
    }
    if (objects.hasNewItems()) ctx.log.warn("adding to the list of ctx.rendered() has no effect; use ctx.patches.create");
    for (const name of objects.missedDeletions()) ctx.log.warn(`the deletion of ${name} has no effect, because it is not rendered`);
  };
  return { ctx, finish };
}
