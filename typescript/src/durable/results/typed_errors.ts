// Records the errors whose classes a step lists in `raises`, and rebuilds them from its entry.
import { invalid } from "../../base/errors.js";
import { isRecord, Raw, stringify } from "../../base/json.js";
import { TaskError } from "../../reports/failures.js";
import type { Entry } from "../entries.js";
import { stepOutcome, throwFor } from "./values.js";

const FIELDS_BYTES_MAX = 16 << 10;
/** The properties that are not recorded as fields. They are stored apart, or would differ in the rebuilt error. */
const NOT_FIELDS = ["name", "message", "stack", "cause"];

/** A class of errors, whose constructor may be private. */
export type ErrorClass = {
  /** The journal records the class by this name, so it must differ from the others in a step's `raises`. */
  readonly name: string;
  /** A thrown error matches the class if it inherits from this, as with `instanceof`. */
  readonly prototype: Error;
};

/** The listed classes by name, which is all that an entry has of them. */
export function classesByName(raises: readonly ErrorClass[]): Map<string, ErrorClass> {
  if (!Array.isArray(raises)) throw invalid("raises", "must be an array of error classes");
  const classes = new Map<string, ErrorClass>();
  for (const [index, kind] of raises.entries()) {
    if (typeof kind !== "function" || typeof kind.prototype?.message !== "string" || !kind.name) {
      throw invalid(`raises[${index}]`, "must be a named class that extends Error");
    }
    if ((classes.get(kind.name) ?? kind) !== kind) throw invalid("raises", `lists two classes named ${kind.name}`);
    classes.set(kind.name, kind);
  }
  return classes;
}

/** The nearest of the error's classes that is listed. */
function listedClassOf(error: unknown, classes: ReadonlyMap<string, ErrorClass>): ErrorClass | undefined {
  if (typeof error !== "object") return undefined;
  for (let prototype = error; prototype; prototype = Object.getPrototypeOf(prototype)) {
    for (const kind of classes.values()) if (kind.prototype === prototype) return kind;
  }
  return undefined;
}

/** Whether the error, or the cause of a TaskError, has one of these classes. */
export function isListed(thrown: unknown, classes: ReadonlyMap<string, ErrorClass>): boolean {
  return [thrown, thrown instanceof TaskError && thrown.cause].some((error) => listedClassOf(error, classes));
}

/** The fields that are JSON, and the names of the others, such as a socket. */
function jsonFields(error: Error): { fields: Record<string, Raw>; omitted?: string[] } {
  const omitted: string[] = [];
  const pairs = Object.keys(error).flatMap((name) => {
    try {
      const value = NOT_FIELDS.includes(name) ? undefined : Reflect.get(error, name);
      return value === undefined ? [] : [[name.toWellFormed(), new Raw(stringify(value, name))]];
    } catch {
      omitted.push(name.toWellFormed());
      return [];
    }
  });
  return { fields: Object.fromEntries(pairs), omitted: omitted.length > 0 ? omitted : undefined };
}

function setField(error: Error, name: string, value: unknown): void {
  Object.defineProperty(error, name, { value, writable: true, enumerable: true, configurable: true });
}

/** Makes reading the field throw. It would otherwise give undefined, or the prototype's value. */
function omitField(error: Error, name: string): void {
  const get = () => {
    throw new Error(`the error's field ${name} was not recorded, because it is not JSON`);
  };
  Object.defineProperty(error, name, { get, set: (value) => setField(error, name, value), configurable: true });
}

/**
 * What to record of a try's error; undefined if its class is not listed. A TaskError stands for its listed cause, so a
 * step can decide about its retry and still keep the class. `warn` learns why a listed error cannot be recorded.
 */
export function errorFields(
  thrown: unknown,
  classes: ReadonlyMap<string, ErrorClass>,
  warn: (message: string) => void,
  more?: object,
): Raw | undefined {
  try {
    const isWrapper = thrown instanceof TaskError && !listedClassOf(thrown, classes);
    const error = (isWrapper ? thrown.cause : thrown) as Error;
    const kind = listedClassOf(error, classes);
    if (!kind) return undefined;
    const [name, message] = [error.name, error.message].map((text) => String(text).toWellFormed());
    const text = stringify({ class: kind.name, name, args: [message], ...jsonFields(error), ...more }, "error");
    if (Buffer.byteLength(text) <= FIELDS_BYTES_MAX) return new Raw(text);
    warn(`the fields of ${name} exceed 16 KiB, so the function gets StepFailed instead`);
  } catch {
    warn("the step's error cannot be examined, so the function gets StepFailed instead");
  }
  return undefined;
}

/** Like {@link stepOutcome}, but throws a listed class if the entry has one. No constructor runs. */
export function typedOutcome(entry: Entry, classes: ReadonlyMap<string, ErrorClass>): unknown {
  try {
    return stepOutcome(entry);
  } catch (cause) {
    const stored = isRecord(entry.error_fields) ? entry.error_fields : {};
    const kind = classes.get(stored.class as string);
    if (!kind) throw cause;
    const [message = ""] = Array.isArray(stored.args) ? stored.args : [];
    const error: Error = Reflect.construct(Error, [message, { cause }], kind as ErrorConstructor);
    const fields = { ...(isRecord(stored.fields) ? stored.fields : {}), name: stored.name ?? kind.name };
    for (const name of Array.isArray(stored.omitted) ? stored.omitted : []) omitField(error, String(name));
    for (const [name, value] of Object.entries(fields)) setField(error, name, value);
    return throwFor(entry, error);
  }
}
