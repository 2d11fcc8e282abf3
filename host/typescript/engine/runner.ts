/** Translates between the exports of the contract and the registered hooks, on both engines. */

import { contextOf } from "../sdk/context.ts";
import type { Verdict } from "../sdk/contract/barbless-hooks-check-settings.js";
import type { Controller } from "../sdk/contract/barbless-hooks-controllers.js";
import type { Binding, Context, HookDeclaration, Outcome } from "../sdk/contract/barbless-hooks-hooks.js";
import type { PatchCollector } from "../sdk/contract/barbless-hooks-patch-collector.js";
import { hooks, settingsChecks } from "../sdk/index.ts";
import { textOf } from "../sdk/text.ts";
import { withholdUnknownInputs } from "./attachment.ts";
import { controllerOf, declarationOf, settingsBindingsOf } from "./declaration.ts";
import { DeclarationError } from "./field.ts";
import { imports } from "./imports.ts";
import { SnapshotError, instanceOf, runOf } from "./run.ts";
import { logTrace, summaryOf } from "./trace.ts";

export type Fallible<T> = { tag: "ok"; val: T } | { tag: "err"; val: string };

/** A call of an export. The engine awaits `run`, and then returns one of the two results. */
export interface Call<Result> {
  run(): Promise<void>;
  succeeded(): Result;
  failed(error: unknown): Result;
}

export function describe(): Fallible<HookDeclaration[]> {
  const declarations: HookDeclaration[] = [];
  for (const { name, bindings, handler } of hooks) {
    if (typeof name !== "string" || typeof handler !== "function") {
      throw new TypeError(`hook ${textOf(name)}: write hook("name", { beforeHelm: 10 }, (ctx) => { ... })`);
    }
    try {
      declarations.push(declarationOf(name, bindings));
      controllerOf(name, bindings);
    } catch (error) {
      if (!(error instanceof DeclarationError)) throw error;
      return { tag: "err", val: textOf(`hook '${name}': ${error.message}`) };
    }
  }
  return { tag: "ok", val: declarations };
}

/** It has no result for an error, which `describe` has reported. */
export function describeControllers(): Controller[] {
  try {
    return hooks.flatMap(({ name, bindings }) => controllerOf(name, bindings) ?? []);
  } catch {
    return [];
  }
}

export function bindingsFor(name: string, settings: string): Fallible<Binding[]> {
  try {
    const input = { settings: JSON.parse(settings) as never, instance: instanceOf(imports.instance.current()) };
    return { tag: "ok", val: settingsBindingsOf(hooks.find((it) => it.name === name)?.bindings.fromSettings?.(input)) };
  } catch (error) {
    return { tag: "err", val: rejectionOf(error) };
  }
}

export function hookCall(name: string, context: Context, patches: PatchCollector): Call<Outcome> {
  let outcome: Outcome = { tag: "done" };
  let finish: (() => void) | undefined;
  const notYet = (reason: string, seconds: number) => {
    const delayMs = Number.isFinite(seconds) && seconds >= 0 ? BigInt(Math.floor(Math.min(seconds, 2 ** 32) * 1000)) : undefined;
    outcome = { tag: "not-yet", val: { reason, delayMs } };
  };
  return {
    async run() {
      const hook = hooks.find((it) => it.name === name);
      if (!hook) {
        outcome = { tag: "failed", val: { code: "HookNotFound", message: `the component has no hook '${name}'` } };
        return;
      }
      const started = contextOf(runOf(context, hook.bindings, patches, notYet));
      withholdUnknownInputs(started.ctx);
      const result = await hook.handler(started.ctx);
      finish = () => started.finish(result);
    },
    succeeded() {
      finish?.();
      return outcome;
    },
    failed(error) {
      if (error instanceof SnapshotError) return { tag: "failed", val: { code: "SnapshotNotSynchronised", message: error.message } };
      logTrace(error);
      return { tag: "failed", val: { code: "HookProgramFailed", message: summaryOf(error) } };
    },
  };
}

/** Why settings are rejected. Users read it, and a location helps only with a fault in the script itself. */
function rejectionOf(error: unknown): string {
  const isFault = !(error instanceof Error) || error instanceof TypeError || error instanceof ReferenceError;
  return isFault ? summaryOf(error) : textOf(error.message).replace(/\s*\n\s*/g, " ");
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
    failed: (error) => ({ tag: "reject", val: rejectionOf(error) }),
  };
}
