// Packages and workloads choose most of the text in a response. All of it passes through here before a screen sees it.

/* eslint-disable no-control-regex -- these patterns exist to find control characters */
const COLOUR = /\x1b\[[0-9;:]*m/g;
const INVISIBLE = /[\x00-\x08\x0b-\x1f\x7f-\x9f\u061c\u200b\u200e\u200f\u2028-\u202e\u2060-\u2069\ufeff]|\p{Cs}/gu;
/* eslint-enable no-control-regex */

/** Drops ANSI colours, and spells out other control and bidirectional characters as the CLI does. */
export function printable(text: string): string {
  if (text.search(INVISIBLE) < 0) return text;
  return text
    .replace(COLOUR, "")
    .replaceAll("\r\n", "\n")
    .replace(INVISIBLE, (character) => `\\u{${character.charCodeAt(0).toString(16)}}`);
}

/** Applies `printable` to every key and string. */
export function printableDocument(value: unknown): unknown {
  if (typeof value === "string") return printable(value);
  if (Array.isArray(value)) return value.map(printableDocument);
  if (value === null || typeof value !== "object") return value;
  return Object.fromEntries(Object.entries(value).map(([key, item]) => [printable(key), printableDocument(item)]));
}
