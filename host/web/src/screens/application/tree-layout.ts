// Decides which objects of a resource tree are shown, and where.

import { type HierarchyPointNode, hierarchy, tree } from "d3-hierarchy";
import type { TreeObject } from "../../api/documents";
import { TONES, toneOf } from "../../components/state";
import { matches } from "../../format";

// In CSS pixels.
export const NODE_WIDTH = 256;
export const NODE_HEIGHT = 50;
const COLUMN = NODE_WIDTH + 40;
const ROW = NODE_HEIGHT + 10;

/** Children of one object that are shown at first, and that each "more" adds. */
export const CHILDREN_STEP = 40;
/** In a tree with more objects than this, healthy branches start collapsed. */
const EXPANDED_MAX = 60;
const HEALTHY = TONES.indexOf("good");

export interface Branch {
  id: string;
  object: TreeObject;
  /** The most urgent tone in the branch, as an index of `TONES`. */
  urgency: number;
  size: number;
  children: Branch[];
}

/** Sorts unhealthy branches first. With a search, keeps the matches, their owners and what they own. */
export function branchOf(object: TreeObject, search: string, owner = ""): Branch | undefined {
  const id = `${owner}/${object.group}:${object.kind}:${object.namespace}:${object.name}`;
  const isMatch = owner !== "" && matches(search, object.kind, object.name, object.health?.status);
  const children = object.children.flatMap((child) => branchOf(child, isMatch ? "" : search, id) ?? []);
  if (owner && !isMatch && !children.length) return undefined;
  children.sort((a, b) => a.urgency - b.urgency || (a.id < b.id ? -1 : 1));
  const urgency = Math.min(TONES.indexOf(toneOf(object.health?.status)), children[0]?.urgency ?? Infinity);
  return { id, object, urgency, children, size: children.reduce((sum, child) => sum + child.size, 1) };
}

/** What the user has changed, by branch ID. */
export interface View {
  expanded: Record<string, boolean>;
  limits: Record<string, number>;
}

interface Item {
  id: string;
  branch: Branch;
  /** Set on the item that stands for the children of `branch` beyond its limit. */
  hidden?: number;
}

export interface Placed extends Item {
  parent?: string;
  depth: number;
  left: number;
  top: number;
  /** Missing for a leaf. */
  expanded?: boolean;
  /** The SVG path from its parent. */
  edge: string;
}

/** The visible items, in reading order. */
export function layOut(root: Branch, view: View): Placed[] {
  function childrenOf({ branch, hidden }: Item): Item[] {
    const byDefault = branch === root || root.size <= EXPANDED_MAX || branch.urgency < HEALTHY;
    if (hidden || !(view.expanded[branch.id] ?? byDefault)) return [];
    const limit = view.limits[branch.id] ?? CHILDREN_STEP;
    const shown = branch.children.slice(0, limit).map((child) => ({ id: child.id, branch: child }));
    const rest = branch.children.length - limit;
    return rest > 0 ? [...shown, { id: `${branch.id}+`, branch, hidden: rest }] : shown;
  }

  const layout = tree<Item>()
    .nodeSize([ROW, COLUMN])
    .separation(() => 1);
  const top = layout(hierarchy<Item>({ id: root.id, branch: root }, childrenOf));
  // Centred on many children, the root would be out of view.
  top.x = top.children?.[0]?.x ?? top.x;
  const nodes: HierarchyPointNode<Item>[] = [];
  top.eachBefore((node) => void nodes.push(node));
  const origin = nodes.reduce((least, node) => Math.min(least, node.x), 0);
  const middle = (node: HierarchyPointNode<Item>) => node.x - origin + NODE_HEIGHT / 2;
  return nodes.map((node) => ({
    ...node.data,
    parent: node.parent?.data.id,
    depth: node.depth,
    left: node.y,
    top: node.x - origin,
    expanded: node.data.hidden || !node.data.branch.children.length ? undefined : Boolean(node.children),
    edge: node.parent
      ? `M${node.parent.y + NODE_WIDTH} ${middle(node.parent)}h${(COLUMN - NODE_WIDTH) / 2}V${middle(node)}H${node.y}`
      : "",
  }));
}
