/** Issues and renews certificates with ECDSA P-256 keys. Keep the result in the values, and pass it to the next run. */

import type * as contract from "./contract/barbless-hooks-certificates.js";
import { host } from "./host.ts";
import { RequestError } from "./index.ts";

export type KeyPair = contract.KeyPair;
export type Issued = contract.Issued;

export interface Spec {
  commonName: string;
  dnsNames?: string[];
  ipAddresses?: string[];
  /** Default: 365 days. */
  lifetimeSeconds?: number;
  /** Default: 3650 days. */
  caLifetimeSeconds?: number;
  /** How long before its end a certificate is replaced. Default: 30 days. */
  renewBeforeSeconds?: number;
}

function specOf({ commonName, dnsNames = [], ipAddresses = [], ...times }: Spec): contract.Spec {
  const seconds = (value?: number) => (value === undefined ? undefined : BigInt(Math.floor(value)));
  return {
    commonName,
    dnsNames,
    ipAddresses,
    lifetimeSeconds: seconds(times.lifetimeSeconds),
    caLifetimeSeconds: seconds(times.caLifetimeSeconds),
    renewBeforeSeconds: seconds(times.renewBeforeSeconds),
  };
}

/** Returns `existing` if it is still good, and otherwise creates or renews the CA and the leaf as needed. */
export function ensure(existing: Issued | undefined, spec: Spec): Issued {
  return RequestError.around(() => host.certificates.ensure(existing, specOf(spec)));
}

/** Returns `existing` if it is still good, and otherwise a new leaf that `ca` signed. Never renews the CA. */
export function ensureLeaf(ca: KeyPair, existing: KeyPair | undefined, spec: Spec): KeyPair {
  return RequestError.around(() => host.certificates.ensureLeaf(ca, existing, specOf(spec)));
}
