/** `fetch`, `Request` and `Response`. https://fetch.spec.whatwg.org/#fetch-api */

import { decompressSync } from "fflate";
import { RequestError } from "../../../typescript/sdk/index.ts";
import { AbortSignal } from "./abort.ts";
import { Body, contents } from "./body.ts";
import { exchange } from "./event-loop.ts";
import { Headers } from "./headers.ts";
import type { PairsInit } from "./pairs.ts";
import { STATUS_TEXTS } from "./status-texts.ts";
import { URL } from "./url.ts";

/** With a signal, the script decides when to give up. The wall-clock limit of the run still applies. */
const TIMEOUT_WITH_SIGNAL_MS = 300_000;
const WITHOUT_BODY = [204, 205, 304];
/** The signals of requests that were given none. */
const defaultSignals = new WeakSet<AbortSignal>();
const REDIRECTS_MAX = 20;
const REDIRECTS = [301, 302, 303, 307, 308];
const CREDENTIAL_HEADERS = ["authorization", "cookie", "proxy-authorization"];
const BODY_HEADERS = ["content-type", "content-encoding", "content-language", "content-location"];

interface RequestOptions {
  method?: string;
  headers?: PairsInit;
  body?: unknown;
  redirect?: "follow" | "manual" | "error";
  signal?: AbortSignal | null;
}

export class Request extends Body {
  readonly url: string;
  readonly method: string;
  readonly redirect: NonNullable<RequestOptions["redirect"]>;
  readonly signal: AbortSignal;

  constructor(resource: string | URL | Request, options: RequestOptions = {}) {
    const base = resource instanceof Request ? resource : undefined;
    super(options.body ?? (base && contents.get(base)), options.headers ?? base?.headers);
    this.url = base?.url ?? new URL(String(resource)).href;
    this.method = (options.method ?? base?.method ?? "GET").toUpperCase();
    this.redirect = options.redirect ?? base?.redirect ?? "follow";
    this.signal = options.signal ?? base?.signal ?? new AbortSignal();
    if (!options.signal && !base) defaultSignals.add(this.signal);
    const unsupported = ["integrity", "dispatcher"].find((it) => Reflect.get(options, it));
    if (unsupported) throw new TypeError(`the option ${unsupported} is not supported`);
    if (contents.has(this) && ["GET", "HEAD"].includes(this.method)) throw new TypeError(`a ${this.method} request cannot have a body`);
  }

  clone(): Request {
    return new Request(this);
  }
}

interface ResponseOptions {
  status?: number;
  statusText?: string;
  headers?: PairsInit;
}

export class Response extends Body {
  readonly status: number;
  readonly statusText: string;
  url = "";
  redirected = false;
  type = "default";

  constructor(body?: unknown, { status = 200, statusText = "", headers }: ResponseOptions = {}) {
    super(body, headers);
    if (!(status >= 200 && status <= 599)) throw new RangeError("the status must be from 200 to 599");
    this.status = status;
    this.statusText = statusText;
  }

  static json(data: unknown, options: ResponseOptions = {}): Response {
    const headers = new Headers(options.headers);
    if (!headers.has("content-type")) headers.set("content-type", "application/json");
    return new Response(JSON.stringify(data), { ...options, headers });
  }

  get ok(): boolean {
    return this.status >= 200 && this.status < 300;
  }

  clone(): Response {
    if (this.bodyUsed) throw new TypeError("the body has already been read");
    const { status, statusText, url, redirected, type } = this;
    return Object.assign(new Response(contents.get(this), { headers: this.headers }), { status, statusText, url, redirected, type });
  }
}

function decoded(body: Uint8Array, headers: Headers): Uint8Array {
  const codings = (body.length > 0 && headers.get("content-encoding")?.toLowerCase().split(/\s*,\s*/)) || [];
  return codings.reduceRight((bytes, coding) => {
    if (["br", "zstd"].includes(coding)) throw new TypeError(`fetch failed: the Content-Encoding ${coding} is not supported`);
    return ["gzip", "x-gzip", "deflate"].includes(coding) ? decompressSync(bytes) : bytes;
  }, body);
}

async function send(request: Request): Promise<Response> {
  const { method, signal } = request;
  signal.throwIfAborted();
  const url = request.url.split("#")[0];
  const timeoutMs = defaultSignals.has(signal) ? 0 : TIMEOUT_WITH_SIGNAL_MS;
  const message = { method, url, headers: [...request.headers], body: contents.get(request) ?? new Uint8Array(), timeoutMs };
  try {
    const { status, headers, body } = await exchange(message, signal);
    const content = WITHOUT_BODY.includes(status) || method === "HEAD" ? null : decoded(body, new Headers(headers));
    return Object.assign(new Response(content, { headers }), { status, statusText: STATUS_TEXTS[status] ?? "", url, type: "basic" });
  } catch (error) {
    throw error instanceof RequestError ? new TypeError(`fetch failed: ${error.message}`, { cause: error }) : error;
  }
}

function redirected(request: Request, status: number, location: string): Request {
  const url = new URL(location, request.url);
  const headers = new Headers(request.headers);
  const becomesGet = status === 303 ? request.method !== "HEAD" : status < 303 && request.method === "POST";
  if (becomesGet) BODY_HEADERS.forEach((name) => headers.delete(name));
  if (url.origin !== new URL(request.url).origin) CREDENTIAL_HEADERS.forEach((name) => headers.delete(name));
  return new Request(url, { headers, signal: request.signal, ...(!becomesGet && { method: request.method, body: contents.get(request) }) });
}

/** The host checks each request of a redirect against the grant. */
export async function fetch(resource: string | URL | Request, options?: RequestOptions): Promise<Response> {
  let request = new Request(resource, options);
  for (let count = 0; count <= REDIRECTS_MAX; count++) {
    const response = Object.assign(await send(request), { redirected: count > 0 });
    const location = response.headers.get("location");
    if (!REDIRECTS.includes(response.status) || location === null || request.redirect === "manual") return response;
    if (request.redirect === "error") throw new TypeError("fetch failed: the response is a redirect");
    request = redirected(request, response.status, location);
  }
  throw new TypeError(`fetch failed: more than ${REDIRECTS_MAX} redirects`);
}
