/** Timers, as in Node.js. `event-loop.ts` fires them. */

import type { Untyped } from "../../../typescript/sdk/index.ts";

type Callback = (...values: Untyped[]) => unknown;

/** @internal */
export interface Timer {
  due: number;
  delay: number;
  repeats: boolean;
  /** Whether the run waits for it after the hook has returned. */
  isReferenced: boolean;
  isCleared?: boolean;
  callback(): void;
}

/** @internal */
export const clock = { now: 0, pending: new Map<number, Timer>() };
let lastId = 0;

export interface Timeout {
  ref(): Timeout;
  unref(): Timeout;
  hasRef(): boolean;
  refresh(): Timeout;
  [Symbol.toPrimitive](): number;
}

function schedule(callback: Callback, delay: number, values: unknown[], repeats: boolean): Timeout {
  if (typeof callback !== "function") throw new TypeError("the callback of a timer must be a function");
  const id = ++lastId;
  const timer: Timer = { due: 0, delay, repeats, isReferenced: true, callback: () => callback(...values) };
  const reference = (isReferenced: boolean) => () => {
    timer.isReferenced = isReferenced;
    return timeout;
  };
  const timeout: Timeout = {
    ref: reference(true),
    unref: reference(false),
    hasRef: () => timer.isReferenced,
    refresh() {
      timer.due = clock.now + delay;
      if (!timer.isCleared) clock.pending.set(id, timer);
      return timeout;
    },
    [Symbol.toPrimitive]: () => id,
  };
  return timeout.refresh();
}

const delayOf = (delay = 1) => (delay >= 1 && delay < 2 ** 31 ? Math.trunc(delay) : 1);

export function setTimeout(callback: Callback, delay?: number, ...values: unknown[]): Timeout {
  return schedule(callback, delayOf(delay), values, false);
}

export function setInterval(callback: Callback, delay?: number, ...values: unknown[]): Timeout {
  return schedule(callback, delayOf(delay), values, true);
}

export function setImmediate(callback: Callback, ...values: unknown[]): Timeout {
  return schedule(callback, 0, values, false);
}

export function clearTimeout(timeout?: Timeout | number): void {
  const timer = clock.pending.get(Number(timeout));
  if (timer) timer.isCleared = true;
  clock.pending.delete(Number(timeout));
}

export const clearInterval = clearTimeout;
export const clearImmediate = clearTimeout;
