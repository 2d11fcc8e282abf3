// The resource tree, with the details of the selected object.

import { useMemo, useState } from "preact/hooks";
import type { Tree, TreeObject } from "../../api/documents";
import type { Resource } from "../../api/resource";
import { type Subject, spelled } from "../../api/subject";
import { CliFooter } from "../../components/command";
import { Search } from "../../components/filters";
import { Icon } from "../../components/icon";
import { Card, Empty } from "../../components/layout";
import { Loaded } from "../../components/loaded";
import { shownState } from "../../components/state";
import { useFilters } from "../../router";
import { ObjectDetails } from "./object";
import { TreeGraph } from "./tree";
import { type Branch, branchOf } from "./tree-layout";

/** There can be a note for each object that the user may not read. */
const NOTES_MAX = 5;
/** Below a tree of more objects, the details would be out of view, so they stick to the bottom of the window. */
const FITTING_MAX = 6;

function rootOf({ application, objects }: Tree): TreeObject {
  const { namespace, name, created, message } = application;
  const kind = namespace === null ? "Module" : "Application";
  const health = { status: shownState(application, application.health), message: message ?? "" };
  const identity = { group: "deckhouse.io", version: "v1alpha1", uid: "" };
  return { ...identity, kind, namespace: namespace ?? "", name, created, health, children: objects };
}

function find(branch: Branch, id: string): Branch | undefined {
  if (branch.id === id) return branch;
  const next = branch.children.find((child) => `${id}/`.startsWith(`${child.id}/`));
  return next && find(next, id);
}

export function Resources({ subject, tree }: { subject: Subject; tree: Resource<Tree> }) {
  const search = useFilters()("q");
  const [selected, setSelected] = useState<string>();
  const root = useMemo(() => tree.data && branchOf(rootOf(tree.data), search), [tree.data, search]);
  const details = root && selected ? find(root, selected) : undefined;
  return (
    <Card title="Resources" count={root && root.size - 1} aside={<Search label="Kind, name or health" />}>
      <Loaded resource={tree} what="the resources">
        {({ notes }) => (
          <>
            {notes.slice(0, NOTES_MAX).map((note, index) => (
              <p key={index} class="note">
                <Icon name="info" />
                <span class="message">{note}</span>
              </p>
            ))}
            {notes.length > NOTES_MAX && (
              <p class="note">The command below prints {notes.length - NOTES_MAX} more notes.</p>
            )}
            {root?.children.length ? (
              <div class={root.size > FITTING_MAX ? "tall" : undefined}>
                <TreeGraph root={root} selected={selected} onSelect={setSelected} />
                {details && (
                  <ObjectDetails
                    key={details.id}
                    subject={subject}
                    object={details.object}
                    isRoot={details === root}
                    onClose={() => setSelected(undefined)}
                  />
                )}
              </div>
            ) : (
              <Empty title={search ? "No object matches the search" : "No objects"}>
                {!search && <p>The objects of the release appear here once its templates are applied.</p>}
              </Empty>
            )}
          </>
        )}
      </Loaded>
      <CliFooter words={["tree", spelled(subject)]} />
    </Card>
  );
}
