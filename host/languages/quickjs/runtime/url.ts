/** `URL` and `URLSearchParams`. The crate `url` parses. https://url.spec.whatwg.org/#api */

import { wellFormed } from "../../../typescript/sdk/text.ts";
import { native } from "./bridge.ts";
import { type Pair, Pairs, type PairsInit, pairsOf } from "./pairs.ts";

const PARTS = ["href", "protocol", "username", "password", "host", "hostname", "port", "pathname", "search", "hash"];
const textOf = (value: unknown) => wellFormed(String(value));

function parseQuery(query: string): Pair[] {
  const bytesOf = (escapes: string) => Uint8Array.from(escapes.split("%").slice(1), (digits) => parseInt(digits, 16));
  const decode = (text: string) => text.replaceAll("+", " ").replace(/(%[\da-f]{2})+/gi, (it) => native.decode(bytesOf(it), false) ?? "");
  return query.replace(/^\?/, "").split("&").filter(Boolean).map((item) => {
    const [name, ...rest] = item.split("=");
    return [decode(name), decode(rest.join("="))];
  });
}

function encodeForm(text: string): string {
  const escape = (it: string) => (it === "%20" ? "+" : `%${it.charCodeAt(0).toString(16).toUpperCase()}`);
  return encodeURIComponent(textOf(text)).replace(/%20|[!'()~]/g, escape);
}

/** Makes the parameters a view of the query of a URL. */
let attach: (parameters: URLSearchParams, url: URL) => void;

export class URLSearchParams extends Pairs {
  #own: Pair[];
  #url?: URL;

  static {
    attach = (parameters, url) => (parameters.#url = url);
  }

  constructor(init: string | PairsInit = "") {
    super();
    this.#own = typeof init === "object" && init !== null ? pairsOf(init) : parseQuery(String(init));
  }

  get #pairs(): Pair[] {
    return this.#url ? parseQuery(this.#url.search) : this.#own;
  }

  set #pairs(pairs: Pair[]) {
    if (this.#url) this.#url.search = new URLSearchParams(pairs).toString();
    else this.#own = pairs;
  }

  get size(): number {
    return this.#pairs.length;
  }

  append(name: string, value: string): void {
    this.#pairs = [...this.#pairs, [String(name), String(value)]];
  }

  delete(name: string, value?: string): void {
    this.#pairs = this.#pairs.filter((it) => it[0] !== String(name) || (value !== undefined && it[1] !== String(value)));
  }

  get(name: string): string | null {
    return this.getAll(name)[0] ?? null;
  }

  getAll(name: string): string[] {
    return this.#pairs.filter((it) => it[0] === String(name)).map((it) => it[1]);
  }

  has(name: string, value?: string): boolean {
    return this.getAll(name).some((it) => value === undefined || it === String(value));
  }

  set(name: string, value: string): void {
    const first = this.#pairs.findIndex((it) => it[0] === String(name));
    const others = this.#pairs.filter((it) => it[0] !== String(name));
    others.splice(first < 0 ? others.length : first, 0, [String(name), String(value)]);
    this.#pairs = others;
  }

  sort(): void {
    this.#pairs = this.#pairs.sort(([a], [b]) => Number(a > b) - Number(a < b));
  }

  entries(): IterableIterator<Pair> {
    return pairsOf(this.#pairs).values();
  }

  override toString(): string {
    return this.#pairs.map((pair) => pair.map(encodeForm).join("=")).join("&");
  }
}

export class URL {
  declare href: string;
  declare protocol: string;
  declare username: string;
  declare password: string;
  declare host: string;
  declare hostname: string;
  declare port: string;
  declare pathname: string;
  declare search: string;
  declare hash: string;
  readonly searchParams = new URLSearchParams();
  #parts: Record<string, string>;

  static {
    for (const part of PARTS) {
      Object.defineProperty(URL.prototype, part, {
        enumerable: true,
        get(this: URL) {
          return this.#parts[part];
        },
        set(this: URL, value: unknown) {
          this.#parts = valid(native.changeUrl(this.href, part, textOf(value)));
        },
      });
    }
  }

  constructor(url: string | URL, base?: string | URL) {
    this.#parts = valid(native.parseUrl(textOf(url), base === undefined ? base : textOf(base)));
    attach(this.searchParams, this);
  }

  static parse(url: string | URL, base?: string | URL): URL | null {
    try {
      return new URL(url, base);
    } catch {
      return null;
    }
  }

  static canParse(url: string | URL, base?: string | URL): boolean {
    return URL.parse(url, base) !== null;
  }

  get origin(): string {
    return this.#parts.origin;
  }

  toString(): string {
    return this.href;
  }

  toJSON(): string {
    return this.href;
  }
}

/** The message omits the URL, which can contain a password. */
function valid(parts: Pair[] | undefined): Record<string, string> {
  if (!parts) throw Object.assign(new TypeError("Invalid URL"), { code: "ERR_INVALID_URL" });
  return Object.fromEntries(parts);
}
