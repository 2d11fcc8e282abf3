/** The entry point of the runtime, which runs at build time: installs the globals, and gives the Rust half its functions. */

import { type Call, bindingsFor, describe, hookCall, settingsCall } from "../../typescript/engine/runner.ts";
import { logTrace, summaryOf } from "../../typescript/engine/trace.ts";
import type { Context } from "../../typescript/sdk/contract/barbless-hooks-hooks.js";
import { host } from "../../typescript/sdk/host.ts";
import { AbortController, AbortSignal } from "./abort.ts";
import { bridge, native } from "./bridge.ts";
import { structuredClone } from "./clone.ts";
import { console } from "./console.ts";
import { crypto, random, useSeedOfRun } from "./crypto.ts";
import { TextDecoder, TextEncoder } from "./encoding.ts";
import { runToCompletion, timers, trackRejection } from "./event-loop.ts";
import { Headers, Request, Response, fetch } from "./fetch.ts";
import { parse } from "./json.ts";
import { builtIn, importScripts, load, resolve } from "./modules.ts";
import { URL, URLSearchParams } from "./url.ts";

/** Plain recursion reaches this before the sandbox's default limit of the stack, and so throws an error with a trace. */
const STACK_BYTES = 160 * 1024;

function complete<Result>(call: Call<Result>): Result {
  try {
    runToCompletion(importScripts);
    runToCompletion(call.run);
    return call.succeeded();
  } catch (error) {
    return call.failed(error);
  }
}

function abort(error: unknown): never {
  logTrace(error);
  bridge.log.reportPanic(summaryOf(error), "");
  return native.abort();
}

native.limitStack(STACK_BYTES);
Object.assign(Error, { stackTraceLimit: 64 });
Object.assign(JSON, { parse });
Object.assign(Math, { random });
Object.assign(host, bridge);
Object.assign(globalThis, timers, { self: globalThis, console, crypto, fetch, structuredClone });
// Libraries for browsers read it without a test. The HTML standard fixes the value of `appName`.
Object.assign(globalThis, { navigator: { appName: "Netscape", userAgent: "Barbless" } });
Object.assign(globalThis, { AbortController, AbortSignal, Headers, Request, Response, TextDecoder, TextEncoder, URL, URLSearchParams });
Object.assign(bridge, {
  builtIn,
  load,
  resolve,
  trackRejection,
  describe: () => complete({ run: async () => undefined, succeeded: describe, failed: abort }),
  bindingsFor: ([name, settings]: [string, string]) =>
    complete({ run: async () => undefined, succeeded: () => bindingsFor(name, settings), failed: abort }),
  check: (settings: string) => complete(settingsCall(settings)),
  run([name, context]: [string, Context]) {
    useSeedOfRun();
    const timeOrigin = Date.now();
    Object.assign(globalThis, { performance: { timeOrigin, now: () => Date.now() - timeOrigin } });
    return complete(hookCall(name, context, bridge.patches));
  },
});
