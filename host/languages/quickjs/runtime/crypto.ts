/** Random numbers from the seed of the run, and digests. */

import { bridge, native } from "./bridge.ts";
import { bytesOf } from "./encoding.ts";

const BYTES_PER_CALL = 4096;
const BYTES_MAX = 65536;
let hasSeed = false;
let counter = 0;

export function useSeedOfRun(): void {
  hasSeed = true;
}

/** Only a run has a seed. Loading and settings checks get a fixed sequence, which no effect can be made from. */
function nextBytes(length: number): Uint8Array {
  if (hasSeed) return bridge.random.bytes(length);
  return new Uint8Array(length).map(() => Math.imul(++counter, Math.imul(counter, 0x9e3779b1) >>> 11) >>> 13);
}

export function random(): number {
  const bits = hasSeed ? bridge.random.nextU64() : new BigUint64Array(nextBytes(8).buffer)[0];
  return Number(bits >> 11n) / 2 ** 53;
}

function getRandomValues<T extends ArrayBufferView>(array: T): T {
  if (!ArrayBuffer.isView(array) || array instanceof DataView || array.constructor.name.startsWith("Float")) {
    throw new DOMException("the argument must be a typed array of integers", "TypeMismatchError");
  }
  if (array.byteLength > BYTES_MAX) throw new DOMException(`the array is larger than ${BYTES_MAX} bytes`, "QuotaExceededError");
  const bytes = bytesOf(array);
  for (let offset = 0; offset < bytes.length; offset += BYTES_PER_CALL) {
    bytes.set(nextBytes(Math.min(BYTES_PER_CALL, bytes.length - offset)), offset);
  }
  return array;
}

function randomUUID(): string {
  const bytes = nextBytes(16);
  bytes[6] = (bytes[6] & 0x0f) | 0x40;
  bytes[8] = (bytes[8] & 0x3f) | 0x80;
  const digits = Array.from(bytes, (byte) => byte.toString(16).padStart(2, "0")).join("");
  return digits.replace(/(.{8})(.{4})(.{4})(.{4})/, "$1-$2-$3-$4-");
}

async function digest(algorithm: string | { name: string }, data: ArrayBuffer | ArrayBufferView): Promise<ArrayBuffer> {
  const name = typeof algorithm === "string" ? algorithm : algorithm.name;
  const bytes = native.digest(name.toUpperCase(), bytesOf(data));
  if (!bytes) throw new DOMException(`'${name}' is not SHA-1, SHA-256, SHA-384 or SHA-512`, "NotSupportedError");
  return bytes.buffer;
}

export const crypto = { getRandomValues, randomUUID, subtle: { digest } };
