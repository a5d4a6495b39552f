// Turns the arguments of `ctx.step` into a call, with the retry policy that applies to it.
import { optionsOf } from "../../base/arguments.js";
import { type Duration, milliseconds } from "../../base/duration.js";
import { invalid } from "../../base/errors.js";
import { stringify } from "../../base/json.js";
import { RETRY_OPTIONS, type RetryOptions, splitRetry } from "../../base/options.js";
import { encodeJson } from "../../base/values.js";
import { fingerprintOf, STEP_FINGERPRINT } from "../digests.js";
import type { Replayer } from "../drivers/replayer.js";
import { checkName, cutName, type Entry } from "../entries.js";
import { Pending } from "../event_loop/pending.js";
import { RUN } from "../machine/calls.js";
import { classesByName, type ErrorClass, typedOutcome } from "../results/typed_errors.js";
import { stepOutcome } from "../results/values.js";
import { keepsTrying, stepRetry } from "../rules.js";

/** The options of `ctx.step`. The retry options default to those of the task. */
export interface DurableStepOptions extends RetryOptions {
  /**
   * Limits each try. It aborts the step's `ctx.abortSignal`, and the try fails with the error type `StepTimeout`. A
   * body that goes on for a minute more is abandoned. In an undo block, the undo still waits for it.
   */
  timeout?: Duration;
  /**
   * After the last try, an error of one of these classes is thrown in place of StepFailed. It is rebuilt without its
   * constructor, from its name, its message and up to 16 KiB of JSON fields. A subclass comes back as the listed class.
   */
  raises?: readonly ErrorClass[];
}

/** The option of a step whose function takes arguments. */
export interface StepArguments<Args extends readonly unknown[] = readonly unknown[]> {
  /**
   * The function's arguments, each JSON or bytes. A replay finds the step by them, so steps of one name cannot swap
   * their results. Each try gets its own copies of plain objects and arrays.
   */
  args: Readonly<Args>;
}

export type StepFunction = (...args: never) => unknown;
export type GivenStepOptions = DurableStepOptions & Partial<StepArguments>;

export const STEP_OPTIONS = optionsOf<GivenStepOptions>()([...RETRY_OPTIONS.names, "timeout", "raises", "args"]);

/** Copies plain objects and arrays deeply. Instances of classes are shared, as a copy would lose private fields. */
function copyPlain<Value>(value: Value): Value {
  if (Array.isArray(value)) return value.map(copyPlain) as Value;
  if (!value || Object.getPrototypeOf(value) !== Object.prototype) return value;
  return Object.fromEntries(Object.entries(value).map(([name, part]) => [name, copyPlain(part)])) as Value;
}

function withArguments(run: StepFunction, args: unknown): { run(): unknown; fingerprint: string } {
  if (args === undefined) return { run: run as () => unknown, fingerprint: STEP_FINGERPRINT };
  if (!Array.isArray(args)) throw invalid("args", "must be an array", "write { args: [value] }");
  for (const [index, arg] of args.entries()) if (!(arg instanceof Uint8Array)) stringify(arg, `args[${index}]`);
  const kept = copyPlain(args);
  return { run: () => Reflect.apply(run, undefined, copyPlain(kept)), fingerprint: fingerprintOf(args) };
}

/** Checks and copies the arguments of a step now. Returns a function that makes the call. */
export function prepareStep(replayer: Replayer, name: string, code: StepFunction, how: GivenStepOptions) {
  const { link } = replayer;
  const [own, { timeout, raises: listed, args }] = splitRetry(how);
  encodeJson(own, "retry"); // throws here, and not when a try has failed
  const raises = listed === undefined ? undefined : classesByName(listed);
  const timeoutMs = milliseconds(timeout, "timeout") ?? 0;
  const { run, fingerprint } = withArguments(code, args);
  return (): Promise<unknown> => {
    const { branches } = link.activity.scope;
    const isUndoable = branches.some(({ traits }) => traits.isUndoable);
    const isPersistent = branches.some(({ traits }) => traits.persists);
    const retry = stepRetry(link, own, isPersistent);
    const isSingle = retry.max_attempts === 1;
    const call = replayer.call({ kind: "step", name, body: RUN, fingerprint, isSingle });
    const mayGoOn = () => !isPersistent && keepsTrying(link, own) && !replayer.doomed().includes(call);
    replayer.steps.add(call, { run, retry, raises, timeoutMs, isPersistent, isUndoable, keepsTrying: mayGoOn });
    return Pending.of(replayer, call, raises ? (entry) => typedOutcome(entry, raises) : stepOutcome);
  };
}

/** Makes a step without a body, whose one record keeps a value for replays. */
export function recordValue<Value>(
  replayer: Replayer,
  method: "now" | "uuid",
  name: string,
  value: unknown,
  outcome: (entry: Entry) => unknown,
): Promise<Value> {
  checkName(name);
  const body = { step: { outcome: "completed" as const, value } };
  const call = replayer.call({ kind: "step", name: cutName(`ctx.${name}`), body, fingerprint: method });
  // Refuse to turn the promise into text, because every promise would give the same "[object Promise]".
  const refuse = () => replayer.refuse(`ctx.${method}() is used without await; write await ctx.${method}()`);
  const pending: Promise<Value> = Pending.of(replayer, call, outcome);
  return Object.defineProperties(pending, { [Symbol.toPrimitive]: { value: refuse }, toJSON: { value: refuse } });
}
