/** @module Interface barbless:hooks/certificates@0.2.2 **/
/**
 * Returns `existing` if it is still good, and otherwise creates or renews what is needed.
 *
 * @throws {HookError} To return the error of the result, throw it, or an `Error` that has it as its `payload`.
 */
export function ensure(existing: Issued | undefined, spec: Spec): Issued;
/**
 * Returns `existing` if it is still good, and otherwise a new leaf that `ca` signed. Never renews the CA.
 *
 * @throws {HookError} To return the error of the result, throw it, or an `Error` that has it as its `payload`.
 */
export function ensureLeaf(ca: KeyPair, existing: KeyPair | undefined, spec: Spec): KeyPair;
export type HookError = import('./barbless-hooks-types.js').HookError;
/**
 * A certificate and its private key, as PEM.
 */
export interface KeyPair {
  /**
   * The certificate.
   */
  certificate: string,
  /**
   * The private key.
   */
  key: string,
}
/**
 * A CA, a leaf that it signed, and the trust bundle for clients.
 */
export interface Issued {
  /**
   * The current CA.
   */
  ca: KeyPair,
  /**
   * The certificate and key for the server.
   */
  leaf: KeyPair,
  /**
   * The current CA certificate and earlier ones that have not expired, as PEM.
   */
  caBundle: string,
}
/**
 * The names and lifetimes of certificates.
 */
export interface Spec {
  /**
   * The common name of the leaf, of 1 to 61 characters.
   */
  commonName: string,
  /**
   * DNS names, which may start with `*.`.
   */
  dnsNames: Array<string>,
  /**
   * IP addresses.
   */
  ipAddresses: Array<string>,
  /**
   * Lifetime of the leaf; 365 days by default.
   */
  lifetimeSeconds?: bigint,
  /**
   * Lifetime of the CA; 3650 days by default.
   */
  caLifetimeSeconds?: bigint,
  /**
   * How long before its end a certificate is replaced; 30 days by default.
   */
  renewBeforeSeconds?: bigint,
}
