/** Internal. The context of a run, for the engines and for unit tests. */

import { host } from "./host.ts";
import type { ActionCall, Context, Labels, ObjectRef, PatchOptions, Patches, Plan, Release, Review, RevisionFailure } from "./index.ts";

export type Tree = Record<string, unknown>;

/** One call of `ctx.patches`, as unit tests see it. */
export interface Operation extends Partial<ObjectRef>, PatchOptions {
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

type Unchanged = "trigger" | "attempt" | "dryRun" | "package" | "binding" | "instance" | "settings" | "values" | "setOutput";

/** One run, in the host or in a unit test. A function returns `undefined` for what this run does not have. */
export interface Run extends Pick<Context<unknown>, Unchanged> {
  snapshot(binding: string): unknown[] | undefined;
  events(): unknown[];
  rendered(): unknown[] | undefined;
  release(): Release<unknown> | undefined;
  plan(): Plan | undefined;
  failure(): RevisionFailure | undefined;
  action(): ActionCall<unknown> | undefined;
  notYet(reason: string, delaySeconds: number): void;
  addOperation(operation: Operation): void;
  measure(measurement: Measurement): void;
}

export function checkPointer(pointer: string): string {
  if (!pointer.startsWith("/")) throw new TypeError(`'${pointer}' is not a JSON pointer such as /internal/name`);
  return pointer;
}

const DELETIONS = { Background: "DeleteInBackground", Foreground: "Delete", Orphan: "DeleteNonCascading" };

function patchesOf(run: Run): Patches {
  const add = (operation: string, ...parts: (object | undefined)[]) => run.addOperation(Object.assign({ operation }, ...parts));
  return {
    create: (object) => add("Create", { object }),
    createIfNotExists: (object) => add("CreateIfNotExists", { object }),
    createOrUpdate: (object) => add("CreateOrUpdate", { object }),
    apply: (object, options) => add("Apply", { object }, options),
    mergePatch: (target, mergePatch, options) => add("MergePatch", target, { mergePatch }, options),
    jsonPatch: (target, jsonPatch, options) => add("JSONPatch", target, { jsonPatch }, options),
    jqPatch: (target, jqFilter, options) => add("JQPatch", target, { jqFilter }, options),
    delete: (target, { propagation = "Background", ...options } = {}) => add(DELETIONS[propagation], target, options),
  };
}

const review: Review = {
  request: () => JSON.parse(host.review.request()),
  allow: ({ warnings = [], object } = {}) => host.review.respond({ tag: "allow", val: { warnings, object: object && JSON.stringify(object) } }),
  deny: (reason) => host.review.respond({ tag: "deny", val: reason }),
  converted: (objects) => host.review.respond({ tag: "converted", val: objects.map((it) => JSON.stringify(it)) }),
};

/** Any value as text for the log. It never throws. */
export function textOf(value: unknown): string {
  let text: string;
  try {
    const isData = typeof value === "object" && !(value instanceof Error);
    text = isData ? (JSON.stringify(value) ?? "undefined") : String(value);
  } catch {
    text = Object.prototype.toString.call(value);
  }
  return wellFormed(text);
}

/** Replaces each half of a surrogate pair that lacks the other half, which UTF-8 cannot encode. */
export function wellFormed(text: string): string {
  return (text as string & { toWellFormed?(): string }).toWellFormed?.() ?? text;
}

function required(value: unknown, otherwise: string): never {
  if (value === undefined) throw new RangeError(otherwise);
  return value as never;
}

export function contextOf(run: Run): Context<never> {
  const measure = (action: "add" | "set" | "observe") => (name: string, value: number, labels?: Labels, group?: string) =>
    run.measure({ action, name, value, labels, group });
  const expire = (group: string) => run.measure({ action: "expire", group });
  const log = (level: keyof Context<never>["log"]) => (message: string, fields: Tree = {}) =>
    host.log.write(level, textOf(message), Object.entries(fields).map(([name, value]) => [name, textOf(value)]));
  return {
    trigger: run.trigger,
    attempt: run.attempt,
    dryRun: run.dryRun,
    package: run.package,
    binding: run.binding,
    instance: run.instance,
    settings: run.settings as never,
    values: run.values,
    snapshot: (binding) => required(run.snapshot(binding), `this run has no snapshot '${binding}'`),
    events: run.events as never,
    rendered: () => required(run.rendered(), "only an afterRender or beforeApply run has rendered objects"),
    release: () => required(run.release(), "only an application's onStartup, beforeHelm, beforeApply and afterHelm runs know the release"),
    plan: () => required(run.plan(), "only a beforeApply run has a plan"),
    failure: () => required(run.failure(), "only an onFailure run has a failure"),
    action: () => required(run.action(), "this is not the run of an action"),
    setOutput: run.setOutput,
    notYet: (reason, delaySeconds = 5) => run.notYet(textOf(reason), delaySeconds),
    review,
    patches: patchesOf(run),
    metrics: { add: measure("add"), set: measure("set"), observe: measure("observe"), expire },
    log: { debug: log("debug"), info: log("info"), warn: log("warn"), error: log("error") },
  };
}
