// One request for permissions or for a deletion.

import type { ComponentChildren } from "preact";
import { useState } from "preact/hooks";
import type { DeletionReview, PermissionReview, ReviewedAttachment, Status } from "../api/documents";
import { useResource } from "../api/resource";
import { type Subject, apiPath, pageOf, spelled } from "../api/subject";
import { DiffLines, Lines, Yaml } from "../components/code";
import { Cli } from "../components/command";
import { Confirm } from "../components/confirm";
import { Disclosure } from "../components/disclosure";
import { Card, Empty, Facts, None, Notice, PageHeader } from "../components/layout";
import { Loaded } from "../components/loaded";
import { Losses } from "../components/losses";
import { ObjectDiffs } from "../components/object-diffs";
import { Truncated } from "../components/paging";
import { State } from "../components/state";
import { count } from "../format";

interface DecisionProps {
  subject: Subject;
  id: string;
  /** What the confirmation of the plan covers. */
  scope?: unknown;
  objectChanges?: unknown;
  consequence: string;
  danger?: boolean;
  children: ComponentChildren;
}

function Decision({ subject, id, scope, objectChanges, consequence, danger, children }: DecisionProps) {
  const [open, setOpen] = useState(false);
  const name = spelled(subject);
  const words = ["approve", name, "--id", id];
  return (
    <Card title="Decision">
      <div class="card-body stack">
        {children}
        <button class={`button ${danger ? "danger" : "primary"}`} onClick={() => setOpen(true)}>
          Approve…
        </button>
        <Cli words={words} />
      </div>
      {open && (
        <Confirm
          title={`Approve the request of ${name}`}
          subject={subject}
          action={{ action: "approve", id, scope, objectChanges }}
          words={words}
          button={danger ? "Approve and delete" : "Approve"}
          danger={danger}
          done={`Approved the request of ${name}`}
          onClose={() => setOpen(false)}
        >
          <p class="message">{consequence}</p>
        </Confirm>
      )}
    </Card>
  );
}

function Plan({ plan }: { plan: PermissionReview["plan"] }) {
  const steps = [
    ...(plan.operations ?? []).map(({ hook, operation }) => [`hook ${hook}`, operation]),
    ...(plan.objects ?? []).map(({ change, object }) => [change, object]),
  ];
  const problem = plan.unavailable ?? plan.problem;
  return (
    <Card title="Plan" count={steps.length} aside={plan.from && <span class="muted">From revision {plan.from}</span>}>
      {problem && (
        <Notice tone="warn" title={plan.unavailable ? "The plan is not available" : "The plan is incomplete"}>
          <p class="message">{problem}</p>
          {plan.hint && <p class="message">{plan.hint}</p>}
        </Notice>
      )}
      {plan.review && <Losses review={plan.review} />}
      {!problem && !steps.length && <None>No object would change.</None>}
      <Truncated items={steps}>
        {(shown) => (
          <ul class="rows">
            {shown.map(([change, object], index) => (
              <li key={index}>
                <span class="tag">{change}</span>
                <code class="grow">{object}</code>
              </li>
            ))}
          </ul>
        )}
      </Truncated>
      {plan.review && <ObjectDiffs review={plan.review} />}
    </Card>
  );
}

/** JavaScript ends a line, and with it a comment, at each of these. */
const LINE_END = /\r\n|[\n\r\u2028\u2029]/;

/** Characters that are invisible or reorder text are written as escapes. */
function visible(line: string): string {
  return line.replace(/(?!\t)[\p{Cc}\p{Cf}]/gu, (it) => `\\u{${it.codePointAt(0)?.toString(16) ?? ""}}`);
}

function Attachments({ attachments }: { attachments: ReviewedAttachment[] }) {
  return (
    <Card
      title="Attachments"
      count={attachments.length}
      aside={<span class="muted">They can change every object of the release</span>}
    >
      {attachments.map(({ summary, text, change, difference }, index) => (
        <div key={index}>
          <p class="card-body message">
            {change && <span class="tag">{change}</span>} {visible(summary)}
          </p>
          {difference.length > 0 && <DiffLines lines={difference.map(visible)} />}
          <Lines lines={text.trimEnd().split(LINE_END).map(visible)} />
        </div>
      ))}
    </Card>
  );
}

