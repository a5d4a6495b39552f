// The values and errors that a function gets for its entries.
import {
  type Approval,
  hasCode,
  RequestRejectedError,
  RequestTimeoutError,
  RequestUnansweredError,
  StepFailed,
  TaskCanceledError,
  TaskFailedError,
  TaskStoppedError,
} from "../../base/errors.js";
import { decode, type Schema } from "../../base/values.js";
import { type Entry, Key } from "../entries.js";
import type { SeenValues } from "./seen_values.js";

/** What code has thrown, which can be any value, even undefined. */
export interface Thrown {
  readonly error: unknown;
}

export type { Approval };

/** The number of the failed entry that an error stands for. A retry of the task does that entry again. */
const failedNumbers = new WeakMap<object, number>();

function lowest(numbers: number[]): number {
  return numbers.reduce((least, number) => (number && (!least || number < least) ? number : least), 0);
}

/** The number of the first failed entry behind an error, or 0. */
export function failedNumber(error: unknown, withCauses: boolean, seen = new Set<unknown>()): number {
  if (!(error instanceof Error) || seen.has(error)) return 0;
  seen.add(error);
  const parts: unknown[] = [...(error instanceof AggregateError ? error.errors : []), withCauses && error.cause];
  return lowest([failedNumbers.get(error) ?? 0, ...parts.map((part) => failedNumber(part, withCauses, seen))]);
}

/** The first of several errors, which then stands for all, so that a retry does them all again. */
export function firstOf(errors: unknown[]): unknown {
  const [first] = errors;
  if (first instanceof Error) failedNumbers.set(first, lowest(errors.map((error) => failedNumber(error, false))));
  return first;
}

/** Throws an error that stands for a failed entry. */
export function throwFor(entry: Entry, error: Error): never {
  failedNumbers.set(error, entry.number);
  throw error;
}

const withdrawals = new WeakSet<object>();

/** The error of a call that the function itself has canceled. */
export function withdrawal(what: string, entry?: Entry): TaskCanceledError {
  const error = new TaskCanceledError(`${what} was canceled by the function`, { id: entry?.child_task_id ?? "" });
  withdrawals.add(error);
  if (entry) failedNumbers.set(error, entry.number);
  return error;
}

/** Whether an error only says that the task or a call was canceled. */
export function isCancel(error: unknown): boolean {
  return error instanceof TaskStoppedError || isWithdrawal(error);
}

export function isWithdrawal(error: unknown): boolean {
  return withdrawals.has(error as object);
}

const misfitSignals = new WeakMap<object, Key>();

/** A signal's value, as its schema gives it. */
export function signalOutcome(entry: Entry, schema: Schema | undefined, seen: SeenValues): unknown {
  if (entry.key?.kind !== "signal") return undefined;
  if (!schema) return valueOfEntry(entry);
  const source = { id: entry.number, field: "signal", keepsRefusal: true };
  return seen.parse(schema, valueOfEntry(entry), source).catch((error) => {
    if (hasCode(error, "invalid_argument")) misfitSignals.set(error, Key.of(entry));
    throw error;
  });
}

/** The signal whose schema has thrown this error. */
export function misfitSignal(error: unknown): Key | undefined {
  return misfitSignals.get(error as object);
}

export function valueOfEntry(entry: Entry): unknown {
  return decode(entry.value, entry.content_type);
}

function childError(entry: Entry): Error {
  const id = entry.child_task_id ?? "";
  const message = `${Key.of(entry)} (${id || "refused"}): ${entry.message || entry.child_reason}`;
  const Failure = entry.child_state === "canceled" ? TaskCanceledError : TaskFailedError;
  return new Failure(message, { id, reason: entry.child_reason, error: entry.error });
}

function requestError(entry: Entry): Error | undefined {
  const { key, outcome, error, message = "", receiver_task_id = "" } = entry;
  const request = { taskId: receiver_task_id, idempotencyKey: "" };
  const silence = `the request ${key.name} to ${receiver_task_id} has no reply`;
  const fate = entry.is_persistent ? `was never delivered: ${message}` : "is not withdrawn: it stays pending";
  if (outcome === "timed_out") return new RequestTimeoutError(`${silence} in time, and ${fate}`, request);
  if (error?.type === "Rejected") return new RequestRejectedError(message, request);
  return error?.type === "Unanswered" ? new RequestUnansweredError(`${silence}: ${message}`, request) : undefined;
}

/** The error of a step, child or request that has failed. */
export function errorOfEntry(entry: Entry): Error {
  const key = Key.of(entry);
  const special = (key.kind === "call" && childError(entry)) || (key.kind === "ask" && requestError(entry));
  const error = special || new StepFailed(String(key), entry.message ?? "", entry.error);
  failedNumbers.set(error, entry.number);
  return error;
}

export function stepOutcome(entry: Entry): unknown {
  if (entry.outcome === "failed" || entry.outcome === "timed_out") throw errorOfEntry(entry);
  return valueOfEntry(entry);
}

/** A child's result, or an array's counts. */
export function callOutcome(entry: Entry): unknown {
  const id = entry.child_task_id ?? "";
  if (entry.outcome === "completed") return entry.items ? { task_id: id, ...entry.items } : valueOfEntry(entry);
  throw errorOfEntry(entry);
}

export function approvalOutcome(entry: Entry): Approval {
  const timedOut = entry.outcome !== "completed";
  const { approved, message, data, by, at } = (
    timedOut ? { message: entry.message } : entry.value
  ) as Partial<Approval>;
  return { approved: approved === true, timedOut, message: message ?? "", data, by: by ?? "", at: at ?? "" };
}

/** The deepest nesting of a message's value. The node takes 200 levels, and a state and its report add some. */
const DEPTH_MAX = 150;

/** Why the node would not take a message's value back as a part of a state or a result; empty if it would. */
export function flawOf(value: unknown, levelsLeft = DEPTH_MAX): string {
  if (typeof value === "number") return Number.isFinite(value) ? "" : "has a number that is too large for a double";
  if (typeof value === "string") return value.isWellFormed() ? "" : "has an unpaired surrogate";
  if (typeof value !== "object" || value === null) return "";
  if (levelsLeft === 0) return `is nested deeper than ${DEPTH_MAX} levels`;
  for (const [key, part] of Object.entries(value)) {
    const flaw = flawOf(key) || flawOf(part, levelsLeft - 1);
    if (flaw) return flaw;
  }
  return "";
}
