// Keeps a document up to date by polling, while the tab is visible.

import { useLayoutEffect, useState } from "preact/hooks";
import { ApiError, parse, request } from "./client";
import { reportOutcome } from "./connection";

const PAUSE_MIN_MS = 1500;
const PAUSE_MAX_MS = 30_000;
/** The pause is this many response times, so that an open tab keeps the server busy for a tenth of the time at most. */
const PAUSE_FACTOR = 10;

/** Has neither field while it loads, and both if a refresh failed. */
export interface Resource<T> {
  data?: T;
  error?: ApiError;
}

interface Options {
  /** Stop once the server has answered: the document is immutable, or expensive. */
  once?: boolean;
  /** Fetch again from scratch when this changes. */
  version?: string;
}

const refreshers = new Set<() => void>();

/** Fetches at once everything that is polled or has failed. */
export function refreshAll() {
  for (const refresh of refreshers) refresh();
}

function poll<T>(path: string, once: boolean, publish: (resource: Resource<T>) => void): () => void {
  const stopped = new AbortController();
  let last: { body: string; data: T } | undefined;
  let timer: number | undefined;
  let [failed, busy, again] = [false, false, false];

  async function fetchNow() {
    clearTimeout(timer);
    if (busy) return void (again = true);
    [busy, again] = [true, false];
    const begun = performance.now();
    let error: ApiError | undefined;
    try {
      const body = await request(path, { signal: stopped.signal });
      const changed = body !== last?.body;
      if (changed) last = { body, data: parse<T>(body) };
      if ((changed || failed) && !stopped.signal.aborted) publish({ data: last?.data });
    } catch (thrown) {
      error = ApiError.of(thrown);
    }
    if (stopped.signal.aborted) return;
    [busy, failed] = [false, error !== undefined];
    reportOutcome(error);
    if (error) {
      // What is gone or has become forbidden must not stay on the screen.
      if (error.isForbidden || error.status === 404) last = undefined;
      publish({ data: last?.data, error });
    }
    if (once && !error?.isDisconnected && error?.reason !== "BadToken") return;
    const pause = Math.min(Math.max(PAUSE_MIN_MS, PAUSE_FACTOR * (performance.now() - begun)), PAUSE_MAX_MS);
    timer = setTimeout(refresh, again ? 0 : pause);
  }

  function refresh() {
    if (!document.hidden && (!once || failed)) void fetchNow();
  }

  refreshers.add(refresh);
  document.addEventListener("visibilitychange", refresh);
  void fetchNow();
  return () => {
    stopped.abort();
    clearTimeout(timer);
    refreshers.delete(refresh);
    document.removeEventListener("visibilitychange", refresh);
  };
}

/** Fetches nothing while `path` is `null`. */
export function useResource<T>(path: string | null, { once = false, version = "" }: Options = {}): Resource<T> {
  const key = `${path} ${version}`;
  const [state, set] = useState<{ key: string; resource: Resource<T> }>();
  useLayoutEffect(() => (path === null ? undefined : poll<T>(path, once, (resource) => set({ key, resource }))), [key]);
  return state?.key === key ? state.resource : {};
}
