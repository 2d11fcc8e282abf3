// The route and its filters are in the URL's fragment: `#/path?name=value`.

import { useLayoutEffect, useState } from "preact/hooks";

const CHANGED = "barbless:filters";

function current() {
  const [, path = "", query = ""] = /^#?\/?([^?]*)\??(.*)$/s.exec(location.hash) ?? [];
  return { path, query: new URLSearchParams(query) };
}

function decoded(segment: string): string {
  try {
    return decodeURIComponent(segment);
  } catch {
    return segment;
  }
}

function useLocation() {
  const [, set] = useState(location.hash);
  useLayoutEffect(() => {
    const update = () => set(location.hash);
    for (const event of ["hashchange", CHANGED]) addEventListener(event, update);
    return () => ["hashchange", CHANGED].forEach((event) => removeEventListener(event, update));
  }, []);
  return current();
}

export const usePath = () => useLocation().path.split("/").filter(Boolean).map(decoded);

/** Returns a reader of filters, which gives "" for one that is not set. */
export function useFilters(): (name: string) => string {
  const { query } = useLocation();
  return (name) => query.get(name) ?? "";
}

/** Changes filters without a new history entry. An empty value removes a filter, and any change resets the page. */
export function setFilters(changes: Record<string, string>) {
  const { path, query } = current();
  for (const [name, value] of Object.entries({ page: "", ...changes })) {
    if (value) query.set(name, value);
    else query.delete(name);
  }
  history.replaceState(null, "", `#/${path}${query.size ? `?${query}` : ""}`);
  dispatchEvent(new Event(CHANGED));
}
