/** `AbortController` and `AbortSignal`. */

import { setTimeout } from "./timers.ts";

type Listener = (event: { type: string; target: AbortSignal }) => void;

const listeners = new WeakMap<AbortSignal, Set<Listener>>();

function abort(signal: AbortSignal, reason: unknown = new DOMException("This operation was aborted", "AbortError")): AbortSignal {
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
    setTimeout(() => abort(signal, new DOMException("The operation was aborted due to timeout", "TimeoutError")), milliseconds).unref();
    return signal;
  }

  static any(signals: AbortSignal[]): AbortSignal {
    const signal = new AbortSignal();
    for (const it of signals) {
      if (it.aborted) abort(signal, it.reason);
      it.addEventListener("abort", () => abort(signal, it.reason));
    }
    return signal;
  }

  throwIfAborted(): void {
    if (this.aborted) throw this.reason;
  }

  addEventListener(type: string, listener: Listener, options?: { once?: boolean; signal?: AbortSignal }): void {
    if (options?.signal?.aborted) return;
    options?.signal?.addEventListener("abort", () => this.removeEventListener(type, listener));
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
