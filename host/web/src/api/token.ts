import { load, store } from "../storage";

const KEY = "barbless.token";

export const token = () => load(KEY) ?? "";

/** Stores the token of `#token=…` and removes it from the address bar. Returns whether there was one. */
export function takeTokenFromAddress(): boolean {
  const given = /^#token=(\w+)$/.exec(location.hash)?.[1];
  if (!given) return false;
  store(KEY, given);
  history.replaceState(null, "", "#/");
  return true;
}
