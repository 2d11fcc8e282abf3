// The objects that differ between two revisions, each with its diff.

import type { ObjectChange } from "../../api/documents";
import { Diff } from "../../components/code";
import { Disclosure } from "../../components/disclosure";
import { None } from "../../components/layout";
import { Truncated } from "../../components/paging";

/** With more changes than this, only the first diff starts open. */
const OPEN_MAX = 10;

export function ObjectChanges({ changes }: { changes: ObjectChange[] }) {
  if (!changes.length) return <None>No object differs.</None>;
  return (
    <Truncated items={changes}>
      {(shown) =>
        shown.map(({ object, before, after, edits }, index) => (
          <Disclosure
            key={`${index} ${object}`}
            initiallyOpen={index === 0 || (changes.length <= OPEN_MAX && before != null && after != null)}
            summary={
              <>
                <code class="grow">{object}</code>
                <span class="tag">{before == null ? "added" : after == null ? "removed" : "changed"}</span>
              </>
            }
          >
            {edits?.map((it) => (
              <p key={it} class="none message">
                {it}
              </p>
            ))}
            <Diff before={before ?? undefined} after={after ?? undefined} />
          </Disclosure>
        ))
      }
    </Truncated>
  );
}
