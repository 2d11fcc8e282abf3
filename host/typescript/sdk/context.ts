/** Internal. The context of a run, for the engines and for unit tests. */

import { host } from "./host.ts";
import type { ChangeEvent, Context, Labels, Patches, Release, Review } from "./index.ts";

export type Tree = Record<string, unknown>;

export interface Outputs extends Record<"values" | "metrics", object[]> {
  /** Gets JSON text, so that a later change of the object has no effect. */
  addOperation(text: string): void;
}

export interface Inputs extends Pick<Context<unknown>, "binding" | "instance" | "settings"> {
  /** The run changes this object. */
  values: Tree;
  /** The start of each path in the patches of the values. */
  valuesPrefix: string;
  snapshot(binding: string): unknown[] | undefined;
  events: ChangeEvent<unknown>[];
  release?: Release<unknown>;
}

/** The snapshot with the rendered objects. */
export const RENDERED = "barbless:rendered";

function keysOf(pointer: string): string[] {
  if (!pointer.startsWith("/")) throw new TypeError(`'${pointer}' is not a JSON pointer such as /internal/name`);
  return pointer.split("/").slice(1).map((key) => key.replaceAll("~1", "/").replaceAll("~0", "~"));
}

function copy<T>(value: unknown): T {
  return (value === undefined ? value : JSON.parse(JSON.stringify(value))) as T;
}

function valuesOf(root: Tree, prefix: string, patches: object[]): Context<never>["values"] {
  const find = (keys: string[]) =>
    keys.reduce<unknown>((node, key) => (node && Object.hasOwn(node, key) ? (node as Tree)[key] : undefined), root);
  return {
    get: (pointer) => copy(pointer === "" ? root : find(keysOf(pointer))),
    set(pointer, value) {
      const keys = keysOf(pointer);
      const last = keys.pop() ?? "";
      const parent = keys.reduce((node, key) => (node[key] ??= {}) as Tree, root);
      parent[last === "-" && Array.isArray(parent) ? parent.length : last] = copy(value);
      patches.push({ op: "replace", path: prefix + pointer, value: copy(value) });
    },
    remove(pointer) {
      const keys = keysOf(pointer);
      const last = keys.pop() ?? "";
      const parent = find(keys);
      if (!Array.isArray(parent)) Reflect.deleteProperty(parent ?? {}, last);
      else if (/^\d+$/.test(last)) parent.splice(Number(last), 1);
      patches.push({ op: "remove", path: prefix + pointer });
    },
  };
}

const DELETIONS = { Background: "DeleteInBackground", Foreground: "Delete", Orphan: "DeleteNonCascading" };

function patchesOf(outputs: Outputs): Patches {
  const add = (operation: string, ...parts: (object | undefined)[]) => outputs.addOperation(JSON.stringify(Object.assign({ operation }, ...parts)));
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

export function contextOf(inputs: Inputs, outputs: Outputs): Context<never> {
  const measure = (action: string) => (name: string, value: number, labels?: Labels, group?: string) =>
    void outputs.metrics.push({ action, name, value, labels, group });
  const expire = (group: string) => void outputs.metrics.push({ action: "expire", group });
  const log = (level: keyof Context<never>["log"]) => (message: string, fields: Tree = {}) =>
    host.log.write(level, textOf(message), Object.entries(fields).map(([name, value]) => [name, textOf(value)]));
  const values = valuesOf(inputs.values, inputs.valuesPrefix, outputs.values);
  return {
    binding: inputs.binding,
    instance: inputs.instance,
    settings: inputs.settings as never,
    values,
    snapshot(binding) {
      const items = inputs.snapshot(binding);
      if (!items) throw new RangeError(`this run has no snapshot '${binding}'`);
      return items as never;
    },
    events: () => inputs.events as never,
    rendered() {
      const objects = inputs.snapshot(RENDERED);
      if (!objects) throw new RangeError("only an afterRender run has rendered objects");
      return objects as never;
    },
    release() {
      if (!inputs.release) throw new RangeError("only an application's onStartup, beforeHelm and afterHelm runs know the release");
      return inputs.release as never;
    },
    setOutput: (name, value) => values.set(`/barbless:output:${name}`, value),
    notYet: (reason, delaySeconds = 5) => outputs.addOperation(JSON.stringify({ operation: "NotYet", reason: textOf(reason), delaySeconds })),
    review,
    patches: patchesOf(outputs),
    metrics: { add: measure("add"), set: measure("set"), observe: measure("observe"), expire },
    log: { debug: log("debug"), info: log("info"), warn: log("warn"), error: log("error") },
  };
}
