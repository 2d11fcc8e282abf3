/** Runs promise jobs and timers. A timer does not wait: the clock skips ahead to it, so that a run can be replayed. */

import { native } from "./bridge.ts";

type Callback = (...values: unknown[]) => void;

interface Timer {
  due: number;
  callback(): void;
  /** Only an interval has it. */
  period?: number;
}

const pending = new Map<number, Timer>();
const rejections = new Map<Promise<unknown>, unknown>();
let lastId = 0;
let waited = 0;

function schedule(callback: Callback, delay: unknown, values: unknown[], repeats: boolean): number {
  if (typeof callback !== "function") throw new TypeError("the callback of a timer must be a function");
  const milliseconds = Math.max(Number(delay) | 0, repeats ? 1 : 0);
  pending.set(++lastId, { due: waited + milliseconds, callback: () => callback(...values), period: repeats ? milliseconds : undefined });
  return lastId;
}

const clear = (id: number) => void pending.delete(id);

export const timers = {
  setTimeout: (callback: Callback, delay?: number, ...values: unknown[]) => schedule(callback, delay, values, false),
  setInterval: (callback: Callback, delay?: number, ...values: unknown[]) => schedule(callback, delay, values, true),
  clearTimeout: clear,
  clearInterval: clear,
};

export function trackRejection(promise: Promise<unknown>, reason: unknown, isHandled: boolean): void {
  if (isHandled) rejections.delete(promise);
  else rejections.set(promise, reason);
}

function fireNextTimer(): void {
  const [id, timer] = [...pending].reduce((first, it) => (it[1].due < first[1].due ? it : first));
  native.setWaited((waited = timer.due));
  if (timer.period === undefined) pending.delete(id);
  else timer.due += timer.period;
  timer.callback();
}

/** Returns when the task has finished and no timeout is left. Throws the first error that nothing catches. */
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
    if (state.isDone && [...pending.values()].every((it) => it.period !== undefined)) return;
    if (pending.size === 0) throw new Error("the hook awaits a promise that is never settled");
    fireNextTimer();
  }
}
