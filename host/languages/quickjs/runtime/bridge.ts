/** What the Rust half of the interpreter provides. */

import type * as EventLoop from "../../../typescript/sdk/contract/barbless-hooks-event-loop.js";
import type * as Log from "../../../typescript/sdk/contract/barbless-hooks-log.js";
import type { PatchCollector } from "../../../typescript/sdk/contract/barbless-hooks-patch-collector.js";
import type * as Random from "../../../typescript/sdk/contract/barbless-hooks-random.js";
import type { Host } from "../../../typescript/sdk/host.ts";

/** The functions of `src/native.rs`. */
interface Native {
  abort(): never;
  /** Moves the clock this far past the time of the run. */
  setWaited(milliseconds: number): void;
  /** Throws an error whose `payload` is `["LINE:COLUMN", message]`. */
  stripTypes(source: string): [code: string, sourceMap: string];
  encode(text: string): Uint8Array<ArrayBuffer>;
  decode(bytes: Uint8Array, isStrict: boolean): string | undefined;
  digest(algorithm: string, data: Uint8Array): Uint8Array<ArrayBuffer> | undefined;
  parseUrl(text: string, base?: string): [string, string][] | undefined;
  changeUrl(text: string, part: string, value: string): [string, string][] | undefined;
  runJobs(): void;
  hasLongNumber(text: string): boolean;
  /** Whether `trackPromise` is called for each new promise. */
  trackPromises(isOn: boolean): void;
  /** `null` for a pending promise, and `undefined` for a fulfilled one. */
  rejectionOf(promise: Promise<unknown>): unknown;
  limitStack(bytes: number): void;
}

interface Bridge extends Host {
  eventLoop: typeof EventLoop;
  log: typeof Log;
  /** The collector of the run. */
  patches: PatchCollector;
  random: typeof Random;
  script: { source(): Uint8Array };
  native: Native;
}

export const bridge = (globalThis as unknown as { barblessBridge: Bridge }).barblessBridge;
export const { native } = bridge;
