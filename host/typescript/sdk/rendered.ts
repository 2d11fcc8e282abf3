/** Internal. `ctx.rendered` and `ctx.edit`, and the warnings about changes that no operation has received. */

import type { Operation, Run } from "./context.ts";
import { host } from "./host.ts";
import type { Context, KubernetesObject, ObjectRef } from "./index.ts";
import { differs, fromJson, toJson } from "./json.ts";
import { identityOf, selectorOf } from "./selector.ts";

const CANDIDATES_SHOWN = 10;
const WHOLE_OBJECT = ["Create", "CreateIfNotExists", "CreateOrUpdate"];

/** An object of the release. */
interface Entry {
  /** What `ctx.rendered` shows: the result of the templates and of `ctx.edit`. */
  shown?: string;
  /** The result of the operations too. It is absent after a deletion. */
  current?: string;
  /** Whether the host has to apply a patch to `current`. */
  isPatched?: boolean;
  key?: string;
}

export function referenceOf({ apiVersion, kind, metadata }: KubernetesObject): ObjectRef {
  return { apiVersion, kind, name: metadata?.name, namespace: metadata?.namespace };
}

/** Whether a function has returned a list or a plain object. A list of nothing is what `Promise.all` of calls gives. */
export function isData(result: unknown): boolean {
  return Array.isArray(result) ? result.some(isData) : result?.constructor === Object;
}

function contains(tree: unknown, part: unknown): boolean {
  return tree === part || (typeof tree === "object" && tree !== null && Object.values(tree).some((it) => contains(it, part)));
}

const describe = (object: KubernetesObject) => `${object.kind} ${object.metadata?.name}`;
const entriesOf = (texts: string[]): Entry[] => texts.map((text) => ({ shown: text, current: text }));

export class RenderedObjects {
  readonly #run: Run;
  #entries?: Entry[];
  #crds?: Entry[];
  /** The operations of `ctx.patches`, with the text of a whole object. */
  readonly #operations: { operation: string; key: string; text?: string }[] = [];
  /** How many of them the entries reflect. */
  #followed = 0;
  /** The keys of the deletions that have found nothing. */
  readonly #missed: string[] = [];
  /** Each object that the hook has got, with the text that the host has of it. */
  readonly #copies = new Map<object, { text: string; wasSent: boolean }>();
  /** The last result of `copies`. */
  #list: KubernetesObject[] = [];
  /** Whether `ctx.edit` has changed anything. */
  hasEdits = false;

  constructor(run: Run) {
    this.#run = run;
  }

  #keyOf(object: KubernetesObject): string {
    const { group, kind, namespace, name } = identityOf(object, this.#run.instance.namespace ?? "");
    return [group, kind, namespace, name].join("/");
  }

  #all(): Entry[] {
    if (this.#entries) return this.#entries;
    const texts = this.#run.rendered();
    if (!texts) throw new RangeError("only an afterRender or beforeApply run has rendered objects");
    return (this.#entries = entriesOf(texts));
  }

  /** A hook can call it in a loop, so older copies that are unchanged are forgotten. */
  copies(): KubernetesObject[] {
    const all = this.#all();
    if (this.#copies.size > 3 * all.length) this.#copies.forEach(({ text }, object) => differs(object, text) || this.#copies.delete(object));
    this.#list = all.flatMap(({ shown: text }) => {
      if (text === undefined) return [];
      const object = fromJson<KubernetesObject>(text);
      this.#copies.set(object, { text, wasSent: false });
      return [object];
    });
    return this.#list;
  }

