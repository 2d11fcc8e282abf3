/** Base64, as in the `data` of a Secret. Text is UTF-8. */

import { bytesOf, requireVisible } from "./bytes.ts";

/** Arguments of one call. */
const CHUNK = 4096;

export function encode(data: string | Uint8Array): string {
  const bytes = bytesOf(data, "base64.encode");
  const chunks = Array.from({ length: Math.ceil(bytes.length / CHUNK) }, (_, index) => bytes.subarray(index * CHUNK, (index + 1) * CHUNK));
  return btoa(chunks.map((chunk) => String.fromCharCode(...chunk)).join(""));
}

/** Throws unless the result is UTF-8. */
export function decode(text: string): string {
  return new TextDecoder("utf-8", { fatal: true, ignoreBOM: true }).decode(decodeBytes(text));
}

export function decodeBytes(text: string): Uint8Array {
  return Uint8Array.from(atob(requireVisible(text, "base64.decode")), (it) => it.charCodeAt(0));
}
