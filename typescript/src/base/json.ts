// JSON that loses nothing silently. The built-in functions round 64-bit integers, and turn NaN into null and a Map
// into {}.
import { invalid } from "./errors.js";

const DEPTH_MAX = 500;
/** A quote, a backslash, a control character or a surrogate. Other text needs neither a check nor escapes. */
const SPECIAL_CHARACTER = /[^ !#-[\]-\ud7ff\ue000-\uffff]/;

/** JSON text that `stringify` inserts as it is. */
export class Raw {
  constructor(readonly text: string) {}
}

class Unfit {
  path = "";
  constructor(
    readonly problem: string,
    readonly nextStep?: string,
  ) {}
}

/** Called for each object that is written, other than arrays. */
export type Visitor = (value: object) => void;

/** Like JSON.stringify, but writes a bigint as an integer, and throws for a value that would change. */
export function stringify(value: unknown, field: string, visit?: Visitor): string {
  try {
    return write(value, 0, visit) ?? "null";
  } catch (error) {
    if (!(error instanceof Unfit)) throw error;
    throw invalid(field + error.path.slice(0, 200), error.problem, error.nextStep);
  }
}

function write(value: unknown, depth: number, visit: Visitor | undefined): string | undefined {
  switch (typeof value) {
    case "string":
      if (!SPECIAL_CHARACTER.test(value)) return `"${value}"`;
      if (!value.isWellFormed()) throw new Unfit("has an unpaired surrogate, which UTF-8 cannot hold");
      return JSON.stringify(value);
    case "number":
      return writeNumber(value);
    case "boolean":
    case "bigint":
      return String(value);
    case "undefined":
      return undefined;
    case "object":
      return value === null ? "null" : writeObject(value, depth + 1, visit);
    default:
      throw new Unfit(`JSON cannot hold a ${typeof value}`);
  }
}

function writeNumber(value: number): string {
  if (!Number.isFinite(value)) throw new Unfit(`JSON cannot hold ${value}`);
  if (Object.is(value, -0)) return "-0.0";
  // With all its digits, a large number would come back as a bigint.
  return Math.abs(value) > Number.MAX_SAFE_INTEGER ? value.toExponential() : String(value);
}

function writeObject(value: object, depth: number, visit: Visitor | undefined): string | undefined {
  if (value instanceof Raw) return value.text;
  if (depth > DEPTH_MAX) throw new Unfit(`is circular, or nested more than ${DEPTH_MAX} levels deep`);
  if (ArrayBuffer.isView(value)) {
    throw new Unfit("JSON cannot hold bytes", "pass a Uint8Array as the whole value, or encode it as base64");
  }
  visit?.(value);
  if ("toJSON" in value && typeof value.toJSON === "function") {
    if (value instanceof Date && Number.isNaN(value.getTime())) throw new Unfit("is an invalid Date");
    return write(value.toJSON(), depth, visit);
  }
  const isList = Array.isArray(value);
  if (!isList) {
    const kind = Object.prototype.toString.call(value).slice("[object ".length, -1);
    if (kind !== "Object") throw new Unfit(`JSON cannot hold a ${kind}`, "convert it to a plain object or array");
  }
  let text = "";
  let key: string | number = "";
  try {
    for (key of isList ? value.keys() : Object.keys(value)) {
      const part = write((value as Record<string, unknown>)[key], depth, visit);
      if (isList) text += `${text && ","}${part ?? "null"}`;
      else if (part !== undefined) text += `${text && ","}${write(key, depth, visit)}:${part}`;
    }
  } catch (error) {
    if (error instanceof Unfit) error.path = (isList ? `[${key}]` : `.${key}`) + error.path;
    throw error;
  }
  return isList ? `[${text}]` : `{${text}}`;
}

const MAY_HAVE_LARGE_INTEGER = /(?:^|[:,[\s])-?\d{16}/;

/** Like JSON.parse, but an integer that a number cannot hold exactly becomes a bigint. */
export function parse(text: string): unknown {
  if (!MAY_HAVE_LARGE_INTEGER.test(text)) return JSON.parse(text);
  return JSON.parse(text, (_, value, { source = "" }: { source?: string } = {}) =>
    /^-?\d{16,}$/.test(source) && !Number.isSafeInteger(value) ? BigInt(source) : value,
  );
}

/** The size of a parsed value as compact JSON; 0 for undefined. Unlike {@link stringify}, it refuses nothing. */
export function jsonBytes(value: unknown): number {
  let text: string | undefined;
  try {
    text = JSON.stringify(value);
  } catch {
    text = JSON.stringify(value, (_, part) => (typeof part === "bigint" ? String(part) : part));
  }
  return Buffer.byteLength(text ?? "");
}

/** A deep copy of what {@link parse} has returned. Bytes are shared. */
export function copyOf<Value>(value: Value): Value {
  if (typeof value !== "object" || value === null || ArrayBuffer.isView(value)) return value;
  if (Array.isArray(value)) return value.map(copyOf) as Value;
  const copy = { ...value }; // unlike an assignment, this also creates a key named __proto__
  for (const key of Object.keys(copy) as (keyof Value)[]) copy[key] = copyOf(copy[key]);
  return copy;
}

/** Whether a value is an object other than an array. */
export function isRecord(value: unknown): value is Record<string, unknown> {
  return typeof value === "object" && value !== null && !Array.isArray(value);
}

/** Whether an object is a literal, also of another realm, as under Jest. */
export function isPlain(value: object): boolean {
  const prototype = Object.getPrototypeOf(value);
  return prototype === null || Object.getPrototypeOf(prototype) === null;
}
