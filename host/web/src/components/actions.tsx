// The dialogs for `barbless retry` and `barbless skip`.

import { useState } from "preact/hooks";
import type { Dump, List } from "../api/documents";
import { useResource } from "../api/resource";
import { type Subject, apiPath, spelled } from "../api/subject";
import { Confirm } from "./confirm";
import { Loaded } from "./loaded";

interface Props {
  subject: Subject;
  onClose: () => void;
}

export function RetryDialog({ subject, onClose }: Props) {
  const name = spelled(subject);
  return (
    <Confirm
      title={`Retry ${name}`}
      subject={subject}
      action={{ action: "retry" }}
      words={["retry", name]}
      button="Retry now"
      done={`Requested a retry of ${name}`}
      onClose={onClose}
    >
      <p>Every task that is in backoff starts now. If there is none, it is reconciled again.</p>
    </Confirm>
  );
}

/** Offers only `hook` if it is given, and otherwise all hooks of the package. */
export function SkipDialog({ subject, hook, onClose }: Props & { hook?: string }) {
  const name = spelled(subject);
  const dump = useResource<List<Dump>>(hook ? null : apiPath(subject, "dump"), { once: true });
  const [hooks, setHooks] = useState(hook ? [hook] : []);
  const [deleteHooks, setDeleteHooks] = useState(false);
  const toggle = (it: string) => setHooks(hooks.includes(it) ? hooks.filter((other) => other !== it) : [...hooks, it]);
  const choices = (names: string[]) =>
    names.map((it) => (
      <label key={it} class="check">
        <input type="checkbox" checked={hooks.includes(it)} onChange={() => toggle(it)} />
        <code>{it}</code>
      </label>
    ));
  return (
    <Confirm
      title={`Skip hooks of ${name}`}
      subject={subject}
      action={hooks.length || deleteHooks ? { action: "skip", hooks, deleteHooks, undo: false } : undefined}
      words={["skip", name, ...hooks, ...(deleteHooks ? ["--delete-hooks"] : [])]}
      button="Skip"
      danger
      done={`Skipping hooks of ${name}`}
      onClose={onClose}
    >
      <p>A skipped hook does not run until you undo this. Values and objects that it would have set may be missing.</p>
      <fieldset>
        <legend class="label">Hooks</legend>
        {hook ? (
          choices([hook])
        ) : (
          <Loaded resource={dump} what="the hooks">
            {({ items }) => choices(items[0]?.package?.hooks.map((it) => it.name) ?? [])}
          </Loaded>
        )}
        <label class="check">
          <input type="checkbox" checked={deleteHooks} onChange={() => setDeleteHooks(!deleteHooks)} />
          All delete hooks, including those of the chart
        </label>
      </fieldset>
    </Confirm>
  );
}

export function UnskipDialog({ subject, onClose }: Props) {
  const name = spelled(subject);
  return (
    <Confirm
      title={`Stop skipping hooks of ${name}`}
      subject={subject}
      action={{ action: "skip", hooks: [], deleteHooks: false, undo: true }}
      words={["skip", name, "--undo"]}
      button="Stop skipping"
      done={`No longer skipping hooks of ${name}`}
      onClose={onClose}
    >
      <p>All skipped hooks run again when they are next triggered.</p>
    </Confirm>
  );
}
