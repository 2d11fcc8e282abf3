// What a plan changes in each object, and which attachment has edited it.

import type { ScopedReview } from "../api/documents";
import { DiffLines } from "./code";
import { Disclosure } from "./disclosure";
import { Truncated } from "./paging";

/** An item of `objects` in `barbless plan -o json`. */
interface ObjectPart {
  target: { kind: string; name: string };
  notes?: string[];
  difference?: { lines: string[]; linesCut?: number };
}

export function ObjectDiffs({ review }: { review: ScopedReview & { objects?: ObjectPart[] } }) {
  const objects = (review.objects ?? []).filter((it) => it.difference ?? it.notes);
  return (
    <Truncated items={objects}>
      {(shown) =>
        shown.map(({ target, notes, difference }, index) => (
          <Disclosure key={index} summary={`Changes of ${target.kind} ${target.name}`}>
            {notes && <p class="card-body message">{notes.join("\n")}</p>}
            {difference && <DiffLines lines={difference.lines} />}
            {difference?.linesCut && <p class="card-body muted">{difference.linesCut} more lines</p>}
          </Disclosure>
        ))
      }
    </Truncated>
  );
}
