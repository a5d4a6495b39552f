// The check of the arguments of every public method and function. JavaScript itself ignores any that nothing reads.
import { refuseDeleted } from "./deleted.js";
import { invalid } from "./errors.js";
import { isRecord } from "./json.js";
import { checkOptionValues } from "./option_values.js";

/** This property is true on an object whose methods refuse a duration without a unit. Only a client takes numbers. */
export const NEEDS_UNITS = Symbol("hive.needsUnits");

/** How a parameter is checked, beyond the names of its options. */
export interface Policy {
  /** What to write instead. Every refusal ends with it. */
  advice?: string;
  /** `false` usually comes from `isUrgent && options`, and means no options. Here it would be meant as an answer. */
  refusesFalse?: boolean;
  /** The parameter can also be no object, or one with `toJSON`. Its method checks those. */
  hasOtherForms?: boolean;
  /** The options that can hold options of their own. */
  nested?: Record<string, OptionSet>;
  /** The same for options that hold a map of such objects. */
  maps?: Record<string, OptionSet>;
}

/** A parameter that takes options. */
export interface OptionSet extends Policy {
  names: readonly string[];
}

/** A string names a parameter whose value the method or the node checks. */
export type Parameter = string | OptionSet;

export interface Signature {
  /** A function chooses among overloads. */
  parameters: readonly Parameter[] | ((args: ArrayLike<unknown>) => readonly Parameter[]);
  /** Also checks the values of the options. */
  needsUnits?: boolean;
  /** Reports a refusal as the method reports its other errors. Default: it is thrown. */
  fail?: (error: unknown) => unknown;
}

/** The type of the options that a function takes at this place. */
export type OptionsAt<Method extends (...args: never[]) => unknown, Place extends number> = NonNullable<
  Parameters<Method>[Place]
>;

type AllOf<Options, Name> = keyof Options extends Name ? unknown : { missing: Exclude<keyof Options, Name> };

/** Lists the names of `Options`. The compiler reports one that is missing or does not exist. */
export function optionsOf<Options>() {
  return <const Name extends keyof Options & string>(
    names: readonly Name[] & AllOf<Options, Name>,
    policy: Policy = {},
  ): Policy & { names: readonly Name[] } => ({ ...policy, names });
}

/** The options of both sets, for an intersection of their types. It has the policy of the first. */
export function joined(first: OptionSet, second: OptionSet): OptionSet {
  return { ...first, names: [...first.names, ...second.names], nested: { ...first.nested, ...second.nested } };
}

/** The signature of a method that throws its errors at once. */
export function takes(...parameters: Parameter[]): Signature {
  return { parameters };
}

/** The signature of a method that reports its errors through a promise. */
export function promises(...parameters: Parameter[]): Signature {
  return { parameters, fail: (error) => Promise.reject(error) };
}

/** The signature of a method that reports its errors when its result is iterated. */
export function yields(...parameters: Parameter[]): Signature {
  return {
    parameters,
    async *fail(error) {
      yield await Promise.reject(error);
    },
  };
}

/** Advice for the options of other task queues, and of other methods. */
const ADVICE = new Map([
  ["attempts", "hive calls it maxAttempts"],
  ["maximumAttempts", "hive calls it maxAttempts"],
  ["concurrency", "hive calls it slots"],
  ["jobId", "hive calls it idempotencyKey or unique"],
  ["workflowId", "hive calls it idempotencyKey or unique"],
  ["deduplication", "hive calls it unique"],
  ["removeOnComplete", 'write retention: { completed: "1h" }'],
  ["removeOnFail", 'write retention: { failed: "30d" }'],
  ["startToCloseTimeout", "hive calls it runTimeout"],
  ["cache", "pass it to a plan's step: plan.call(task, input, { cache: true })"],
]);
const ADVISED_NAMES_MAX = 10;
const UNKNOWN = "is not an option here";

function adviceFor(name: string, { names, advice }: OptionSet): string | undefined {
  const list = names.length > 0 && names.length <= ADVISED_NAMES_MAX && `it takes { ${names.join(", ")} }`;
  return [ADVICE.get(name) ?? list, advice].filter(Boolean).join("; ") || undefined;
}

