// The revisions of the release, and what one of them changed.

import type { List, Revision, RevisionChanges } from "../../api/documents";
import { useResource } from "../../api/resource";
import { type Subject, apiPath, spelled } from "../../api/subject";
import { Diff } from "../../components/code";
import { CliFooter } from "../../components/command";
import { Disclosure } from "../../components/disclosure";
import { Card, Empty, None } from "../../components/layout";
import { Loaded } from "../../components/loaded";
import { Truncated } from "../../components/paging";
import { State } from "../../components/state";
import { Relative } from "../../components/time";
import { count } from "../../format";
import { setFilters, useFilters } from "../../router";

/** With more changes than this, only the first diff starts open. */
const OPEN_MAX = 10;

function Changes({ subject, revision }: { subject: Subject; revision: Revision }) {
  const path = apiPath(subject, `history?revision=${revision.revision}`);
  const resource = useResource<List<RevisionChanges>>(path, { once: true, version: revision.status });
  const { comparedWith, changes = [] } = resource.data?.items[0] ?? {};
  return (
    <Card
      title={`Changes in revision ${revision.revision}`}
      count={changes.length}
      aside={
        resource.data && (
          <span class="muted">{comparedWith ? `Compared with revision ${comparedWith}` : "No earlier revision"}</span>
        )
      }
    >
      {revision.status === "failed" && <p class="none message">{revision.description}</p>}
      <Loaded resource={resource} what="the changes">
        {() =>
          changes.length ? (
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
          ) : (
            <None>No object differs.</None>
          )
        }
      </Loaded>
      <CliFooter words={["history", spelled(subject), "--revision", revision.revision]} />
    </Card>
  );
}

export function Revisions({ subject }: { subject: Subject }) {
  const history = useResource<List<Revision>>(apiPath(subject, "history"));
  const chosen = useFilters()("revision");
  const revisions = history.data?.items.toReversed() ?? [];
  const selected = revisions.find((it) => `${it.revision}` === chosen) ?? revisions[0];
  return (
    <div class={selected ? "columns list-first" : undefined}>
      <Card title="Revisions" count={revisions.length}>
        <Loaded resource={history} what="the revisions">
          {() =>
            selected ? (
              revisions.map((it) => (
                <button
                  key={it.revision}
                  class="revision"
                  aria-pressed={it === selected}
                  onClick={() => setFilters({ revision: `${it.revision}` })}
                >
                  <strong>Revision {it.revision}</strong>
                  <State state={it.status} quiet />
                  <span class="muted">
                    {it.version} · {count(it.objects, "object")} · <Relative time={it.updated} />
                    {it.rollbackOf !== null && ` · rollback to ${it.rollbackOf}`}
                  </span>
                </button>
              ))
            ) : (
              <Empty title="No revisions yet">
                <p>The first one is recorded when the templates are applied.</p>
              </Empty>
            )
          }
        </Loaded>
      </Card>
      {selected && <Changes key={selected.revision} subject={subject} revision={selected} />}
    </div>
  );
}
