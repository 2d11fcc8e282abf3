// Two ways to bound how much of a long list is rendered.

import type { ComponentChildren } from "preact";
import { useState } from "preact/hooks";
import { number } from "../format";
import { setFilters, useFilters } from "../router";

const PAGE_SIZE = 50;

interface Props<T> {
  items: T[];
  children: (shown: T[]) => ComponentChildren;
}

/** For the main list of a screen. The page number is in the URL. */
export function Paged<T>({ items, children }: Props<T>) {
  const pages = Math.max(1, Math.ceil(items.length / PAGE_SIZE));
  const page = Math.min(Math.max(parseInt(useFilters()("page")) || 1, 1), pages);
  const [start, end] = [(page - 1) * PAGE_SIZE, Math.min(page * PAGE_SIZE, items.length)];
  // aria-disabled, because a disabled button would lose the keyboard focus on the last page.
  const button = (label: string, to: number) => (
    <button
      class="button small"
      aria-disabled={to < 1 || to > pages}
      onClick={() => to >= 1 && to <= pages && setFilters({ page: `${to}` })}
    >
      {label}
    </button>
  );
  return (
    <>
      {children(items.slice(start, end))}
      {pages > 1 && (
        <nav class="pager" aria-label="Pages">
          <span role="status">
            {number(start + 1)}–{number(end)} of {number(items.length)}
          </span>
          {button("Previous", page - 1)}
          {button("Next", page + 1)}
        </nav>
      )}
    </>
  );
}

/** For other lists: shows the first `step` items, and more on request. */
export function Truncated<T>({ items, step = PAGE_SIZE, children }: Props<T> & { step?: number }) {
  const [limit, setLimit] = useState(step);
  return (
    <>
      {children(items.slice(0, limit))}
      {items.length > limit && (
        <div class="pager">
          <span>
            {number(limit)} of {number(items.length)}
          </span>
          <button class="button small" onClick={() => setLimit(limit + 2 * step)}>
            Show more
          </button>
        </div>
      )}
    </>
  );
}