function Permissions({ subject, status, review }: { subject: Subject; status: Status; review: PermissionReview }) {
  const { changes, spec } = review;
  const attachments = review.plan.attachments ?? [];
  const withAttachments = attachments.length ? ` and ${count(attachments.length, "attachment")}` : "";
  const removed = review.plan.removedAttachments ?? [];
  const withoutRemoved = removed.length ? ` It removes ${removed.join(", ")}.` : "";
  const lines = [...changes.added.map((it) => `+ ${it}`), ...changes.removed.map((it) => `- ${it}`)];
  return (
    <div class="columns">
      <div class="stack">
        {changes.added.some((it) => it.endsWith("can escalate privileges")) && (
          <Notice tone="bad" title="This request could escalate privileges">
            <p>It could get any permission that the operator has, unless its grant names a ServiceAccount.</p>
          </Notice>
        )}
        {attachments.length > 0 && <Attachments attachments={attachments} />}
        {removed.length > 0 && (
          <Card title="Removed attachments">
            <DiffLines lines={removed.map((it) => `- ${it}`)} />
          </Card>
        )}
        <Card
          title="Permissions"
          aside={
            <span class="muted">
              {changes.isFirst ? "First approval in this namespace" : "Compared with those approved"}
            </span>
          }
        >
          {lines.length ? <DiffLines lines={lines.map(visible)} /> : <None>No new permissions are requested.</None>}
          <Disclosure summary="The ApplicationApproval that approving creates">
            <Yaml value={{ spec }} />
          </Disclosure>
        </Card>

        <Plan plan={review.plan} />
      </div>
      <Decision
        subject={subject}
        id={review.id}
        scope={review.plan.review?.scope}
        objectChanges={review.plan.review?.objectChanges}
        consequence={`${spec.packageName} ${review.version} will be installed with ${count(changes.added.length, "new permission")}${withAttachments}.${withoutRemoved} The approval also covers later versions that request no more.`}
      >
        <Facts
          rows
          facts={[
            ["Package", spec.packageName],
            ["Repository", spec.packageRepositoryName],
            ["Installed", status.currentVersion ?? "not yet"],
            ["Requested", review.version],
          ]}
        />
        <p class="muted">
          {status.currentVersion
            ? "To decline, undo the change of the Application. Until then, no changes are applied."
            : "To decline, delete the Application."}
        </p>
      </Decision>
    </div>
  );
}

function Deletion({ subject, review }: { subject: Subject; review: DeletionReview }) {
  return (
    <div class="columns">
      <Card title="Deletion">
        <Notice tone="bad" title="Approving deletes data">
          <p>It cannot be undone. Nothing has been deleted so far.</p>
        </Notice>
        <p class="card-body message">{review.request}</p>
      </Card>
      <Decision subject={subject} id={review.id} danger consequence={`This cannot be undone: ${review.request}`}>
        <p class="muted">
          To decline, undo the change. To proceed and keep an object, annotate it with{" "}
          <code>helm.sh/resource-policy=keep</code> and retry.
        </p>
      </Decision>
    </div>
  );
}

function NothingPending({ subject }: { subject: Subject }) {
  return (
    <div class="card">
      <Empty icon="good" title="Nothing is waiting for approval">
        <a href={pageOf(subject)}>Go to {spelled(subject)}</a>
      </Empty>
    </div>
  );
}

function Request({ subject, status }: { subject: Subject; status: Status }) {
  // The server runs a plan for each request, so it is fetched again only when what is to be approved may have changed.
  const deletion = status.conditions?.find((it) => it.reason === "ApprovalRequired")?.message;
  const version = JSON.stringify([status.generation, status.observedGeneration, status.pendingApproval, deletion]);
  const path = `/api/ui/review?${new URLSearchParams({ application: spelled(subject) })}`;
  const review = useResource<PermissionReview | DeletionReview>(path, { once: true, version });
  if (review.error?.reason === "NothingToApprove") return <NothingPending subject={subject} />;
  // The key closes an open dialog if the request changes under it.
  return (
    <Loaded resource={review} what="the request">
      {(it) =>
        "changes" in it ? (
          <Permissions key={it.id} subject={subject} status={status} review={it} />
        ) : (
          <Deletion key={it.id} subject={subject} review={it} />
        )
      }
    </Loaded>
  );
}

export function ReviewScreen({ subject }: { subject: Subject }) {
  const status = useResource<Status>(apiPath(subject, "status"));
  return (
    <>
      <PageHeader
        title={`Review ${subject.name}`}
        trail={[
          ["Reviews", "#/reviews"],
          [spelled(subject), pageOf(subject)],
        ]}
        badges={status.data && <State state={status.data.state} />}
      />
      <Loaded resource={status} what={spelled(subject)}>
        {(it) => (it.pending ? <Request subject={subject} status={it} /> : <NothingPending subject={subject} />)}
      </Loaded>
    </>
  );
}
