/** bcrypt password hashes. */

import { host } from "./host.ts";
import { RequestError } from "./index.ts";

/** Returns `existing` if it is a hash of `password`, and otherwise a new hash. */
export function ensure(existing: string | undefined, password: string): string {
  return RequestError.around(() => host.passwordHashes.ensure(existing, password));
}

export function verify(password: string, hash: string): boolean {
  return RequestError.around(() => host.passwordHashes.verify(password, hash));
}
