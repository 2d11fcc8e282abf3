/** `TextEncoder` and `TextDecoder` for UTF-8. https://encoding.spec.whatwg.org/#api */

import { wellFormed } from "../../../typescript/sdk/text.ts";
import { native } from "./bridge.ts";

/** A view of the same memory. */
export function bytesOf(source: ArrayBufferLike | ArrayBufferView): Uint8Array {
  if (ArrayBuffer.isView(source)) return new Uint8Array(source.buffer, source.byteOffset, source.byteLength);
  if (source instanceof ArrayBuffer) return new Uint8Array(source);
  throw new TypeError("expected an ArrayBuffer or a typed array");
}

export const encode = (text: unknown) => native.encode(wellFormed(String(text)));

export class TextEncoder {
  readonly encoding = "utf-8";

  encode(text = ""): Uint8Array {
    return encode(text);
  }

  encodeInto(text: string, target: Uint8Array): { read: number; written: number } {
    const bytes = encode(text);
    const fitting = bytes.subarray(0, completeLength(bytes.subarray(0, target.length)));
    target.set(fitting);
    return { read: native.decode(fitting, false)?.length ?? 0, written: fitting.length };
  }
}

/** The length without an incomplete character at the end. */
function completeLength(bytes: Uint8Array): number {
  for (let back = 1; back <= Math.min(3, bytes.length); back++) {
    const leadingOnes = Math.clz32(~(bytes[bytes.length - back] << 24));
    if (leadingOnes !== 1) return bytes.length - (leadingOnes > back ? back : 0);
  }
  return bytes.length;
}

export class TextDecoder {
  readonly encoding = "utf-8";
  readonly fatal: boolean;
  readonly ignoreBOM: boolean;
  #rest = new Uint8Array();
  #isAtStart = true;

  constructor(label = "utf-8", { fatal = false, ignoreBOM = false } = {}) {
    if (!/^(unicode-1-1-)?utf-?8$/i.test(label.trim())) throw new RangeError(`the encoding '${label}' is not supported; use UTF-8`);
    this.fatal = Boolean(fatal);
    this.ignoreBOM = Boolean(ignoreBOM);
  }

  decode(input: ArrayBufferLike | ArrayBufferView = new Uint8Array(), { stream = false } = {}): string {
    const bytes = new Uint8Array(this.#rest.length + input.byteLength);
    bytes.set(this.#rest);
    bytes.set(bytesOf(input), this.#rest.length);
    const length = stream ? completeLength(bytes) : bytes.length;
    const dropsMark = this.#isAtStart && !this.ignoreBOM;
    this.#rest = bytes.slice(length);
    this.#isAtStart = !stream || (this.#isAtStart && length === 0);
    const text = native.decode(bytes.subarray(0, length), this.fatal);
    if (text === undefined) throw new TypeError("the data is not valid UTF-8");
    return dropsMark && text.startsWith("\uFEFF") ? text.slice(1) : text;
  }
}
