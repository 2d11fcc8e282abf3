/** Translates between the exports of the contract and the registered hooks, on both engines. */

import { type Inputs, type Outputs, type Tree, contextOf, textOf } from "../sdk/context.ts";
import type { Verdict } from "../sdk/contract/barbless-hooks-check-settings.js";
import type { HookConfig, Request, Response } from "../sdk/contract/barbless-hooks-process-hooks.js";
import { type ChangeEvent, type Labels, hooks, settingsChecks } from "../sdk/index.ts";
import { logTrace, summaryOf } from "./trace.ts";

interface BindingContext {
  binding: string;
  watchEvent?: ChangeEvent["type"];
  object?: unknown;
  filterResult?: unknown;
  release?: Inputs["release"];
}

/** A call of an export. The engine awaits `run`, and then returns one of the two results. */
export interface Call<Result> {
  run(): Promise<void>;
  succeeded(): Result;
  failed(error: unknown): Result;
}

function inputsOf(request: Request): Inputs {
  const environment: Partial<Labels> = Object.fromEntries(request.environment);
  const [values, settings] = [request.values, request.configValues].map((text) => JSON.parse(text) as Tree);
  // A module's own values are below its key, next to `global`. Hooks see them at the root, as in Rust.
  const key = environment.MODULE_NAME === undefined ? undefined : Object.keys(settings)[0];
  const contexts = JSON.parse(request.bindingContext) as BindingContext[];
  const isFiltered = (binding: string) => hooks[request.hook].bindings.kubernetes?.some((it) => it.name === binding && it.jqFilter);
  return {
    binding: contexts.at(0)?.binding ?? "",
    release: contexts.at(0)?.release,
    instance: { name: environment.MODULE_NAME ?? environment.APPLICATION_NAME ?? "", namespace: environment.APPLICATION_NAMESPACE },
    settings: key === undefined ? settings : settings[key],
    values: key === undefined ? values : { ...(values[key] as Tree), ...(key !== "global" && { global: values.global }) },
    valuesPrefix: key === undefined ? "" : `/${key}`,
    snapshot(binding) {
      const snapshot = request.snapshots.find((it) => it.binding === binding);
      return snapshot && (snapshot.filterResults || snapshot.objects).split("\n").slice(0, -1).map((line) => JSON.parse(line));
    },
    events: contexts.flatMap(({ binding, watchEvent, object, filterResult }) =>
      watchEvent ? [{ binding, type: watchEvent, object: isFiltered(binding) ? filterResult : object }] : [],
    ),
  };
}

export function config(): HookConfig[] {
  return hooks.map(({ name, bindings, handler }) => {
    if (typeof name !== "string" || typeof handler !== "function") {
      throw new TypeError(`hook ${textOf(name)}: write hook("name", { beforeHelm: 10 }, (ctx) => { ... })`);
    }
    return { name, config: JSON.stringify({ configVersion: "v1", ...bindings }) };
  });
}

export function hookCall(request: Request): Call<Response> {
  const operations: string[] = [];
  const outputs: Outputs = { addOperation: (text) => operations.push(text), values: [], metrics: [] };
  const succeeded = () => {
    const [values, metrics] = [outputs.values, outputs.metrics].map((it) => JSON.stringify(it));
    return { operations: `[${operations.join()}]`, values, configValues: "", metrics, review: "" };
  };
  return {
    run: async () => hooks[request.hook].handler(contextOf(inputsOf(request), outputs)),
    succeeded,
    failed(error) {
      logTrace(error);
      return { ...succeeded(), error: summaryOf(error) };
    },
  };
}

export function settingsCall(settings: string): Call<Verdict> {
  const warnings: string[] = [];
  return {
    async run() {
      for (const check of settingsChecks) {
        const result = await check(JSON.parse(settings) as never);
        if (Array.isArray(result)) warnings.push(...result.map(textOf));
      }
    },
    succeeded: () => ({ tag: "allow", val: warnings }),
    failed(error) {
      // Users read the reason. A location helps only with a fault in the check itself.
      const isFault = !(error instanceof Error) || error instanceof TypeError || error instanceof ReferenceError;
      return { tag: "reject", val: isFault ? summaryOf(error) : textOf(error.message).replace(/\s*\n\s*/g, " ") };
    },
  };
}
