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
  /** What the hook has read and not set, where a default of a subchart may be missing. */
  incomplete: Set<string>;
  hasWritten(): boolean;
}

export function guardedValues({ get, set, remove }: Values, subcharts: string[] = []): GuardedValues {
  let copies: Map<string, unknown> | undefined = new Map();
  const incomplete = new Set<string>();
  const noteWrite = (pointer: string) => {
    copies = undefined;
    for (const read of incomplete) {
      if (`${pointer}/`.startsWith(`${read}/`) || read.startsWith(`${pointer}/`)) incomplete.delete(read);
    }
  };
  const values: Values = {
    get<T>(pointer: string) {
      const value = get<T>(pointer);
      if (typeof value === "object" && copies && copies.size < COPIES_MAX) copies.set(pointer, value);
      const mayHaveDefaults = value === undefined || value?.constructor === Object;
      if (mayHaveDefaults && subcharts.includes(pointer?.split("/")[1])) incomplete.add(pointer);
      return value;
    },
    set(pointer, value) {
      noteWrite(pointer);
      set(pointer, value);
    },
    remove(pointer) {
      noteWrite(pointer);
      remove(pointer);
    },
  };
  const unsent = () => [...(copies ?? [])].filter(([pointer, value]) => differs(value, JSON.stringify(get(pointer)))).map(([pointer]) => pointer);
  return { values: new Proxy(values, GUARD), unsent, incomplete, hasWritten: () => copies === undefined };
}
