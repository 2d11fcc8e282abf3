/** Sends HTTP requests. The grant must name the interface `http`, and both it and package.yaml must list the host. */

import { host } from "./host.ts";
import { RequestError } from "./index.ts";

export interface RequestOptions {
  method?: string;
  headers?: Record<string, string>;
  body?: string;
  timeoutMs?: number;
}

export interface Response {
  status: number;
  /** The names are in lower case. */
  headers: Record<string, string>;
  body: Uint8Array;
  text(): string;
}

/** Returns a response with any status. Redirects are not followed. */
export function send(url: string, { method = "GET", headers = {}, body = "", timeoutMs = 0 }: RequestOptions = {}): Response {
  const request = { method, url, headers: Object.entries(headers), body: new TextEncoder().encode(body), timeoutMs };
  const response = RequestError.around(() => host.http.send(request));
  return { ...response, headers: Object.fromEntries(response.headers), text: () => new TextDecoder().decode(response.body) };
}
