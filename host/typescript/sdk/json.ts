/**
 * Internal. Converts between the JSON texts of the contract and values, without losing anything.
 *
 * A number cannot hold every 64-bit integer. Such an integer is read as the nearest number, and gets its digits back when
 * that number is written.
 */

import { host } from "./host.ts";

/** Starts a string that stands for an integer. */
const MARK = "\u0000integer:";
const MARKED = /"\\u0000integer:(-?\d+)"/g;
const TOKEN = /"[^"\\]*(?:\\.[^"\\]*)*"|-?\d[\d.eE+-]*/g;

interface Origin {
  holder: unknown;
  key: string;
  digits: string;
}

const origins = new Map<number, Origin[]>();

/** The interpreter replaces it with a faster one. */
export const scanner = { hasLongNumber: (text: string) => /\d{16}/.test(text) };

/** The number for an integer at `holder[key]`. */
export function numberOf(holder: unknown, key: string, digits: string): number {
  const number = Number(digits);
  if (Number.isSafeInteger(number)) return number;
  if (!origins.has(number)) origins.set(number, []);
  origins.get(number)?.push({ holder, key, digits });
  return number;
}

export function fromJson<T = never>(text: string): T {
  if (!scanner.hasLongNumber(text) || !/(?:^|[:,[])\s*-?\d{16}/.test(text)) return JSON.parse(text);
  const marked = text.replace(TOKEN, (token) => (/^-?\d{16,}$/.test(token) ? JSON.stringify(MARK + token) : token));
  return JSON.parse(marked, function (this: unknown, key, value: unknown) {
    return typeof value === "string" && value.startsWith(MARK) ? numberOf(this, key, value.slice(MARK.length)) : value;
  });
}

function digitsOf(holder: unknown, key: string, number: number, what: string): string | undefined {
  const all = origins.get(number) ?? [];
  // The items of a list can move, so an index says nothing.
  const named = Array.isArray(holder) ? [] : all.filter((it) => it.key === key);
  const own = all.filter((it) => it.holder === holder && it.key === key && (named.length > 0 || isUnmoved(holder as unknown[], number, all)));
  const candidates = new Set([own, named, all].find((it) => it.length > 0)?.map((it) => it.digits));
  if (candidates.size > 1) {
    throw new RangeError(`${what}: '${key}' could be any of several 64-bit integers; change its object in place, or write a BigInt`);
  }
  if (candidates.size === 0 && Math.abs(number) <= 2 ** 64) {
    host.log?.write("warn", `${what}: '${key}' is too large for a number and may be rounded; write a BigInt, such as 1n << 60n`, []);
  }
  return [...candidates][0];
}

function isUnmoved(list: unknown[], number: number, all: Origin[]): boolean {
  return all.every((it) => it.holder !== list || list[Number(it.key)] === number);
}

const tagOf = (value: unknown) => Object.prototype.toString.call(value).slice(8, -1);

/** What is wrong with a value that `JSON.stringify` would drop or change. */
function problemOf(value: unknown, original: unknown): string | undefined {
  if (typeof value === "number") return Number.isFinite(value) ? undefined : `is ${value}`;
  if (value === null) return original instanceof Date ? "is an invalid Date" : undefined;
  const tag = tagOf(value);
  if (["Object", "Array", "Undefined", "String", "Number", "Boolean", "Module"].includes(tag)) return undefined;
  const remedies: Partial<Record<string, string>> = {
    Promise: "await it",
    Set: "write [...set]",
    Map: "write Object.fromEntries(map)",
    Function: "call it",
    Uint8Array: "encode it with barbless/base64",
  };
  return `has the type ${tag}, which JSON cannot hold${remedies[tag] ? `; ${remedies[tag]}` : ""}`;
}

function markedJson(root: unknown, what: string): string {
  const replace = function (this: Record<string, unknown>, key: string, value: unknown) {
    if (typeof value === "string" || typeof value === "boolean" || Number.isSafeInteger(value) || Array.isArray(value)) return value;
    if (value && Object.getPrototypeOf(value) === Object.prototype) return value;
    const digits = typeof value === "bigint" ? String(value) : Number.isInteger(value) && digitsOf(this, key, value as number, what);
    if (digits) return MARK + digits;
    const problem = problemOf(value, this[key]);
    if (problem) throw new TypeError(`${what}: ${key ? `'${key}'` : "it"} ${problem}`);
    return value;
  };
  return JSON.stringify(root, replace) ?? "null";
}

/** Throws for what JSON cannot hold. `what` names the value in that error. */
export function toJson(value: unknown, what: string): string {
  const text = markedJson(value, what);
  return text.includes("\\u0000") ? text.replace(MARKED, "$1") : text;
}

/** A copy as `toJson` would write it, with a BigInt for each large integer. */
export function exactCopy(value: unknown, what: string): unknown {
  return JSON.parse(markedJson(value, what), (_, it: unknown) => (typeof it === "string" && it.startsWith(MARK) ? BigInt(it.slice(MARK.length)) : it));
}

/** Whether a value differs from a JSON text. It never throws. */
export function differs(value: unknown, text: string): boolean {
  try {
    const current = JSON.stringify(value);
    return current !== text && current !== JSON.stringify(JSON.parse(text));
  } catch {
    return true;
  }
}
