/** Internal. `ctx.values`, which reports its use as a plain object. */

import { host } from "./host.ts";
import type { Context } from "./index.ts";
import { differs } from "./json.ts";

type Values = Context<never>["values"];

/** Reads that are checked for changes. */
const COPIES_MAX = 16;

export function refuseAssignment(key = "name"): never {
  throw new TypeError(`ctx.values cannot be assigned to; write ctx.values.set("/${key}", value)`);
}

const GUARD: ProxyHandler<Values> = {
  get(values, key) {
    if (typeof key === "string" && !(key in values) && key !== "then" && key !== "toJSON") {
      host.log.write("warn", `ctx.values.${key} is undefined; write ctx.values.get("/${key}")`, []);
    }
    return Reflect.get(values, key);
  },
  set: (_, key) => refuseAssignment(String(key)),
  deleteProperty(_, key) {
    throw new TypeError(`write ctx.values.remove("/${String(key)}")`);
  },
};

interface GuardedValues {
  values: Values;
  /** What the hook has changed in place, if it has set nothing. */
  unsent(): string[];
  hasWritten(): boolean;
}

export function guardedValues({ get, base, set, remove }: Values): GuardedValues {
  let copies: Map<string, unknown> | undefined = new Map();
  const values: Values = {
    get<T>(pointer: string) {
      const value = get<T>(pointer);
      if (typeof value === "object" && copies && copies.size < COPIES_MAX) copies.set(pointer, value);
      return value;
    },
    base,
    set(pointer, value) {
      copies = undefined;
      set(pointer, value);
    },
    remove(pointer) {
      copies = undefined;
      remove(pointer);
    },
  };
  const unsent = () => [...(copies ?? [])].filter(([pointer, value]) => differs(value, JSON.stringify(get(pointer)))).map(([pointer]) => pointer);
  return { values: new Proxy(values, GUARD), unsent, hasWritten: () => copies === undefined };
}
