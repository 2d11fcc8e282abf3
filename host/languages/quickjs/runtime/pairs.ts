/** What `Headers` and `URLSearchParams` have in common: a list of names and values. */

export type Pair = [string, string];
export type PairsInit = Iterable<readonly unknown[]> | Record<string, unknown>;

export function pairsOf(init: PairsInit): Pair[] {
  const items = Symbol.iterator in init ? [...(init as Iterable<readonly unknown[]>)] : Object.entries(init);
  if (items.some((it) => it.length !== 2)) throw new TypeError("each item must be a name and a value");
  return items.map(([name, value]) => [String(name), String(value)]);
}

export abstract class Pairs {
  abstract entries(): IterableIterator<Pair>;

  [Symbol.iterator](): IterableIterator<Pair> {
    return this.entries();
  }

  keys(): IterableIterator<string> {
    return Array.from(this, (it) => it[0]).values();
  }

  values(): IterableIterator<string> {
    return Array.from(this, (it) => it[1]).values();
  }

  forEach(callback: (value: string, name: string, all: this) => void, thisValue?: unknown): void {
    for (const [name, value] of this) callback.call(thisValue, value, name, this);
  }
}
