/** Hashes and HMAC, from the library `@noble/hashes`. Text is UTF-8. */

import { hmac as keyed } from "@noble/hashes/hmac.js";
import * as legacy from "@noble/hashes/legacy.js";
import * as sha2 from "@noble/hashes/sha2.js";
import { bytesToHex } from "@noble/hashes/utils.js";
import { encode } from "./base64.ts";
import { bytesOf } from "./bytes.ts";

export type Algorithm = "md5" | "sha1" | "sha256" | "sha384" | "sha512";
/** The default is `hex`. */
export type Encoding = "hex" | "base64";

const ALGORITHMS = { md5: legacy.md5, sha1: legacy.sha1, sha256: sha2.sha256, sha384: sha2.sha384, sha512: sha2.sha512 };
const ENCODINGS = { hex: bytesToHex, base64: encode };

/** The error does not quote the name, which is the key if arguments are swapped. */
function choose<T>(what: string, choices: Record<string, T>, name: string): T {
  if (!Object.hasOwn(choices, name)) throw new RangeError(`the ${what} must be one of ${Object.keys(choices).join(", ")}`);
  return choices[name];
}

export function hash(algorithm: Algorithm, data: string | Uint8Array, encoding: Encoding = "hex"): string {
  return choose("encoding", ENCODINGS, encoding)(choose("algorithm", ALGORITHMS, algorithm)(bytesOf(data, "hash")));
}

/** In hexadecimal, as Helm's `sha256sum`. */
export function sha256(data: string | Uint8Array): string {
  return hash("sha256", data);
}

export function hmac(algorithm: Algorithm, key: string | Uint8Array, data: string | Uint8Array, encoding: Encoding = "hex"): string {
  const digest = keyed(choose("algorithm", ALGORITHMS, algorithm), bytesOf(key, "hmac"), bytesOf(data, "hmac"));
  return choose("encoding", ENCODINGS, encoding)(digest);
}
