/** Reads what a script has declared. A script has no type check, so each mistake is reported with its path. */

export class DeclarationError extends Error {}

/** A key without its case, separators and plural. */
const stem = (key: string) => key.toLowerCase().replace(/[-_]|s$/g, "");

export class Field {
  readonly value: unknown;
  readonly path: string;

  constructor(value: unknown, path: string) {
    this.value = value ?? undefined;
    this.path = path;
  }

  fail(message: string): never {
    throw new DeclarationError(this.path ? `${this.path}: ${message}` : message);
  }

  /** The result of `read`, unless the field is absent. */
  optional<T>(read: (field: Field) => T): T | undefined {
    return this.value === undefined ? undefined : read(this);
  }

  entries(): [string, Field][] {
    const { value } = this;
    if (typeof value !== "object" || Array.isArray(value) || value instanceof Promise) this.mistyped("an object");
    return Object.entries(value as object).filter(([, it]) => it !== undefined).map(([key]) => [key, this.member(key)]);
  }

  /** The members of an object that has no others. */
  object<const Key extends string>(...keys: Key[]): Record<Key, Field> {
    for (const [key] of this.entries()) {
      if (keys.includes(key as Key)) continue;
      const meant = keys.find((it) => stem(it) === stem(key));
      this.fail(`the key '${key}' is not known (${meant ? `did you mean '${meant}'?` : `the keys are ${keys.join(", ")}`})`);
    }
    return Object.fromEntries(keys.map((key) => [key, this.member(key)])) as Record<Key, Field>;
  }

  /** An absent list is empty. */
  items(): Field[] {
    const items = this.value ?? [];
    return Array.isArray(items) ? items.map((it, index) => new Field(it, `${this.path}[${index}]`)) : this.mistyped("a list");
  }

  strings(): string[] {
    return this.items().map((it) => it.string());
  }

  /** With a default, an empty string counts as absent. */
  string(otherwise?: string): string {
    const value = this.value === "" || this.value === undefined ? (otherwise ?? this.value) : this.value;
    return typeof value === "string" ? value : this.mistyped("a string");
  }

  boolean(otherwise: boolean): boolean {
    const value = this.value ?? otherwise;
    return typeof value === "boolean" ? value : this.mistyped("true or false");
  }

  integer(min: number, max: number, otherwise?: number): number {
    const value = (this.value ?? otherwise) as number;
    return Number.isInteger(value) && value >= min && value <= max ? value : this.mistyped(`an integer from ${min} to ${max}`);
  }

  /** The meaning of one of several words. */
  word<const T>(meanings: Record<string, T>, otherwise?: string): T {
    const word = this.string(otherwise);
    return Object.hasOwn(meanings, word) ? meanings[word] : this.fail(`must be one of ${Object.keys(meanings).join(", ")}, not '${word}'`);
  }

  member(key: string): Field {
    return new Field((this.value as Record<string, unknown>)[key], this.path ? `${this.path}.${key}` : key);
  }

  private mistyped(expected: string): never {
    return this.fail(`${this.value === undefined ? "is missing; it " : ""}must be ${expected}`);
  }
}
