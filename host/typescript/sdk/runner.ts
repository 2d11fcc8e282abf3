/** Implements the interface `process-hooks` for the registered hooks. */

import { write } from "barbless:hooks/log@0.1.2";
import { type Context, type Labels, type Patches, hooks } from "./index.ts";

interface Request {
  hook: number;
  environment: [string, string][];
  bindingContext: string;
  snapshots: { binding: string; objects: string; filterResults: string }[];
  values: string;
  configValues: string;
}

type Tree = Record<string, unknown>;
type Outputs = Record<"operations" | "values" | "metrics", object[]>;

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
    get: (pointer) => copy(find(keysOf(pointer))),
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

function patchesOf(operations: object[]): Patches {
  const add = (operation: string, ...parts: (object | undefined)[]) => void operations.push(copy(Object.assign({ operation }, ...parts)));
  return {
    create: (object) => add("Create", { object }),
    createIfNotExists: (object) => add("CreateIfNotExists", { object }),
    createOrUpdate: (object) => add("CreateOrUpdate", { object }),
    apply: (object, options) => add("Apply", { object }, options),
    mergePatch: (target, mergePatch, options) => add("MergePatch", target, { mergePatch }, options),
    jsonPatch: (target, jsonPatch, options) => add("JSONPatch", target, { jsonPatch }, options),
    jqPatch: (target, jqFilter, options) => add("JQPatch", target, { jqFilter }, options),
    delete: (target) => add("DeleteInBackground", target),
  };
}

function contextOf(request: Request, outputs: Outputs): Context<never> {
  const environment: Partial<Labels> = Object.fromEntries(request.environment);
  const [values, settings] = [request.values, request.configValues].map((text) => JSON.parse(text) as Tree);
  // A module's own values are below its key, next to `global`. Hooks see them at the root, as in Rust.
  const key = environment.MODULE_NAME === undefined ? undefined : Object.keys(settings)[0];
  const own = key === undefined ? values : { ...(values[key] as Tree), ...(key !== "global" && { global: values.global }) };
  const measure = (action: string) => (name: string, value: number, labels?: Labels, group?: string) =>
    void outputs.metrics.push({ action, name, value, labels, group });
  const expire = (group: string) => void outputs.metrics.push({ action: "expire", group });
  const log = (level: string) => (message: string, fields: Tree = {}) =>
    write(level, message, Object.entries(fields).map(([name, value]) => [name, typeof value === "string" ? value : String(JSON.stringify(value))]));
  return {
    binding: (JSON.parse(request.bindingContext) as { binding: string }[]).at(0)?.binding ?? "",
    instance: { name: environment.MODULE_NAME ?? environment.APPLICATION_NAME ?? "", namespace: environment.APPLICATION_NAMESPACE },
    settings: (key === undefined ? settings : settings[key]) as never,
    values: valuesOf(own, key === undefined ? "" : `/${key}`, outputs.values),
    snapshot(binding) {
      const snapshot = request.snapshots.find((it) => it.binding === binding);
      if (!snapshot) throw new RangeError(`this run has no snapshot '${binding}'`);
      return (snapshot.filterResults || snapshot.objects).split("\n").slice(0, -1).map((line) => JSON.parse(line));
    },
    patches: patchesOf(outputs.operations),
    metrics: { add: measure("add"), set: measure("set"), observe: measure("observe"), expire },
    log: { debug: log("debug"), info: log("info"), warn: log("warn"), error: log("error") },
  };
}

/** The message, after the innermost location in the author's code. */
function described(error: unknown): string {
  const { barblessLocations } = globalThis as unknown as { barblessLocations: string[] };
  const frames = error instanceof Error ? [...(error.stack ?? "").matchAll(/bundle\.js:(\d+):/g)] : [];
  const location = frames.map((frame) => barblessLocations[Number(frame[1]) - 1]).find(Boolean);
  return (location ? `${location}: ` : "") + String(error);
}

export const processHooks = {
  config: () => hooks.map(({ name, bindings }) => ({ name, config: JSON.stringify({ configVersion: "v1", ...bindings }) })),

  async run(request: Request): Promise<Partial<Labels>> {
    const outputs: Outputs = { operations: [], values: [], metrics: [] };
    let error: string | undefined;
    try {
      await hooks[request.hook].handler(contextOf(request, outputs));
    } catch (thrown) {
      error = described(thrown);
    }
    const [operations, values, metrics] = [outputs.operations, outputs.values, outputs.metrics].map((it) => JSON.stringify(it));
    return { error, operations, values, configValues: "", metrics, review: "" };
  },
};