  /** Whether the hook has added an object to the list, and passed it to no operation. */
  hasNewItems(): boolean {
    const added = this.#list.filter((it) => it?.metadata && !this.#copies.has(it));
    return added.some((it) => this.#operations.every(({ key }) => key !== this.#keyOf(it)));
  }

  /** Notes an operation of `ctx.patches`. */
  record({ operation, object, apiVersion = "", kind = "", name = "", namespace }: Operation): void {
    if (this.#run.trigger !== "afterRender" && this.#copies.size === 0) return;
    const text = object && toJson(object, "the object");
    const key = this.#keyOf((object as KubernetesObject | undefined) ?? { apiVersion, kind, metadata: { name, namespace } });
    this.#operations.push({ operation, key, text });
    if (text && this.#copies.has(object)) this.#copies.set(object, { text, wasSent: true });
  }

  #follow(): void {
    for (const { operation, key, text } of this.#operations.slice(this.#followed)) {
      if (key.includes("/CustomResourceDefinition/")) this.#crds ??= entriesOf(this.#run.crds());
      const found = [...(this.#crds ?? []), ...this.#all()].filter((it) => it.current && (it.key ??= this.#keyOf(JSON.parse(it.current))) === key);
      if (found.length === 0 && text) this.#all().push({ current: text });
      if (found.length === 0 && operation.startsWith("Delete")) this.#missed.push(key);
      for (const entry of operation === "CreateIfNotExists" ? [] : found) {
        if (operation.startsWith("Delete")) entry.current = undefined;
        else if (WHOLE_OBJECT.includes(operation) && found.length === 1) Object.assign(entry, { current: text, isPatched: false });
        else entry.isPatched = true;
      }
    }
    this.#followed = this.#operations.length;
  }

  edit(...[given, change, options]: Parameters<Context<never>["edit"]>): void {
    if (this.#run.trigger !== "afterRender") throw new RangeError("ctx.edit needs the binding afterRender; use ctx.patches for objects in the cluster");
    if (typeof change !== "function") throw new TypeError('write ctx.edit("Deployment", (object) => { ... })');
    const target = typeof given === "string" ? { kind: given } : given;
    const isSelected = selectorOf(target, this.#run.instance.namespace ?? "");
    const crds = target.kind?.includes("CustomResourceDefinition") ? (this.#crds ??= entriesOf(this.#run.crds())) : [];
    this.#follow();
    const others: KubernetesObject[] = [];
    let count = 0;
    for (const entry of [...crds, ...this.#all()]) {
      if (entry.current === undefined) continue;
      const object = fromJson<KubernetesObject>(entry.current);
      if (isSelected(object)) {
        this.#change(entry, entry.current, object, change);
        count++;
      } else if (count === 0) {
        others.push(object);
      }
    }
    if (count > 0 || options?.optional) return;
    if (this.#run.allowsNoMatch) {
      return host.log.write("warn", `ctx.edit: no rendered object matches ${JSON.stringify(target)} in the version that was restored`, []);
    }
    const ofKind = others.filter((it) => it.kind === target.kind);
    const names = (ofKind.length > 0 ? ofKind : others).map(describe);
    const shown = names.slice(0, CANDIDATES_SHOWN).join(", ") + (names.length > CANDIDATES_SHOWN ? ", …" : "");
    throw new RangeError(`ctx.edit: no rendered object matches ${JSON.stringify(target)}; correct it, or pass { optional: true }; rendered: ${shown || "nothing"}`);
  }

  #change(entry: Entry, before: string, object: KubernetesObject, change: (object: KubernetesObject) => unknown): void {
    const reference = referenceOf(object);
    const key = this.#keyOf(object);
    const result = change(object) as KubernetesObject | undefined;
    if (result instanceof Promise) throw new TypeError("ctx.edit: the function must not be async; await before you call ctx.edit");
    if (result?.kind === reference.kind && result.metadata) object = result;
    this.#follow();
    if (entry.current === undefined) return;
    if (result === null && !differs(object, before)) {
      host.log.write("warn", `ctx.edit: returning null keeps ${describe(object)}; drop it with ctx.patches.delete(object)`, []);
    }
    if (isData(result) && !contains(object, result) && !differs(object, before)) {
      host.log.write("warn", `ctx.edit: the value returned for ${describe(object)} has no effect; change the object itself`, []);
    }
    const text = toJson(object, describe(object));
    this.#copies.set(object, { text, wasSent: true });
    if (text === before || text === entry.current || !differs(object, before)) return;
    if (entry.isPatched || entry.current !== before) {
      throw new RangeError(`ctx.edit would undo another change of ${describe(object)}; call ctx.edit first, or move it to a later hook`);
    }
    this.hasEdits = true;
    entry.key = this.#keyOf(object);
    // A patch keeps the position of a renamed object, and the template that it comes from.
    if (entry.key === key) this.#run.addOperation({ operation: "CreateOrUpdate", object }, text);
    else this.#run.addOperation({ operation: "JSONPatch", ...reference, jsonPatch: [{ op: "replace", path: "", value: object }] });
    entry.current = text;
    entry.shown &&= text;
  }

  /** The objects that an `afterRender` hook has deleted, although the release never had them. */
  missedDeletions(): string[] {
    if (this.#run.trigger !== "afterRender" || !this.#operations.some((it) => it.operation.startsWith("Delete"))) return [];
    // The check must not fail the run: crds/ can be too large to read, and a unit test can have no rendered objects.
    const needsCrds = !this.#crds && this.#operations.some((it) => it.key.includes("/CustomResourceDefinition/"));
    if (needsCrds || !(this.#entries ?? this.#run.rendered())) return [];
    this.#follow();
    const known = new Set([...(this.#crds ?? []), ...this.#all()].map((it) => it.key));
    return this.#missed.filter((key) => !known.has(key)).map((key) => key.replace(/^.*?\/(.*?)\/.*?\//, "$1 "));
  }

  /** The objects whose changes are lost. `result` is what the hook has returned. */
  unsent(result: unknown): string[] {
    if (!this.#entries) return [];
    const targets = new Set(this.#operations.map((it) => it.key));
    const isTarget = (object: KubernetesObject) => targets.has(this.#keyOf(object));
    const changed = [...this.#copies].filter(([object, { text, wasSent }]) => differs(object, text) && (wasSent || !isTarget(object as KubernetesObject)));
    const returned = ([result].flat() as KubernetesObject[]).filter((it) => it?.kind && it.metadata && !this.#copies.has(it) && !isTarget(it));
    return [...new Set([...changed.map(([, { text }]) => JSON.parse(text)), ...returned].map(describe))];
  }
}
