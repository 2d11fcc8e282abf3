// The selected object: its manifest, its difference from the release, its Events and its log.

import { useState } from "preact/hooks";
import type { List, ObjectEvent, ObjectManifest, PodContainer, TreeObject } from "../../api/documents";
import { useResource } from "../../api/resource";
import { type Subject, spelled } from "../../api/subject";
import { Diff, Lines, Yaml } from "../../components/code";
import { Kubectl } from "../../components/command";
import { Disclosure } from "../../components/disclosure";
import { Icon } from "../../components/icon";
import { None } from "../../components/layout";
import { Loaded } from "../../components/loaded";
import { State } from "../../components/state";
import { Relative } from "../../components/time";
import { count, qualified } from "../../format";

interface Props {
  subject: Subject;
  object: TreeObject;
}

function pathOf({ subject, object }: Props, part: string, more: Record<string, string> = {}): string {
  const { group, version, kind, namespace = "", name } = object;
  const query = { application: spelled(subject), part, group, version, kind, namespace, name, ...more };
  return `/api/ui/object?${new URLSearchParams(query)}`;
}

function Events(props: Props) {
  const events = useResource<List<ObjectEvent>>(pathOf(props, "events"));
  return (
    <Loaded resource={events} what="the Events">
      {({ items }) =>
        items.length ? (
          <ul class="rows" aria-label="Events">
            {items.map((it, index) => (
              <li key={index}>
                <State state={it.reason} tone={it.type === "Warning" ? "warn" : "idle"} quiet />
                <span class="grow message">{it.message}</span>
                <span class="muted">
                  {it.count > 1 && `${count(it.count, "time")} · `}
                  <Relative time={it.lastSeen} />
                </span>
              </li>
            ))}
          </ul>
        ) : (
          <None>No Events. The API server keeps them for about an hour.</None>
        )
      }
    </Loaded>
  );
}

function Log({ containers, ...props }: Props & { containers: PodContainer[] }) {
  const { name, namespace = "", container: failing } = props.object;
  const [chosen, choose] = useState(failing?.name);
  const [wantsPrevious, setPrevious] = useState<boolean>();
  const container = containers.find((it) => it.name === chosen) ?? containers[0];
  const previous = wantsPrevious ?? container?.isRestarting ?? false;
  const log = useResource<List<string>>(
    pathOf(props, "log", { container: container?.name ?? "", previous: `${previous}` }),
  );
  return (
    <>
      <div class="toolbar">
        <select
          aria-label="Container"
          value={container?.name}
          onChange={(event) => {
            choose(event.currentTarget.value);
            setPrevious(undefined);
          }}
        >
          {containers.map((it) => (
            <option key={it.name}>{it.name}</option>
          ))}
        </select>
        {(previous || Boolean(container?.restarts)) && (
          <label class="check">
            <input type="checkbox" checked={previous} onChange={() => setPrevious(!previous)} />
            Before the last restart
          </label>
        )}
      </div>
      <Loaded resource={log} what="the log">
        {({ items }) => (items.length ? <Lines lines={items} /> : <None>The log is empty.</None>)}
      </Loaded>
      <div class="card-footer">
        <Kubectl
          words={["logs", name, "-n", namespace, "-c", container?.name ?? "", ...(previous ? ["--previous"] : [])]}
        />
      </div>
    </>
  );
}

function Sections(props: Props) {
  const manifest = useResource<ObjectManifest>(pathOf(props, "manifest"));
  const isUnwell = props.object.health !== null && props.object.health.status !== "Healthy";
  return (
    <Loaded resource={manifest} what="the object">
      {({ live, revision, difference, containers, notes }) => (
        <div class="sections">
          {notes.map((note) => (
            <p key={note} class="note message">
              {note}
            </p>
          ))}
          {containers.length > 0 && (
            <Disclosure summary="Log" initiallyOpen>
              <Log {...props} containers={containers} />
            </Disclosure>
          )}
          <Disclosure summary="Events" initiallyOpen={isUnwell}>
            <Events {...props} />
          </Disclosure>
          {revision !== null && (
            <Disclosure
              initiallyOpen={difference !== null}
              summary={
                <>
                  <span class="grow">Difference from revision {revision}</span>
                  <span class="tag">{!live ? "missing" : difference ? "changed" : "none"}</span>
                </>
              }
            >
              {difference ? (
                <Diff before={difference.released} after={difference.live ?? undefined} />
              ) : (
                <None>Every field that the release sets has its value.</None>
              )}
            </Disclosure>
          )}
          <Disclosure summary="Manifest" initiallyOpen={!isUnwell && !difference && !containers.length}>
            {live ? <Yaml value={live} /> : <None>The object does not exist.</None>}
          </Disclosure>
        </div>
      )}
    </Loaded>
  );
}

/** The root of the tree is the Application or Module, which the other tabs describe. */
export function ObjectDetails({ subject, object, isRoot, onClose }: Props & { isRoot: boolean; onClose: () => void }) {
  const { group, kind, namespace, name, health, container } = object;
  const problem = container?.problem ?? health?.message;
  return (
    <section class="details" aria-label="Selected object">
      <div class="title-row">
        <h3>
          {kind} {qualified(namespace, name)}
        </h3>
        {health ? <State state={health.status} /> : <span class="muted">No health check</span>}
        {object.created && (
          <span class="muted">
            created <Relative time={object.created} />
          </span>
        )}
        <div class="actions">
          <button class="icon-button" aria-label="Close details" onClick={onClose}>
            <Icon name="close" />
          </button>
        </div>
      </div>
      {problem && <p class="message">{problem}</p>}
      {!isRoot && <Sections subject={subject} object={object} />}
      <Kubectl
        words={["describe", kind.toLowerCase() + (group && `.${group}`), name, ...(namespace ? ["-n", namespace] : [])]}
      />
    </section>
  );
}
