/** Runs promise jobs, timers and HTTP requests. The clock advances only by what the host reports, so a run can be replayed. */

import type { Request, Response } from "../../../typescript/sdk/contract/barbless-hooks-http.js";
import { RequestError } from "../../../typescript/sdk/index.ts";
import type { AbortSignal } from "./abort.ts";
import { bridge, native } from "./bridge.ts";
import { clock } from "./timers.ts";

const FOREVER_MS = 2 ** 31;
const rejections = new Map<Promise<unknown>, unknown>();
/** What ends each request that is on its way. */
const requests = new Map<number, () => void>();
let isRun = false;
/** What timers have skipped since the hook returned. It passes if one of them sends a request. */
let skippedMs = 0;

export function allowRequests(): void {
  isRun = true;
}

export function trackRejection(promise: Promise<unknown>, reason: unknown, isHandled: boolean): void {
  if (isHandled) rejections.delete(promise);
  else rejections.set(promise, reason);
}

export function exchange(request: Request, signal: AbortSignal): Promise<Response> {
  if (!isRun) throw new RequestError("failed", "requests can be made only while a hook runs");
  if (skippedMs > 0) bridge.eventLoop.wait(Math.min(skippedMs, FOREVER_MS));
  skippedMs = 0;
  return new Promise((resolve, reject) => {
    const number = bridge.eventLoop.start(request);
    const end = () => {
      requests.delete(number);
      signal.removeEventListener("abort", end);
      try {
        resolve(RequestError.around(() => bridge.eventLoop.finish(number)));
      } catch (error) {
        reject(signal.aborted ? signal.reason : error);
      }
    };
    requests.set(number, end);
    signal.addEventListener("abort", end);
  });
}

/** Waits for the next response or timer. A timeout that a hook has left behind does not delay the end of its run. */
function runNextEvent(hasReturned: boolean): void {
  const timers = [...clock.pending];
  const [id, timer] = timers.length > 0 ? timers.reduce((first, it) => (it[1].due < first[1].due ? it : first)) : [0];
  const timeoutMs = timer ? timer.due - clock.now : FOREVER_MS;
  const skips = timeoutMs === 0 || (hasReturned && requests.size === 0);
  const { elapsedMs, ended } = skips ? { elapsedMs: timeoutMs, ended: undefined } : bridge.eventLoop.wait(timeoutMs);
  if (skips) skippedMs += timeoutMs;
  native.setWaited((clock.now += elapsedMs));
  if (ended !== undefined) return requests.get(ended)?.();
  clock.pending.delete(id);
  if (timer?.repeats) clock.pending.set(id, Object.assign(timer, { due: clock.now + timer.delay }));
  timer?.callback();
}

/** Returns when the task has finished, and no request or timeout is left. Throws the first error that nothing catches. */
export function runToCompletion(task: () => Promise<void>): void {
  const state: { isDone?: true; failure?: { error: unknown } } = {};
  task().then(
    () => (state.isDone = true),
    (error: unknown) => (state.failure = { error }),
  );
  for (;;) {
    native.runJobs();
    if (state.failure) throw state.failure.error;
    for (const reason of rejections.values()) throw reason;
    if (requests.size === 0) {
      if (state.isDone && [...clock.pending.values()].every((it) => it.repeats || !it.isReferenced)) return;
      if (clock.pending.size === 0) throw new Error("the hook awaits a promise that is never settled");
    }
    runNextEvent(state.isDone ?? false);
  }
}
