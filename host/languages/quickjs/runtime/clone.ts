/** `structuredClone`, without the option `transfer`. */

const ERRORS = [EvalError, RangeError, ReferenceError, SyntaxError, TypeError, URIError];

/** The copy without its members. */
function shellOf(value: object, copies: Map<unknown, unknown>): object {
  if (Array.isArray(value)) return new Array(value.length);
  if (value instanceof Date) return new Date(value);
  if (value instanceof RegExp) return new RegExp(value);
  if (value instanceof Map) return new Map();
  if (value instanceof Set) return new Set();
  if (value instanceof ArrayBuffer) return value.slice(0);
  if (ArrayBuffer.isView(value)) {
    const View = value.constructor as new (buffer: unknown, offset: number, length: number) => object;
    return new View(clone(value.buffer, copies), value.byteOffset, (value as Partial<Uint8Array>).length ?? value.byteLength);
  }
  if (value instanceof Error) {
    const Type = ERRORS.find((it) => it.name === value.name) ?? Error;
    return Object.defineProperty(new Type(value.message), "stack", { value: value.stack, writable: true, configurable: true });
  }
  if ([Boolean, Number, String, BigInt].some((it) => value instanceof it)) return Object(value.valueOf());
  if ([Promise, WeakMap, WeakSet, WeakRef].some((it) => value instanceof it)) notCloneable(value.constructor.name);
  return {};
}

function notCloneable(type: string): never {
  throw new DOMException(`a ${type} cannot be cloned`, "DataCloneError");
}

function clone(value: unknown, copies: Map<unknown, unknown>): unknown {
  if (typeof value === "function" || typeof value === "symbol") notCloneable(typeof value);
  if (typeof value !== "object" || value === null) return value;
  if (copies.has(value)) return copies.get(value);
  const copy = shellOf(value, copies);
  copies.set(value, copy);
  const define = (key: string, member: unknown, enumerable: boolean) =>
    Object.defineProperty(copy, key, { value: clone(member, copies), enumerable, writable: true, configurable: true });
  if (value instanceof Map) value.forEach((item, key) => (copy as typeof value).set(clone(key, copies), clone(item, copies)));
  else if (value instanceof Set) value.forEach((item) => (copy as typeof value).add(clone(item, copies)));
  else if (value instanceof Error && "cause" in value) define("cause", value.cause, false);
  else if (Array.isArray(copy) || copy.constructor === Object) for (const [key, member] of Object.entries(value)) define(key, member, true);
  return copy;
}

export function structuredClone<T>(value: T, options?: { transfer?: [] }): T {
  if (options?.transfer?.length) throw new TypeError("structuredClone: the option transfer is not supported");
  return clone(value, new Map()) as T;
}
