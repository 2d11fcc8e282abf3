/** `AbortController` and `AbortSignal`. A request blocks the hook, so only a timeout can interrupt one. */

import { timers } from "./event-loop.ts";

type Listener = (event: { type: string; target: AbortSignal }) => void;

/** The time at which each signal of `AbortSignal.timeout` aborts. */
export const deadlines = new WeakMap<AbortSignal, number>();
const listeners = new WeakMap<AbortSignal, Set<Listener>>();

function abort(signal: AbortSignal, reason: unknown = new DOMException("the operation was aborted", "AbortError")): AbortSignal {
  if (signal.aborted) return signal;
  Object.assign(signal, { aborted: true, reason });
  for (const listener of [signal.onabort, ...(listeners.get(signal) ?? [])]) listener?.({ type: "abort", target: signal });
  return signal;
}

export class AbortSignal {
  aborted = false;
  reason: unknown;
  onabort: Listener | null = null;

  static abort(reason?: unknown): AbortSignal {
    return abort(new AbortSignal(), reason);
  }

  static timeout(milliseconds: number): AbortSignal {
    const signal = new AbortSignal();
    deadlines.set(signal, Date.now() + milliseconds);
    timers.setTimeout(() => abort(signal, new DOMException("the operation timed out", "TimeoutError")), milliseconds);
    return signal;
  }

  static any(signals: AbortSignal[]): AbortSignal {
    const signal = new AbortSignal();
    for (const it of signals) {
      if (it.aborted) abort(signal, it.reason);
      it.addEventListener("abort", () => abort(signal, it.reason));
    }
    deadlines.set(signal, Math.min(...signals.map((it) => deadlines.get(it) ?? Infinity)));
    return signal;
  }

  throwIfAborted(): void {
    if (this.aborted) throw this.reason;
  }

  addEventListener(type: string, listener: Listener): void {
    if (type === "abort") listeners.set(this, (listeners.get(this) ?? new Set<Listener>()).add(listener));
  }

  removeEventListener(type: string, listener: Listener): void {
    if (type === "abort") listeners.get(this)?.delete(listener);
  }
}

export class AbortController {
  readonly signal = new AbortSignal();

  abort(reason?: unknown): void {
    abort(this.signal, reason);
  }
}
