import { stringify } from "yaml";

const rounded = (value: number) => String(value < 10 ? Number(value.toFixed(1)) : Math.round(value));

export const number = (value: number) => value.toLocaleString("en");

export const count = (value: number, noun: string) => `${number(value)} ${noun}${value === 1 ? "" : "s"}`;

export function duration(us: number): string {
  if (us < 1000) return `${Math.round(us)} µs`;
  return us < 1e6 ? `${rounded(us / 1000)} ms` : `${rounded(us / 1e6)} s`;
}

export function bytes(value: number): string {
  const power = Math.min(3, Math.floor(Math.log2(Math.max(value, 1)) / 10));
  return `${rounded(value / 1024 ** power)} ${["B", "KiB", "MiB", "GiB"][power]}`;
}

/** In the units of kubectl's AGE column. */
export function age(seconds: number): string {
  if (seconds < 120) return `${Math.floor(seconds)}s`;
  if (seconds < 7200) return `${Math.floor(seconds / 60)}m`;
  return seconds < 172_800 ? `${Math.floor(seconds / 3600)}h` : `${Math.floor(seconds / 86_400)}d`;
}

export function yaml(value: unknown): string {
  // The server sorts keys, and a Kubernetes object reads better with its identity first.
  if (typeof value === "object" && value !== null && "apiVersion" in value) {
    value = { apiVersion: undefined, kind: undefined, metadata: undefined, ...(value as object) };
  }
  return stringify(value, { lineWidth: 0, aliasDuplicateObjects: false });
}

export const qualified = (namespace: string | null | undefined, name: string) =>
  namespace ? `${namespace}/${name}` : name;

/** A command line to paste into a shell. Packages choose some of the words. */
export const shell = (...words: (string | number)[]) =>
  words.map((word) => (/^[\w./:@-]+$/.test(`${word}`) ? word : `'${`${word}`.replaceAll("'", "'\\''")}'`)).join(" ");

/** Whether every word of a search occurs in one of the texts. */
export function matches(search: string, ...texts: (string | null | undefined)[]): boolean {
  if (!search) return true;
  const haystack = texts.join("\n").toLowerCase();
  return search
    .toLowerCase()
    .split(/\s+/)
    .every((word) => haystack.includes(word));
}
