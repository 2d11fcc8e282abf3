/** https://fetch.spec.whatwg.org/#headers-class */

import { type Pair, Pairs, type PairsInit, pairsOf } from "./pairs.ts";

export class Headers extends Pairs {
  #values = new Map<string, string[]>();

  constructor(init: PairsInit = []) {
    super();
    for (const [name, value] of pairsOf(init)) this.append(name, value);
  }

  append(name: string, value: string): void {
    const key = name.toLowerCase();
    if (!/^[\w!#$%&'*+.^`|~-]+$/.test(key)) throw new TypeError(`'${name}' is not a header name`);
    if (/[\0\r\n]/.test(String(value).trim())) throw new TypeError(`the value of the header '${name}' has a line break`);
    this.#values.set(key, [...(this.#values.get(key) ?? []), String(value).trim()]);
  }

  delete(name: string): void {
    this.#values.delete(name.toLowerCase());
  }

  get(name: string): string | null {
    return this.#values.get(name.toLowerCase())?.join(", ") ?? null;
  }

  getSetCookie(): string[] {
    return [...(this.#values.get("set-cookie") ?? [])];
  }

  has(name: string): boolean {
    return this.#values.has(name.toLowerCase());
  }

  set(name: string, value: string): void {
    this.delete(name);
    this.append(name, value);
  }

  entries(): IterableIterator<Pair> {
    const valuesOf = (name: string) => (name === "set-cookie" ? this.getSetCookie() : [this.get(name) ?? ""]);
    return [...this.#values.keys()].sort().flatMap((name) => valuesOf(name).map((value): Pair => [name, value])).values();
  }
}
