// Describes a schema's output by how it differs from the value that was sent. Journals store these forms, so their
// meaning must never change.
import { isDate, isMap, isSet } from "node:util/types";
import { HiveError } from "../../base/errors.js";
import { isPlain, isRecord, stringify } from "../../base/json.js";
import { fingerprintOf } from "../digests.js";

const NAME_CHARACTERS_MAX = 1024;
const SECRET =
  /((?<![a-z])(api|access|private|secret)?key|token|secret|passw(or)?d|passphrase|pwd|credential|cookie|authorization)s?(?![a-z])/;
const WORD_START = /(?<=[a-z])(?=[A-Z])|(?<=[A-Z])(?=[A-Z][a-z]{2})/g;

/**
 * How a schema's output differs from the value that was sent; null if it does not. An instance of a class cannot be
 * stored, so it has only a digest.
 */
export type Form =
  | null
  | { fields: [name: string, form: Form][] }
  | { items: Form[] }
  | { date: string }
  | { number: string }
  | { bigint: string }
  | { digest: string }
  | { value?: unknown };

export function hasFields(value: unknown): value is Record<string, unknown> {
  return isRecord(value) && isPlain(value);
}

export function partOf(value: unknown, key: PropertyKey): unknown {
  return typeof value === "object" && value && Object.hasOwn(value, key) ? Reflect.get(value, key) : undefined;
}

/** A digest of a value's content. Values that have no JSON all get the same one, and so count as equal. */
function contentDigest(value: unknown): string {
  const content = isMap(value) || isSet(value) ? [...value] : value;
  try {
    return fingerprintOf(content instanceof Uint8Array ? content : stringify(content, ""));
  } catch {
    return "";
  }
}

export function formOf(value: unknown, sent: unknown): Form {
  if (Object.is(value, sent)) return null;
  if (Array.isArray(value)) {
    const items = Array.from(value, (item, index) => formOf(item, partOf(sent, index)));
    return Array.isArray(sent) && sent.length === items.length && !items.some(Boolean) ? null : { items };
  }
  if (hasFields(value)) {
    const fields = Object.keys(value).map((name): [string, Form] => [name, formOf(value[name], partOf(sent, name))]);
    const names = hasFields(sent) ? Object.keys(sent) : undefined;
    const isSame = names?.length === fields.length && fields.every(([name, form], at) => !form && name === names[at]);
    return isSame ? null : { fields };
  }
  if (isDate(value)) return { date: String(value.toJSON()) };
  if (typeof value === "number") return { number: Object.is(value, -0) ? "-0" : String(value) };
  if (typeof value === "bigint") return { bigint: String(value) };
  return Object(value) === value || typeof value === "symbol" ? { digest: contentDigest(value) } : { value };
}

function isSecret(name: string): boolean {
  return SECRET.test(name.slice(0, NAME_CHARACTERS_MAX).replace(WORD_START, "_").toLowerCase());
}

/** The instances of classes in an output, and its default texts under a secret's name, by their paths. */
export function* delicateParts(form: Form, sent: unknown, path: string, isHidden = false): Generator<[string, Form]> {
  if (!form) return;
  const isText = "value" in form && typeof form.value === "string" && form.value !== "";
  if ("digest" in form || (isHidden && isText)) yield [path, form];
  for (const [key, inner] of "fields" in form ? form.fields : "items" in form ? form.items.entries() : []) {
    const part = partOf(sent, key);
    yield* delicateParts(inner, part, `${path}.${key}`, isHidden || (part === undefined && isSecret(`${key}`)));
  }
}

interface Versions {
  readonly sent: unknown;
  /** What the schema gives now. */
  readonly current: unknown;
  readonly path: string;
  /** Whether to leave out the fields that the schema no longer gives. */
  readonly dropsFields: boolean;
}

/** Spells out the top level of an unchanged value, to which the schema may since have added fields. */
function unchanged(sent: unknown): NonNullable<Form> {
  if (Array.isArray(sent)) return { items: sent.map(() => null) };
  return hasFields(sent) ? { fields: Object.keys(sent).map((name) => [name, null]) } : { value: sent };
}

/** The value that had this form, with the fields that are new. Throws if an instance of a class has changed. */
export function restore(given: Form, { sent, current, path, dropsFields }: Versions): unknown {
  const form = given ?? unchanged(sent);
  const restorePart = (part: Form, key: string | number) =>
    restore(part, { sent: partOf(sent, key), current: partOf(current, key), path: `${path}.${key}`, dropsFields });
  if ("items" in form) return form.items.map(restorePart);
  if ("fields" in form) {
    const kept = form.fields.filter(([name]) => !(dropsFields && hasFields(current)) || Object.hasOwn(current, name));
    const fields = new Map(kept.map(([name, part]) => [name, restorePart(part, name)]));
    const added = hasFields(current) ? Object.entries(current).filter(([name]) => !fields.has(name)) : [];
    return Object.fromEntries([...fields, ...added]);
  }
  if ("date" in form) return new Date(form.date);
  if ("number" in form) return Number(form.number);
  if ("bigint" in form) return BigInt(form.bigint);
  if (!("digest" in form)) return form.value;
  if (form.digest === contentDigest(current)) return current;
  const problem = "is an instance of a class, which cannot be recorded, and its schema no longer gives the same one";
  throw changedValue(path.slice(0, 200), problem, "restore the schema, or remove its checks against the clock");
}

/**
 * The error for a value that a replay cannot give as the run saw it, which is a bug. As `invalid_argument` it would
 * count as a bad signal, which the node would take out of the run's past.
 */
export function changedValue(field: string, problem: string, nextStep: string): HiveError {
  return new HiveError("failed_precondition", `${field}: ${problem}`, { nextStep });
}