/** False for a Date, a URL or an AbortSignal, but true for an instance of the program's own class. */
function holdsOptions(value: unknown, { names, hasOtherForms }: OptionSet): value is Record<string, unknown> {
  if (!isRecord(value) || (hasOtherForms && "toJSON" in value)) return false;
  return Object.prototype.toString.call(value) === "[object Object]" || names.some((name) => name in value);
}

/** Throws for an unknown option. `path` is empty, or names the enclosing options and ends with a dot. */
export function refuseUnknown(options: object, set: OptionSet, path = ""): void {
  const name = Object.keys(options).find((one) => !set.names.includes(one));
  if (name === undefined) return;
  refuseDeleted([name]);
  throw invalid(path + name, UNKNOWN, adviceFor(name, set));
}

/** Returns the value to use. */
function checkOptions(value: unknown, set: OptionSet, needsUnits = false, path = ""): unknown {
  if (value === undefined || value === null) return value;
  if (!holdsOptions(value, set)) {
    if (set.hasOtherForms) return value;
    if (value === false && !set.refusesFalse) return {};
    throw invalid(path.slice(0, -1) || "options", "is not a plain object", adviceFor("", set));
  }
  refuseUnknown(value, set, path);
  if (needsUnits) checkOptionValues(value, path);
  for (const [name, inner] of Object.entries(set.nested ?? {})) {
    checkOptions(value[name], inner, needsUnits, `${path}${name}.`);
  }
  for (const [name, inner] of Object.entries(set.maps ?? {})) {
    const entries = Object.entries(value[name] ?? {});
    for (const [key, one] of entries) checkOptions(one, inner, needsUnits, `${path}${name}.${key}.`);
  }
  return value;
}

/** Whether the arguments end with the item, index and list that `map` and `forEach` pass. */
function isListCallback(args: readonly unknown[]): boolean {
  const [item, index, list] = args.slice(-3);
  if (list instanceof Map || list instanceof Set) return list.has(index);
  return Array.isArray(list) && typeof index === "number" && index in list && Object.is(list[index], item);
}

/** Throws for an argument that the call would ignore, and returns the arguments to use. */
export function checkArguments(name: string, given: ArrayLike<unknown>, signature: Signature): unknown[] {
  const { parameters, needsUnits } = signature;
  const args = Array.from(given);
  const list = typeof parameters === "function" ? parameters(args) : parameters;
  const meantCount = args.length - (isListCallback(args) ? 2 : 0);
  return args.map((value, place) => {
    const set = list[place] ?? surplusOf(name, list);
    if (typeof set === "string") return value;
    const isMeant = place < meantCount || (place < list.length && set.hasOtherForms);
    return isMeant ? checkOptions(value, set, needsUnits) : undefined;
  });
}

/**
 * An argument after the last parameter. It may be meant for the options before it, so it is refused. A method without
 * options refuses only an object's fields, because as a listener it gets values that are not meant for it.
 */
function surplusOf(name: string, parameters: readonly Parameter[]): OptionSet {
  const last = parameters.at(-1);
  const advice = `${name}() takes no options in this position`;
  if (typeof last !== "object") return { names: [], advice, hasOtherForms: true };
  return { names: [], advice: last.advice ?? advice, refusesFalse: last.refusesFalse };
}

/** Makes the methods of a class check their arguments. tests/arguments.test.ts fails if a public one is left out. */
export function checkMethods<Instance extends object>(
  subject: string,
  { prototype }: { prototype: Instance },
  signatures: { [Name in keyof Instance]?: Signature },
): void {
  for (const [name, signature] of Object.entries(signatures as Record<string, Signature>)) {
    const method = Reflect.get(prototype, name) as (...args: unknown[]) => unknown;
    const fullName = `${subject}.${name}`;
    const withUnits = { ...signature, needsUnits: true };
    function checked(this: Instance, ...given: unknown[]): unknown {
      let args: unknown[];
      try {
        args = checkArguments(fullName, given, Object(this)[NEEDS_UNITS] ? withUnits : signature);
      } catch (error) {
        if (!signature.fail) throw error;
        return signature.fail(error);
      }
      return method.apply(this, args);
    }
    Object.defineProperties(checked, { name: { value: name }, length: { value: method.length } });
    Object.defineProperty(prototype, name, { value: checked });
  }
}
