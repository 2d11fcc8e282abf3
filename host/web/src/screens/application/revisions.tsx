// The revisions of the release, and what one of them changed.

import { useState } from "preact/hooks";
import type { List, Revision, RevisionChanges, Status } from "../../api/documents";
import { useResource } from "../../api/resource";
import { type Subject, apiPath, spelled } from "../../api/subject";
import { CliFooter } from "../../components/command";
import { Card, Empty } from "../../components/layout";
import { Loaded } from "../../components/loaded";
import { AttachmentChanges } from "../../components/losses";
import { State } from "../../components/state";
import { Relative } from "../../components/time";
import { count } from "../../format";
import { setFilters, useFilters } from "../../router";
import { ObjectChanges } from "./changes";
import { RollbackDialog } from "./rollback";

function Changes({ subject, revision, isLast }: { subject: Subject; revision: Revision; isLast: boolean }) {
  const [isAsking, setAsking] = useState(false);
  const path = apiPath(subject, `history?revision=${revision.revision}`);
  const resource = useResource<List<RevisionChanges>>(path, { once: true, version: revision.status });
  const { comparedWith, changes = [], attachmentChanges } = resource.data?.items[0] ?? {};
  return (
    <Card
      title={`Changes in revision ${revision.revision}`}
      count={changes.length}
      aside={
        <>
          {resource.data && (
            <span class="muted">{comparedWith ? `Compared with revision ${comparedWith}` : "No earlier revision"}</span>
          )}
          {!isLast && (
            <button class="button" onClick={() => setAsking(true)}>
              Roll back…
            </button>
          )}
        </>
      }
    >
      {revision.status === "failed" && <p class="none message">{revision.description}</p>}
      <AttachmentChanges lines={attachmentChanges} />
      <Loaded resource={resource} what="the changes">
        {() => <ObjectChanges changes={changes} />}
      </Loaded>
      <CliFooter words={["history", spelled(subject), "--revision", revision.revision]} />
      {isAsking && <RollbackDialog subject={subject} revision={revision.revision} onClose={() => setAsking(false)} />}
    </Card>
  );
}

export function Revisions({ subject, status }: { subject: Subject; status: Status }) {
  const history = useResource<List<Revision>>(apiPath(subject, "history"));
  const chosen = useFilters()("revision");
  const revisions = history.data?.items.toReversed() ?? [];
  const selected = revisions.find((it) => `${it.revision}` === chosen) ?? revisions[0];
  // The operator computes diffs, and rolls back.
  const hasChanges = selected !== undefined && !status.standaloneRelease;
  return (
    <div class={hasChanges ? "columns list-first" : undefined}>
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
                    {it.cause && ` · ${it.cause}`}
                    {it.requestedBy && ` by ${it.requestedBy}`}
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
      {hasChanges && (
        <Changes key={selected.revision} subject={subject} revision={selected} isLast={selected === revisions[0]} />
      )}
    </div>
  );
}
