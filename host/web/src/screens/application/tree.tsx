// Draws a resource tree. The keys follow https://www.w3.org/WAI/ARIA/apg/patterns/treeview/.

import { useLayoutEffect, useMemo, useRef, useState } from "preact/hooks";
import { Icon } from "../../components/icon";
import { toneOf } from "../../components/state";
import { number } from "../../format";
import { type Branch, CHILDREN_STEP, NODE_HEIGHT, NODE_WIDTH, type Placed, type View, layOut } from "./tree-layout";

function NodeContent({ node, onToggle }: { node: Placed; onToggle: () => void }) {
  if (node.hidden) return <span class="grow">Show more ({number(node.hidden)} hidden)</span>;
  const { kind, name, health } = node.branch.object;
  return (
    <>
      <Icon name={health ? toneOf(health.status) : "box"} />
      <span class="node-text" title={name}>
        <span class="muted">
          {kind}
          {health && ` · ${health.status}`}
        </span>{" "}
        <strong>
          <bdi>{name}</bdi>
        </strong>
      </span>
      {node.expanded !== undefined && (
        <span
          class="node-toggle"
          title={node.expanded ? "Collapse" : "Expand"}
          aria-hidden="true"
          onClick={(event) => {
            event.stopPropagation();
            onToggle();
          }}
        >
          {node.expanded ? "−" : `+${number(node.branch.size - 1)}`}
        </span>
      )}
    </>
  );
}

export function TreeGraph({
  root,
  selected,
  onSelect,
}: {
  root: Branch;
  selected?: string;
  onSelect: (id: string) => void;
}) {
  const [view, setView] = useState<View>({ expanded: {}, limits: {} });
  const [focused, setFocused] = useState(root.id);
  const list = useRef<HTMLDivElement>(null);
  const nodes = useMemo(() => layOut(root, view), [root, view]);
  const tabStop = nodes.some((node) => node.id === focused) ? focused : root.id;

  // The details panel may have opened over the node.
  useLayoutEffect(() => {
    list.current?.querySelector("[aria-selected=true]")?.scrollIntoView({ block: "nearest" });
  }, [selected]);

  const focus = (index: number) => (list.current?.children[index] as HTMLElement | undefined)?.focus();
  const toggle = (node: Placed) => setView({ ...view, expanded: { ...view.expanded, [node.id]: !node.expanded } });

  function activate(node: Placed, index: number) {
    if (!node.hidden) return onSelect(node.id);
    const { id } = node.branch;
    // This item moves down or disappears, so the focus stays with the one before it.
    focus(index - 1);
    setView({ ...view, limits: { ...view.limits, [id]: (view.limits[id] ?? CHILDREN_STEP) + CHILDREN_STEP } });
  }

  function onKey(event: KeyboardEvent, node: Placed, index: number) {
    const keys: Record<string, () => unknown> = {
      ArrowDown: () => focus(index + 1),
      ArrowUp: () => focus(index - 1),
      ArrowRight: () => (node.expanded === false ? toggle(node) : node.expanded && focus(index + 1)),
      ArrowLeft: () => (node.expanded ? toggle(node) : focus(nodes.findIndex((it) => it.id === node.parent))),
      Home: () => focus(0),
      End: () => focus(nodes.length - 1),
      Enter: () => activate(node, index),
      " ": () => activate(node, index),
    };
    const handle = keys[event.key];
    if (!handle || event.altKey || event.metaKey) return;
    event.preventDefault();
    handle();
  }

  const size = {
    "--width": `${Math.max(...nodes.map((node) => node.left)) + NODE_WIDTH}px`,
    "--height": `${Math.max(...nodes.map((node) => node.top)) + NODE_HEIGHT}px`,
    "--node-width": `${NODE_WIDTH}px`,
    "--node-height": `${NODE_HEIGHT}px`,
  };
  return (
    <div class="graph">
      <div class="graph-canvas" style={size}>
        <svg class="edges" aria-hidden="true">
          <path d={nodes.map((node) => node.edge).join("")} />
        </svg>
        <div ref={list} role="tree" aria-label="Objects and what they own">
          {nodes.map((node, index) => (
            <div
              key={node.id}
              role="treeitem"
              class={node.hidden ? "node more" : `node ${toneOf(node.branch.object.health?.status)}`}
              style={{ "--left": `${node.left}px`, "--top": `${node.top}px`, "--depth": node.depth }}
              aria-level={node.depth + 1}
              aria-expanded={node.expanded}
              aria-selected={node.id === selected}
              tabIndex={node.id === tabStop ? 0 : -1}
              onFocus={() => setFocused(node.id)}
              onClick={() => activate(node, index)}
              onKeyDown={(event) => onKey(event, node, index)}
            >
              <NodeContent node={node} onToggle={() => toggle(node)} />
            </div>
          ))}
        </div>
      </div>
    </div>
  );
}
