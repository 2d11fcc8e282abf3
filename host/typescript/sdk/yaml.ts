/** YAML, from the library `yaml`. It reads version 1.2 with merge keys, and writes what version 1.1 reads the same way. */

import { Document, isCollection, isScalar, parseAllDocuments } from "yaml";
import type { Untyped } from "./index.ts";
import { exactCopy, numberOf } from "./json.ts";

const OPTIONS = { merge: true, intAsBigInt: true, logLevel: "silent" } as const;
const LAYOUT = { lineWidth: 0, flowCollectionPadding: false };

/** An error does not quote the text. A part of a secret would not be redacted. */
function documentsOf(text: string): Document[] {
  if (typeof text !== "string") throw new TypeError(`YAML must be a string, not ${typeof text}`);
  const documents: Document[] = parseAllDocuments(text, OPTIONS);
  const [error] = documents.flatMap((it) => it.errors);
  if (error) throw new SyntaxError(`invalid YAML in line ${error.linePos?.[0].line}: ${error.code.toLowerCase().replaceAll("_", " ")}`);
  return documents;
}

const isEmpty = ({ contents }: Document) => contents === null || (isScalar(contents) && contents.value === null && !contents.source);

function onlyDocument(text: string): Document {
  const documents = documentsOf(text).filter((it) => !isEmpty(it));
  if (documents.length > 1) throw new SyntaxError("the YAML has several documents; use parseAll");
  return documents[0] ?? new Document(null, OPTIONS);
}

/** A copy in which aliases share nothing, and integers are numbers. */
function plain(value: unknown, holder?: unknown, key = ""): Untyped {
  if (typeof value === "bigint") return numberOf(holder, key, String(value));
  if (!isTree(value)) return value;
  const copy: Untyped = Array.isArray(value) ? [...value] : { ...value };
  for (const member of Object.keys(copy)) copy[member] = plain(copy[member], copy, member);
  return copy;
}

function isTree(value: unknown): value is Record<string, unknown> {
  return Array.isArray(value) || (typeof value === "object" && value !== null && Object.getPrototypeOf(value) === Object.prototype);
}

export function parse<T = Untyped>(text: string): T {
  return plain(onlyDocument(text).toJS());
}

/** The documents that are not empty. */
export function parseAll<T = Untyped>(text: string): T[] {
  return documentsOf(text).filter((it) => !isEmpty(it)).map((it) => plain(it.toJS()));
}

export function stringify(value: unknown): string {
  return new Document(exactCopy(value, "yaml.stringify"), { compat: "yaml-1.1" }).toString(LAYOUT);
}

function isSame(a: unknown, b: unknown): boolean {
  if (!isTree(a) || !isTree(b)) return Object.is(a, b);
  const keysOf = (tree: Record<string, unknown>) => Object.keys(tree).filter((key) => tree[key] !== undefined);
  return Array.isArray(a) === Array.isArray(b) && keysOf(a).length === keysOf(b).length && keysOf(a).every((key) => isSame(a[key], b[key]));
}

/** The node for `after`, with the parts of `node` that are unchanged. */
function updated(node: unknown, before: unknown, after: unknown): unknown {
  if (node !== undefined && isSame(before, after)) return node;
  if (!isCollection(node) || !isTree(before) || !isTree(after) || Array.isArray(before) !== Array.isArray(after)) {
    const { comment, commentBefore } = isScalar(node) ? node : { comment: null, commentBefore: null };
    return Object.assign(documentsOf(stringify(after))[0].contents ?? {}, { comment, commentBefore });
  }
  if (Array.isArray(before) && Array.isArray(after)) {
    const unused = new Set(before.keys());
    const take = (item: unknown) => [...unused].find((old) => isSame(before[old], item) && unused.delete(old));
    const kept = after.map(take);
    node.items = after.map((item, index) => {
      const old = kept[index] ?? [...unused].find((it) => unused.delete(it)) ?? -1;
      return updated(node.items[old], before[old], item);
    }) as never;
    return node;
  }
  for (const key of Object.keys({ ...before, ...after }).filter((it) => !isSame(before[it], after[it]))) {
    const own = (node.items as { key: unknown }[]).find((it) => String(it.key) === key)?.key ?? updated(undefined, undefined, key);
    if (after[key] === undefined) node.delete(own);
    else node.set(own, updated(node.get(own, true), before[key], after[key]));
  }
  return node;
}

/** Calls `change` with the parsed text, and returns the new text. Comments and the spelling of untouched values stay. */
export function edit<T = Untyped>(text: string, change: (value: T) => unknown): string {
  const document = onlyDocument(text);
  const before = plain(document.toJS()) ?? {};
  const after = plain(document.toJS()) ?? {};
  if (change(after) instanceof Promise) throw new TypeError("yaml.edit: the function must not be async");
  if (isSame(before, after)) return text;
  document.contents = updated(document.contents, before, after) as never;
  // The library would write 0644 as 644, and 1e3 as 1e+3.
  document.schema.tags = document.schema.tags.map((tag) =>
    /:(int|float)$/.test(tag.tag) ? ({ ...tag, stringify: (node: { source?: string }) => node.source } as never) : tag,
  );
  const result = document.toString(LAYOUT);
  if (!isSame(parse(result), after) && !isSame(parse(result), parse(stringify(after)))) {
    throw new RangeError("yaml.edit: the change affects an anchor or a merge key; use parse and stringify");
  }
  return result;
}
