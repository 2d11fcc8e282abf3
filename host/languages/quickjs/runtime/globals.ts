/** The globals that the runtime adds to those of QuickJS. `barbless.d.ts` declares these exports as globals. */

export { AbortController, AbortSignal } from "./abort.ts";
export { structuredClone } from "./clone.ts";
export { console } from "./console.ts";
export { crypto } from "./crypto.ts";
export { TextDecoder, TextEncoder } from "./encoding.ts";
export { Request, Response, fetch } from "./fetch.ts";
export { Headers } from "./headers.ts";
export { clearImmediate, clearInterval, clearTimeout, setImmediate, setInterval, setTimeout } from "./timers.ts";
export { URL, URLSearchParams } from "./url.ts";

/** Libraries for browsers read it without a test. The HTML standard fixes the value of `appName`. */
export const navigator = { appName: "Netscape", userAgent: "Barbless" };

export const performance = {
  timeOrigin: 0,
  now: (): number => Date.now() - performance.timeOrigin,
};
