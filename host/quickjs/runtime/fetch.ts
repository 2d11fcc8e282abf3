/** `fetch` over the interface `http`. Bodies are whole, not streams. https://fetch.spec.whatwg.org/#fetch-api */

import { RequestError } from "../../typescript/sdk/index.ts";
import { AbortSignal, deadlines } from "./abort.ts";
import { bridge } from "./bridge.ts";
import { TextDecoder, bytesOf, encode } from "./encoding.ts";
import { type Pair, Pairs, type PairsInit, pairsOf } from "./pairs.ts";
import { URL, URLSearchParams } from "./url.ts";

const REDIRECTS_MAX = 20;
const REDIRECTS = [301, 302, 303, 307, 308];
const CREDENTIAL_HEADERS = ["authorization", "cookie", "proxy-authorization"];
const BODY_HEADERS = ["content-type", "content-encoding", "content-language", "content-location"];

export class Headers extends Pairs {
  #values = new Map<string, string[]>();

  constructor(init: PairsInit = []) {
    super();
    for (const [name, value] of pairsOf(init)) this.append(name, value);
  }

  append(name: string, value: string): void {
    const key = name.toLowerCase();
    if (!/^[\w!#$%&'*+.^`|~-]+$/.test(key)) throw new TypeError(`'${name}' is not a header name`);
    this.#values.set(key, [...(this.#values.get(key) ?? []), String(value).trim()]);
  }

  delete(name: string): void {
    this.#values.delete(name.toLowerCase());
  }

  get(name: string): string | null {
    return this.#values.get(name.toLowerCase())?.join(", ") ?? null;
  }

  getSetCookie(): string[] {
    return [...(this.#values.get("set-cookie") ?? [])];
  }

  has(name: string): boolean {
    return this.#values.has(name.toLowerCase());
  }

  set(name: string, value: string): void {
    this.delete(name);
    this.append(name, value);
  }

  entries(): IterableIterator<Pair> {
    return [...this.#values.keys()].sort().map((name): Pair => [name, this.get(name) ?? ""]).values();
  }
}

const contents = new WeakMap<Body, Uint8Array>();

class Body {
  readonly headers: Headers;
  bodyUsed = false;

  constructor(body: unknown, headers?: PairsInit) {
    this.headers = new Headers(headers);
    if (body === undefined || body === null) return;
    const isBinary = body instanceof ArrayBuffer || ArrayBuffer.isView(body);
    contents.set(this, isBinary ? bytesOf(body).slice() : encode(body));
    const type = body instanceof URLSearchParams ? "application/x-www-form-urlencoded" : "text/plain";
    if (!isBinary && !this.headers.has("content-type")) this.headers.set("content-type", `${type};charset=UTF-8`);
  }

  async bytes(): Promise<Uint8Array> {
    if (this.bodyUsed) throw new TypeError("the body has already been read");
    this.bodyUsed = contents.has(this);
    return contents.get(this) ?? new Uint8Array();
  }

  async arrayBuffer(): Promise<ArrayBufferLike> {
    return (await this.bytes()).buffer;
  }

  async text(): Promise<string> {
    return new TextDecoder().decode(await this.bytes());
  }

  async json(): Promise<unknown> {
    return JSON.parse(await this.text());
  }
}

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

  constructor(body?: unknown, { status = 200, statusText = "", headers }: ResponseOptions = {}) {
    super(body, headers);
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
    return Object.assign(new Response(contents.get(this), this), { url: this.url, redirected: this.redirected });
  }
}

function send(request: Request): Response {
  request.signal.throwIfAborted();
  const url = request.url.split("#")[0];
  const remaining = (deadlines.get(request.signal) ?? Infinity) - Date.now();
  const timeoutMs = remaining < 2 ** 31 ? Math.max(Math.ceil(remaining), 1) : 0;
  const message = { method: request.method, url, headers: [...request.headers], body: contents.get(request) ?? new Uint8Array(), timeoutMs };
  try {
    const response = RequestError.around(() => bridge.http.send(message));
    return Object.assign(new Response(response.body, response), { url });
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
    const response = Object.assign(send(request), { redirected: count > 0 });
    const location = response.headers.get("location");
    if (!REDIRECTS.includes(response.status) || location === null || request.redirect === "manual") return response;
    if (request.redirect === "error") throw new TypeError("fetch failed: the response is a redirect");
    request = redirected(request, response.status, location);
  }
  throw new TypeError(`fetch failed: more than ${REDIRECTS_MAX} redirects`);
}
