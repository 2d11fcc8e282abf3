/** Internal. The input of the functions that encode and hash. */

/** A result that is computed from a placeholder would be the same for every secret. */
export function requireVisible(text: string, what: string): string {
  if (typeof text !== "string") throw new TypeError(`${what} needs a string, not ${text === null ? text : typeof text}`);
  if (/\(redacted(:\d+)?\)/.test(text)) throw new RangeError(`${what}: the text has a secret that is hidden from this script; request \`watch\` on Secrets`);
  return text;
}

export function bytesOf(data: string | Uint8Array, what: string): Uint8Array {
  return data instanceof Uint8Array ? data : new TextEncoder().encode(requireVisible(data, what));
}
