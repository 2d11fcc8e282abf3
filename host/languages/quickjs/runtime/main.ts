/** The entry point of the runtime, which runs at build time: installs the globals, and gives the Rust half its functions. */

import { type Call, bindingsFor, describe, describeControllers, hookCall, settingsCall } from "../../../typescript/engine/runner.ts";
import { logTrace, summaryOf } from "../../../typescript/engine/trace.ts";
import type { Context } from "../../../typescript/sdk/contract/barbless-hooks-hooks.js";
import { host } from "../../../typescript/sdk/host.ts";
import { scanner } from "../../../typescript/sdk/json.ts";
import { bridge, native } from "./bridge.ts";
import { random, useSeedOfRun } from "./crypto.ts";
import { completeErrors, trackPromise } from "./errors.ts";
import { allowRequests, runToCompletion, trackRejection } from "./event-loop.ts";
import * as globals from "./globals.ts";
import { parse } from "./json.ts";
import { replaceLocaleMethods } from "./locale.ts";
import { builtIn, importScripts, isAsync, load, loadAgain, resolve } from "./modules.ts";

/** Plain recursion reaches this before the sandbox's default limit of the stack, and so throws an error with a trace. */
const STACK_BYTES = 160 * 1024;

function complete<Result>(call: Call<Result>): Result {
  try {
    runToCompletion(importScripts);
    native.trackPromises(isAsync());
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
completeErrors();
replaceLocaleMethods();
scanner.hasLongNumber = native.hasLongNumber;
Object.assign(JSON, { parse });
Object.assign(Math, { random });
Object.assign(host, bridge);
Object.assign(globalThis, globals, { self: globalThis });
Object.assign(bridge, {
  builtIn,
  load,
  loadAgain,
  resolve,
  trackPromise,
  trackRejection,
  describe: () => complete({ run: async () => undefined, succeeded: describe, failed: abort }),
  describeControllers,
  bindingsFor: ([name, settings]: [string, string]) =>
    complete({ run: async () => undefined, succeeded: () => bindingsFor(name, settings), failed: abort }),
  check: (settings: string) => complete(settingsCall(settings)),
  run([name, context]: [string, Context]) {
    useSeedOfRun();
    allowRequests();
    globals.performance.timeOrigin = Date.now();
    return complete(hookCall(name, context, bridge.patches));
  },
});
