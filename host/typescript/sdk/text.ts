/** Internal. Values as text for the log. Data is shown as JSON, in which the host can find and redact secrets. */

/** Replaces each half of a surrogate pair that lacks the other half, which UTF-8 cannot encode. */
export function wellFormed(text: string): string {
  return (text as string & { toWellFormed?(): string }).toWellFormed?.() ?? text;
}

/** Shows what `JSON.stringify` would drop. */
function visible(value: unknown): unknown {
  if (value instanceof Error) return `${value}${/\n\s*(at .*)/.exec(value.stack ?? "")?.[1].replace(/^/, " ") ?? ""}`;
  if (value instanceof Map) return { Map: [...value] };
  if (value instanceof Set) return { Set: [...value] };
  if (value instanceof Promise || value instanceof RegExp) return String(value);
  if (typeof value === "bigint" || typeof value === "symbol" || (typeof value === "number" && !Number.isFinite(value))) return String(value);
  const isCollection = typeof value === "object" && value !== null && "entries" in value && Symbol.iterator in value;
  return isCollection && !Array.isArray(value) && !ArrayBuffer.isView(value) ? [...(value as Iterable<unknown>)] : value;
}

function jsonOf(root: unknown): string | undefined {
  const ancestors: { original: unknown; shown: unknown }[] = [];
  return JSON.stringify(root, function (this: unknown, _, original: unknown) {
    while (ancestors.length > 0 && ancestors.at(-1)?.shown !== this) ancestors.pop();
    if (ancestors.some((it) => it.original === original)) return "[Circular]";
    const shown = visible(original);
    if (typeof shown === "object") ancestors.push({ original, shown });
    return shown;
  });
}

/** Any value as text. It never throws. */
export function textOf(value: unknown): string {
  try {
    const isData = typeof value === "object" && !(value instanceof Error);
    return wellFormed(isData ? (jsonOf(value) ?? "undefined") : String(value));
  } catch {
    return Object.prototype.toString.call(value);
  }
}
