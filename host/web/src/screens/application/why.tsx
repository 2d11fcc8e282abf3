// The answer of `barbless why`.

import { useState } from "preact/hooks";
import type { Diagnosis, Status } from "../../api/documents";
import type { Resource } from "../../api/resource";
import { type Subject, pageOf } from "../../api/subject";
import { Lines } from "../../components/code";
import { Command } from "../../components/command";
import { Icon } from "../../components/icon";
import { Warning } from "../../components/loaded";
import { Prose } from "../../components/prose";
import { toneOf } from "../../components/state";

function Chain({ subject, links }: { subject: Subject; links: Diagnosis["causes"][number] }) {
  return (
    <ol class="chain">
      {links.map((link, depth) => {
        const run = /^run (\d+)$/.exec(link.subject)?.[1];
        return (
          <li key={depth} style={{ "--depth": depth }}>
            {run ? <a href={pageOf(subject, "runs", run)}>{link.subject}</a> : <strong>{link.subject}</strong>}{" "}
            <span class="message">{link.message}</span>
          </li>
        );
      })}
    </ol>
  );
}

function Findings({ subject, diagnosis }: { subject: Subject; diagnosis: Diagnosis }) {
  const { causes, log, events, tip, next } = diagnosis;

  return (
    <div class="why-body">
      {(causes.length > 0 || tip) && (
        <div class="stack">
          {causes.length > 0 && (
            <div>
              <h3 class="label">Cause</h3>
              {causes.map((links, index) => (
                <Chain key={index} subject={subject} links={links} />
              ))}
            </div>
          )}
          {log.length > 0 && (
            <div>
              <h3 class="label">Last lines of the container</h3>
              <Lines lines={log} />
            </div>
          )}
          {events.length > 0 && (
            <div>
              <h3 class="label">Events</h3>
              {events.map((event, index) => (
                <p key={index} class="message muted">
                  {event}
                </p>
              ))}
            </div>
          )}
          {tip && (
            <div>
              <h3 class="label">Help</h3>
              <Prose text={tip} />
            </div>
          )}
        </div>
      )}
      {next.length > 0 && (
        <div>
          <h3 class="label">Next</h3>
          {next.map(({ command, purpose }) => (
            <div key={command} class="suggestion">
              <p class="muted">{purpose}</p>
              <Command line={command} />
            </div>
          ))}
        </div>
      )}
    </div>
  );
}

export function Why({ subject, status, why }: { subject: Subject; status: Status; why: Resource<Diagnosis> }) {
  // The diagnosis is slower and is polled less often. One for another state would contradict the header.
  const diagnosis = why.data?.state === status.state ? why.data : undefined;
  const isReady = status.state === "Ready" || status.state === "deployed";
  const hasCauses = Boolean(diagnosis?.causes.length);
  const needsAttention = hasCauses || (status.state === "deployed" && !status.ready);
  const hasFindings = hasCauses || (!isReady && Boolean(diagnosis?.tip || diagnosis?.next.length));
  const [open, setOpen] = useState(true);
  const tone = isReady && needsAttention ? "warn" : toneOf(status.state);
  const state = status.state.replace(/(?<=[a-z])(?=[A-Z])/g, " ").toLowerCase();
  const isClean = diagnosis?.notes.length === 0;
  const verdict = needsAttention ? ", but something needs attention" : isClean ? ". No problems found." : ".";
  const ready = `${status.state === "Ready" ? "Ready" : "Deployed"}${verdict}`;
  return (
    <section class={`card why ${tone}`} aria-label="Diagnosis">
      <div class="why-header">
        <Icon name={tone} />
        <div class="grow">
          <h2>{isReady ? ready : `Why it ${state === "failed" ? "has" : "is"} ${state}`}</h2>
          {status.message && <p class="message">{status.message}</p>}
          {diagnosis?.notes.map((note, index) => (
            <p key={index} class="message muted">
              {note}
            </p>
          ))}
        </div>
        {!diagnosis && !why.error && <span class="spinner" role="img" aria-label="Looking for causes" />}
        {hasFindings && (
          <button
            class="icon-button"
            aria-label="Causes and next steps"
            title={open ? "Collapse" : "Expand"}
            aria-expanded={open}
            onClick={() => setOpen(!open)}
          >
            <Icon name={open ? "down" : "right"} />
          </button>
        )}
      </div>
      <Warning error={why.error} title="Cannot look for causes" />
      {diagnosis && hasFindings && open && <Findings subject={subject} diagnosis={diagnosis} />}
    </section>
  );
}
