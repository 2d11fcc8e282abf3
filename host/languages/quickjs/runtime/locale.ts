/**
 * The methods that take a locale. QuickJS ignores their arguments, and has formats of its own. These give the result of
 * ECMA-402 for English and UTC where that needs no locale data, and throw otherwise.
 */

type Options = Record<string, unknown>;

/** The root collation of CLDR for ASCII, without capitals. */
const ORDER = "\t\n\v\f\r _-,;:!?.'\"()[]{}@*/\\&#%`^+<=>|~$0123456789abcdefghijklmnopqrstuvwxyz";

function missing(method: string, what: string): never {
  throw new RangeError(`${method}: ${what} needs Intl, which hooks do not have`);
}

/** Throws for another locale than English, and for an option that `supported` does not list with its value. */
function check(method: string, locales?: unknown, options: Options = {}, supported: Record<string, unknown[] | undefined> = {}): void {
  const [locale = "en"] = [locales].flat();
  if (!/^en(-US)?$/i.test(String(locale))) missing(method, `the locale ${String(locale)}`);
  for (const [name, value] of Object.entries(options)) {
    if (value !== undefined && !supported[name]?.includes(value)) missing(method, `the option ${name}`);
  }
}

/** A number sorts among the digits, by its length first. */
function collationKey(text: string, isNumeric: boolean): string {
  const rank = (character: string) => ORDER.indexOf(character) + 1 || missing("localeCompare", "text outside ASCII");
  return text.toLowerCase().replace(isNumeric ? /0*(\d+)|./gs : /()./gs, (character, digits?: string) =>
    digits ? String.fromCharCode(rank("0"), digits.length) + digits : String.fromCharCode(rank(character)),
  );
}

const compare = (a: string, b: string) => Number(a > b) - Number(a < b);
const casesOf = (text: string) => text.replace(/[^a-z]/gi, "").replace(/[a-z]/g, "0").replace(/[A-Z]/g, "1");

const strings = {
  localeCompare(this: string, other: unknown, locales?: unknown, options: Options = {}): number {
    check("localeCompare", locales, options, { numeric: [true, false], sensitivity: ["base", "accent", "case", "variant"], usage: ["sort"] });
    const [a, b] = [this, other].map(String);
    if (a === b) return 0;
    const ignoresCase = options.sensitivity === "base" || options.sensitivity === "accent";
    const isNumeric = options.numeric === true;
    return compare(collationKey(a, isNumeric), collationKey(b, isNumeric)) || (ignoresCase ? 0 : compare(casesOf(a), casesOf(b)));
  },
  toLocaleLowerCase(this: string, locales?: unknown): string {
    check("toLocaleLowerCase", locales);
    return String(this).toLowerCase();
  },
  toLocaleUpperCase(this: string, locales?: unknown): string {
    check("toLocaleUpperCase", locales);
    return String(this).toUpperCase();
  },
};

const numbers = {
  toLocaleString(this: number | bigint, locales?: unknown, options?: Options): string {
    check("toLocaleString", locales, options);
    const parts = /^(-?)(\d+)(?:\.(\d+))?$/.exec(Object.is(this.valueOf(), -0) ? "-0" : String(this));
    const [, sign, whole, fraction = ""] = parts ?? missing("toLocaleString", "this number");
    const thousandths = String((BigInt(whole + fraction.padEnd(4, "0").slice(0, 4)) + 5n) / 10n).padStart(4, "0");
    return sign + thousandths.slice(0, -3).replace(/\B(?=(\d{3})+$)/g, ",") + `.${thousandths.slice(-3)}`.replace(/\.?0*$/, "");
  },
};

const lists = {
  toLocaleString(this: ArrayLike<number | null>, locales?: string, options?: Options): string {
    return Array.from(this, (it) => it?.toLocaleString(locales, options)).join();
  },
};

const dayOf = (date: Date) => `${date.getUTCMonth() + 1}/${date.getUTCDate()}/${date.getUTCFullYear()}`;
const timeOf = (date: Date) => `${date.getUTCHours() % 12 || 12}${date.toISOString().slice(-11, -5)} ${date.getUTCHours() < 12 ? "AM" : "PM"}`;

function dateFormat(method: string, ...parts: ((date: Date) => string)[]) {
  return function (this: Date, locales?: unknown, options?: Options): string {
    check(method, locales, options, { timeZone: ["UTC"] });
    return Number.isNaN(this.getTime()) ? "Invalid Date" : parts.map((part) => part(this)).join(", ");
  };
}

function withZoneName(original: (this: Date) => string) {
  return function (this: Date): string {
    return original.call(this).replace(/GMT\+0000$/, "$& (Coordinated Universal Time)");
  };
}

export function replaceLocaleMethods(): void {
  const replace = (prototype: object, methods: object) => {
    for (const [name, value] of Object.entries(methods)) Object.defineProperty(prototype, name, { value, writable: true, configurable: true });
  };
  replace(String.prototype, strings);
  for (const { prototype } of [Number, BigInt]) replace(prototype, numbers);
  for (const { prototype } of [Array, Object.getPrototypeOf(Uint8Array)]) replace(prototype, lists);
  replace(Date.prototype, {
    toLocaleString: dateFormat("toLocaleString", dayOf, timeOf),
    toLocaleDateString: dateFormat("toLocaleDateString", dayOf),
    toLocaleTimeString: dateFormat("toLocaleTimeString", timeOf),
    toString: withZoneName(Date.prototype.toString),
    toTimeString: withZoneName(Date.prototype.toTimeString),
  });
}
