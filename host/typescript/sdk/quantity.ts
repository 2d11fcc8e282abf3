/** Kubernetes quantities, such as `500m` or `1.5Gi`. Results are exact, and in the form that the API server stores. */

// https://kubernetes.io/docs/reference/kubernetes-api/common-definitions/quantity/

export type Quantity = string | number;

const FORM = /^(?<sign>[+-]?)(?=\.?\d)(?<whole>\d*)(?:\.(?<fraction>\d*))?(?:(?<binary>[KMGTPE])i|[eE](?<exponent>[+-]?\d{1,3})|(?<decimal>[numkMGTPE]?))$/;
const DECIMAL = ["n", "u", "m", "", "k", "M", "G", "T", "P", "E"];
const BINARY = ["", "Ki", "Mi", "Gi", "Ti", "Pi", "Ei"];
/** The unit of all calculations is a billionth. */
const ONE = 10n ** 9n;

/** Rounds away from zero, as Kubernetes does. */
function divide(amount: bigint, divisor: bigint): bigint {
  return (amount < 0n ? amount - divisor + 1n : amount + divisor - 1n) / divisor;
}

function amountOf(quantity: Quantity): bigint {
  const parts = FORM.exec(String(quantity))?.groups;
  if (!parts) throw new RangeError(`'${quantity}' is not a quantity such as 500m or 2Gi`);
  const { sign, whole, fraction = "", binary, exponent = "0", decimal = "" } = parts;
  const digits = BigInt(sign + whole + fraction) * 1024n ** BigInt(binary ? BINARY.indexOf(`${binary}i`) : 0);
  const power = BigInt(3 * DECIMAL.indexOf(decimal) + Number(exponent) - fraction.length);
  return power < 0n ? divide(digits, 10n ** -power) : digits * 10n ** power;
}

function format(amount: bigint, like: Quantity): string {
  if (amount === 0n) return "0";
  const isBinary = String(like).endsWith("i") && amount % ONE === 0n && (amount < 0n ? -amount : amount) >= 1024n * ONE;
  const suffixes = isBinary ? BINARY : DECIMAL;
  const step = isBinary ? 1024n : 1000n;
  let count = isBinary ? amount / ONE : amount;
  let index = 0;
  for (; count % step === 0n && index < suffixes.length - 1; index++) count /= step;
  return `${count}${suffixes[index]}`;
}

/** In the base unit: `0.5` for `500m`, and `1024` for `1Ki`. */
export function toNumber(quantity: Quantity): number {
  return Number(`${amountOf(quantity)}e-9`);
}

/** Negative if `a` is less, so it suits `sort`. */
export function compare(a: Quantity, b: Quantity): number {
  return Math.sign(Number(amountOf(a) - amountOf(b)));
}

export function add(a: Quantity, b: Quantity): string {
  return format(amountOf(a) + amountOf(b), amountOf(a) === 0n ? b : a);
}

export function subtract(a: Quantity, b: Quantity): string {
  return format(amountOf(a) - amountOf(b), a);
}

/** Rounds up, to a whole number for a binary suffix such as `Mi`, and otherwise to a thousandth. */
export function multiply(quantity: Quantity, factor: number): string {
  const unit = String(quantity).endsWith("i") ? ONE : ONE / 1000n;
  // With 15 digits, a factor such as 0.1 + 0.2 is what it was meant to be.
  const precise = amountOf(Number((factor * 1e9).toPrecision(15)));
  return format(divide(amountOf(quantity) * precise, ONE * ONE * unit) * unit, quantity);
}
