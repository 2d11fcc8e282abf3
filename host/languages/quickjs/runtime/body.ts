/** What `Request` and `Response` have in common. https://fetch.spec.whatwg.org/#body-mixin */

import type { Untyped } from "../../../typescript/sdk/index.ts";
import { TextDecoder, bytesOf, encode } from "./encoding.ts";
import { Headers } from "./headers.ts";
import type { PairsInit } from "./pairs.ts";
import { URLSearchParams } from "./url.ts";

/** @internal */
export const contents = new WeakMap<object, Uint8Array>();

/** A body has arrived completely, so it has one chunk. */
export interface BodyStream extends AsyncIterable<Uint8Array> {
  getReader(): { read(): Promise<IteratorResult<Uint8Array, void>>; cancel(): Promise<void>; releaseLock(): void };
  cancel(): Promise<void>;
}

function streamOf(body: Body, bytes: Uint8Array): BodyStream {
  const chunks = (async function* () {
    if ((await body.bytes()).length > 0) yield bytes;
  })();
  const cancel = async () => {
    body.bodyUsed = true;
    await chunks.return();
  };
  const stream = { [Symbol.asyncIterator]: () => chunks, cancel, getReader: () => ({ read: () => chunks.next(), cancel, releaseLock() {} }) };
  contents.set(stream, bytes);
  return stream;
}

export class Body {
  readonly headers: Headers;
  bodyUsed = false;
  #stream?: BodyStream;

  constructor(body: unknown, headers?: PairsInit) {
    this.headers = new Headers(headers);
    if (body === undefined || body === null) return;
    const source = contents.get(body) ?? body;
    if (Symbol.asyncIterator in Object(source)) throw new TypeError("a body cannot be a stream or an async iterable");
    const isBinary = source instanceof ArrayBuffer || ArrayBuffer.isView(source);
    contents.set(this, isBinary ? bytesOf(source).slice() : encode(source));
    const type = body instanceof URLSearchParams ? "application/x-www-form-urlencoded" : "text/plain";
    if (!isBinary && !this.headers.has("content-type")) this.headers.set("content-type", `${type};charset=UTF-8`);
  }

  get body(): BodyStream | null {
    const bytes = contents.get(this);
    return bytes ? (this.#stream ??= streamOf(this, bytes)) : null;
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

  async json(): Promise<Untyped> {
    return JSON.parse(await this.text());
  }
}
