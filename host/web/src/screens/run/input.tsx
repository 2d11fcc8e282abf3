// What a run was given, and what it asked for while it ran.

import type { Run, Trigger } from "../../api/documents";
import { Yaml } from "../../components/code";
import { Disclosure } from "../../components/disclosure";
import { Card, None } from "../../components/layout";
import { Truncated } from "../../components/paging";
import { State } from "../../components/state";
import { bytes, count, qualified } from "../../format";

function describe({ lifecycle, schedule, synchronization, events, review, action }: Trigger): string {
  if (action) return `${action.user} requested the action ${action.name}`;
  if (lifecycle) return `The lifecycle reached ${lifecycle}`;
  if (schedule !== undefined) return `The schedule ${schedule} was due`;
  if (synchronization) return `First synchronization of ${synchronization.join(", ")}`;
  if (events) return `${count(events.length, "watched object")} changed`;
  return review ? `The API server called the ${review.kind} webhook ${review.binding}` : "Unknown";
}

export function TriggerCard({ trigger }: { trigger: Trigger }) {
  return (
    <Card title="Trigger" aside={<span>{describe(trigger)}</span>}>
      {trigger.events && (
        <Truncated items={trigger.events} step={10}>
          {(events) => (
            <ul class="rows">
              {events.map(({ event, namespace, name, binding }, index) => (
                <li key={index}>
                  <span class="tag">{event}</span>
                  <code class="grow">{qualified(namespace, name)}</code>
                  <span class="muted">binding {binding}</span>
                </li>
              ))}
            </ul>
          )}
        </Truncated>
      )}
      {trigger.action && (
        <Disclosure summary="Parameters">
          <Yaml value={trigger.action.parameters} />
        </Disclosure>
      )}
      {trigger.review && (
        <Disclosure summary="Request">
          <Yaml value={trigger.review.request} />
        </Disclosure>
      )}
    </Card>
  );
}

function SnapshotObjects({ total, objects }: { total: number; objects?: NonNullable<Run["snapshotObjects"]>[string] }) {
  if (!total) return <None>No object matched the binding.</None>;
  if (!objects) return <None>The objects were not kept. The operator keeps them only with a data directory.</None>;
  return (
    <>
      <Yaml value={Object.fromEntries(objects.map((it) => [qualified(it.namespace, it.name), it.projection]))} />
      {objects.length < total && <None>These are the first {objects.length}. The test case has all of them.</None>}
    </>
  );
}

export function Snapshots({ run }: { run: Run }) {
  const snapshots = Object.entries(run.snapshots);
  return (
    <Card title="Snapshots" count={snapshots.length} aside={!snapshots.length && <span class="muted">None</span>}>
      {snapshots.map(([binding, snapshot]) => (
        <Disclosure
          key={binding}
          summary={
            <>
              <code class="grow">{binding.replace(/^barbless:(.*)/, "($1)")}</code>
              <span class="muted">
                {count(snapshot.objects ?? 0, "object")} · {bytes(snapshot.bytes ?? 0)}
              </span>
            </>
          }
        >
          <SnapshotObjects total={snapshot.objects ?? 0} objects={run.snapshotObjects?.[binding]} />
        </Disclosure>
      ))}
    </Card>
  );
}

export function Requests({ requests }: { requests: Run["requests"] }) {
  return (
    <Card
      title="Reads and HTTP calls"
      count={requests?.length}
      aside={requests?.length === 0 && <span class="muted">None</span>}
    >
      {requests ? (
        <Truncated items={requests} step={20}>
          {(shown) =>
            shown.length > 0 && (
              <ul class="rows">
                {shown.map(({ type, summary, outcome, denied, failed }, index) => (
                  <li key={index}>
                    <span class="tag">{type === "http" ? "HTTP" : "read"}</span>
                    <code class="grow">{summary}</code>
                    <State
                      quiet
                      tone={denied || failed ? "bad" : "good"}
                      state={denied ? "Denied" : failed ? "Failed" : "Done"}
                    />
                    <p class="muted message full">{outcome}</p>
                  </li>
                ))}
              </ul>
            )
          }
        </Truncated>
      ) : (
        <None>Unknown, because the run's input was not kept.</None>
      )}
    </Card>
  );
}
