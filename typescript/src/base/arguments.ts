// The check of the arguments of every public method and function. JavaScript itself ignores any that nothing reads.
import { invalid } from "./errors.js";
import { type Hazard, isDryRun, type Stray } from "./hazards.js";
import { isRecord } from "./json.js";
import { consoleLogger, type Logger, warnOnce } from "./logger.js";
import { checkOptionValues } from "./option_values.js";

/** This property is true on an app, and on its functions, handles and contexts. It sets `hasEdition` for their methods. */
export const EDITION = Symbol("hive.edition");

/** What a parameter does with strays. By default, each gives one warning. */
export interface Policy {
  /** Every unknown name throws. A parameter that a release did not check must not become strict. */
  isStrict?: boolean;
  /** The strays that throw, because ignoring them would reverse or widen the action. */
  hazards?: readonly Hazard[];
  /** What to write in place of a hazard. */
  advice?: string;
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
  /** Whether the call changes stored data, so that a stray request for a dry run throws. */
  isChange?: boolean;
  /** Refuses what would otherwise give a warning, and checks the values of the options. */
  hasEdition?: boolean;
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

export const STRICT: Policy = { isStrict: true };

/** The signature of a method that throws its errors at once. */
export function takes(...parameters: Parameter[]): Signature {
  return { parameters };
}

/** The signature of a method that reports its errors through a promise. */
export function promises(...parameters: Parameter[]): Signature {
  return { parameters, fail: (error) => Promise.reject(error) };
}

/** The same for a method that changes stored data. */
export function changes(...parameters: Parameter[]): Signature {
  return { ...promises(...parameters), isChange: true };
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

interface Call {
  name: string;
  isChange?: boolean;
  hasEdition?: boolean;
  logger(): Logger;
}

function adviceFor({ name }: Stray, { names }: OptionSet): string | undefined {
  if (names.length === 0) return "the call takes no options in this position";
  return ADVICE.get(name) ?? (names.length > ADVISED_NAMES_MAX ? undefined : `it takes { ${names.join(", ")} }`);
}

/** False for a Date, a URL or an AbortSignal, but true for an instance of the program's own class. */
function holdsOptions(value: unknown, { names, hasOtherForms }: OptionSet): value is Record<string, unknown> {
  if (!isRecord(value) || (hasOtherForms && "toJSON" in value)) return false;
  return Object.prototype.toString.call(value) === "[object Object]" || names.some((name) => name in value);
}

function straysIn(value: unknown, set: OptionSet): Stray[] {
  if (!holdsOptions(value, set)) return set.hasOtherForms ? [] : [{ name: "", value, others: {} }];
  const unknown = Object.keys(value).filter((name) => !set.names.includes(name));
  return unknown.map((name) => ({ name, value: value[name], others: value }));
}

/** Throws or warns. `path` is empty, or names the enclosing options and ends with a dot. */
function report(call: Call, stray: Stray, set: OptionSet, path: string): void {
  const { name, value } = stray;
  const field = name ? path + name : path.slice(0, -1) || "options";
  const problem = name ? UNKNOWN : "is not a plain object";
  const advice = adviceFor(stray, set);
  if (set.isStrict && (name || Object.keys(Object(value)).length > 0)) throw invalid(name || field, problem, advice);
  if (set.hazards?.some((isHazard) => isHazard(stray))) throw invalid(field, problem, set.advice ?? advice);
  if (call.isChange && isDryRun(stray)) throw invalid(field, problem, `${call.name}() has no dry run`);
  // `isUrgent && options` gives false, and a method that serves as a listener gets values that are not meant for it.
  if (name ? value === undefined : !value || set.names.length === 0) return;
  if (call.hasEdition) throw invalid(field, problem, advice);
  // Methods pass nested options on to each other, so a warning that named the method would appear once for each.
  const subject = path ? field : `${call.name}(): ${field}`;
  warnOnce(call.logger(), `${subject} ${problem}, and has no effect${advice ? `; ${advice}` : ""}`);
}

/** Returns the value without its strays, so that a method to which it is passed on does not warn again. */
function checkOptions(call: Call, value: unknown, set: OptionSet, path = ""): unknown {
  if (value === undefined || value === null) return value;
  const strays = straysIn(value, set);
  for (const stray of strays) report(call, stray, set, path);
  if (call.hasEdition && holdsOptions(value, set)) checkOptionValues(value, path);
  const given = Object(value);
  for (const [name, inner] of Object.entries(set.nested ?? {})) {
    checkOptions(call, given[name], inner, `${path}${name}.`);
  }
  for (const [name, inner] of Object.entries(set.maps ?? {})) {
    for (const key in given[name]) checkOptions(call, given[name][key], inner, `${path}${name}.${key}.`);
  }
  if (strays.length === 0) return value;
  return Object.fromEntries(set.names.filter((name) => name in given).map((name) => [name, given[name]]));
}

/** Whether the arguments end with the item, index and list that `map` and `forEach` pass. */
function isListCallback(args: readonly unknown[]): boolean {
  const [item, index, list] = args.slice(-3);
  if (list instanceof Map || list instanceof Set) return list.has(index);
  return Array.isArray(list) && typeof index === "number" && index in list && Object.is(list[index], item);
}

/** Throws or warns about the arguments that the call would ignore, and returns the arguments to use. */
export function checkArguments(
  name: string,
  given: ArrayLike<unknown>,
  { parameters, isChange, hasEdition }: Signature,
  logger = () => consoleLogger,
): unknown[] {
  const args = Array.from(given);
  const list = typeof parameters === "function" ? parameters(args) : parameters;
  const meantCount = args.length - (isListCallback(args) ? 2 : 0);
  const call = { name, isChange, hasEdition, logger };
  return args.map((value, place) => {
    const set = list[place] ?? surplusOf(list);
    if (typeof set === "string") return value;
    const isChecked = place < meantCount || set.hasOtherForms || (set.isStrict && typeof value !== "number");
    return isChecked ? checkOptions(call, value, set) : undefined;
  });
}

/** An argument after the last parameter has no options, but has the hazards of those that it may be meant for. */
function surplusOf(parameters: readonly Parameter[]): OptionSet {
  const last = parameters.at(-1);
  return typeof last === "object" ? { names: [], hazards: last.hazards, advice: last.advice } : { names: [] };
}

/** The check of a strict set, for options that were stored earlier, such as the defaults of a task function. */
export function refuseUnknown(options: object, set: OptionSet): void {
  const [stray] = straysIn(options, set);
  if (stray) throw invalid(stray.name, UNKNOWN, adviceFor(stray, set));
}

/** Makes the methods of a class check their arguments. tests/arguments.test.ts fails if a public one is left out. */
export function checkMethods<Instance extends object>(
  subject: string,
  { prototype }: { prototype: Instance },
  signatures: { [Name in keyof Instance]?: Signature },
  loggerOf: (instance: Instance) => Logger = () => consoleLogger,
): void {
  for (const [name, signature] of Object.entries(signatures as Record<string, Signature>)) {
    const method = Reflect.get(prototype, name) as (...args: unknown[]) => unknown;
    const fullName = `${subject}.${name}`;
    const inApp = { ...signature, hasEdition: true };
    function checked(this: Instance, ...given: unknown[]): unknown {
      let args: unknown[];
      try {
        args = checkArguments(fullName, given, Object(this)[EDITION] ? inApp : signature, () => loggerOf(this));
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
