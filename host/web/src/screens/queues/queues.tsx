import { useState } from "preact/hooks";
import type { List, Queue, Task } from "../../api/documents";
import type { Resource } from "../../api/resource";
import { type Subject, ownerOfQueue, pageOf } from "../../api/subject";
import { RetryDialog, SkipDialog } from "../../components/actions";
import { CliFooter } from "../../components/command";
import { Toggle } from "../../components/filters";
import { Icon } from "../../components/icon";
import { Card, Empty } from "../../components/layout";
import { Loaded } from "../../components/loaded";
import { Truncated } from "../../components/paging";
import { Prose } from "../../components/prose";
import { State } from "../../components/state";
import { age, count, matches } from "../../format";
import { useFilters } from "../../router";

const APPROVAL_REASONS = ["AwaitingApproval", "ApprovalRequired"];

/** A retry, or with `hook` a skip. */
interface Intent {
  subject: Subject;
  hook?: string;
}

const urgency = (queue: Queue) => (queue.tasks.some((task) => task.failures) ? 0 : queue.length ? 1 : 2);

/** Whose task it is, in a queue that all modules share. */
function moduleOf({ name, detail }: Task): Subject | undefined {
  if (name.startsWith("GlobalHook")) return { namespace: null, name: "global" };
  return /^Module(Run|Delete|Ensure)/.test(name) ? { namespace: null, name: detail } : undefined;
}

function TaskRow({ task, owner, onAct }: { task: Task; owner?: Subject; onAct: (intent: Intent) => void }) {
  const { hook, error } = task;
  const facts = [
    task.detail,
    task.failures && count(task.failures, "failure"),
    task.retryInSeconds !== null && `next try in ${age(task.retryInSeconds)}`,
  ];
  return (
    <li class="task">
      <span class="task-state">
        <State state={task.state} />
      </span>
      <div class="grow">
        <span class="inline">
          <strong>{task.name}</strong>
          {hook && <code>{hook}</code>}
          <span class="muted">{facts.filter(Boolean).join(" · ")}</span>
        </span>
        {error && (
          <p class="message">
            <span class="problem">{error.reason}:</span> {error.message}
          </p>
        )}
        {error?.hint && <Prose muted text={error.hint} />}
      </div>
      {owner && task.failures > 0 && (
        <div class="actions">
          {error && APPROVAL_REASONS.includes(error.reason) && (
            <a class="button small" href={pageOf(owner, "review")}>
              Review
            </a>
          )}
          <button class="button small" onClick={() => onAct({ subject: owner })}>
            <Icon name="retry" />
            Retry…
          </button>
          {hook && (
            <button class="button small" onClick={() => onAct({ subject: owner, hook })}>
              <Icon name="skip" />
              Skip…
            </button>
          )}
        </div>
      )}
    </li>
  );
}

function QueueGroup({ queue, onAct }: { queue: Queue; onAct: (intent: Intent) => void }) {
  const owner = ownerOfQueue(queue.name);
  return (
    <div role="group" aria-label={`Queue ${queue.name}`}>
      <p class="subheader">
        <span class="grow">
          {owner ? (
            <a class="name" href={pageOf(owner)}>
              {queue.name}
            </a>
          ) : (
            <strong>{queue.name}</strong>
          )}
        </span>
        <span class="muted">{queue.length ? count(queue.length, "task") : "idle"}</span>
      </p>
      {queue.tasks.length > 0 && (
        <Truncated items={queue.tasks} step={5}>
          {(tasks) => (
            <ul class="rows">
              {tasks.map((task, index) => (
                <TaskRow key={index} task={task} owner={owner ?? moduleOf(task)} onAct={onAct} />
              ))}
            </ul>
          )}
        </Truncated>
      )}
    </div>
  );
}

export function Queues({ resource, scope }: { resource: Resource<List<Queue>>; scope: string[] }) {
  const filter = useFilters();
  // The dialogs are here and not in the rows, because a row can disappear while its dialog is open.
  const [intent, setIntent] = useState<Intent>();
  const close = () => setIntent(undefined);
  const search = filter("q");
  const queues = (resource.data?.items ?? [])
    .filter(
      (queue) => (queue.length || filter("idle")) && matches(search, queue.name, ...queue.tasks.map((it) => it.hook)),
    )
    .sort((a, b) => urgency(a) - urgency(b));
  return (
    <Card title="Queues" count={queues.length} aside={<Toggle name="idle" label="Show idle queues" />}>
      <Loaded resource={resource} what="the queues">
        {() =>
          queues.length ? (
            <Truncated items={queues} step={25}>
              {(shown) => shown.map((queue) => <QueueGroup key={queue.name} queue={queue} onAct={setIntent} />)}
            </Truncated>
          ) : (
            <Empty
              icon={search ? "search" : "good"}
              title={search ? "No queue matches the search" : "All queues are idle"}
            >
              <p>Tasks appear here while they wait, run or back off after a failure.</p>
            </Empty>
          )
        }
      </Loaded>
      <CliFooter words={["debug", "queue", "dump", ...scope]} />
      {intent &&
        (intent.hook ? (
          <SkipDialog {...intent} onClose={close} />
        ) : (
          <RetryDialog subject={intent.subject} onClose={close} />
        ))}
    </Card>
  );
}
