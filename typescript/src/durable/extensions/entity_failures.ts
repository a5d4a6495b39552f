// Which of a handler's errors reject its message.
import { ApprovalRejectedError, HiveError, TaskStoppedError, TooLargeError } from "../../base/errors.js";
import { TaskError } from "../../reports/failures.js";
import { type Branch, Restarting, type Runtime } from "../extension.js";

/** A schema refuses a message's value, or the state after it. Other code might accept it, so this drops no signal. */
export class Misfit extends TaskError {}

/** Whether an error concerns only the message at hand. Bugs, cancels and restarts concern the whole entity. */
export function isRefusal(error: unknown, runtime: Runtime): boolean {
  if (error instanceof TaskStoppedError || error instanceof Restarting) return false;
  return error instanceof TooLargeError || !runtime.isBug(error);
}

/**
 * Whether the program has chosen a refusal: in the handler, in a step, or in the answer to an approval. A failed
 * child or a rejected ask never counts, because the journal does not show whether an outage has caused it.
 */
export function isDeliberate(error: unknown, runtime: Runtime): boolean {
  if (error instanceof AggregateError) return error.errors.every((part) => isDeliberate(part, runtime));
  const entry = runtime.failedCall(error)?.entry;
  if (!entry) return !(error instanceof HiveError || error instanceof Misfit);
  if (error instanceof ApprovalRejectedError) return entry.outcome === "completed";
  return "is_final" in Object(entry.error_fields);
}

/**
 * Stops the entity at a signal that it must not drop. The run fails if an operator's retry would repeat the failed
 * call. Otherwise it parks, until new code or the `dropCommand` helps.
 */
export function keepSignal(signal: string, error: Error, runtime: Runtime, dropCommand: string): never {
  const failed = runtime.failedCall(error);
  const isRepeatable = failed && !failed.isWithdrawn && failed.entry?.outcome !== "completed";
  const advice = error instanceof Misfit ? "correct the schema or the handler" : "deal with this case in the handler";
  const nextStep = `${advice}; to drop the signal, throw TaskError in the handler`;
  const message = `the ${signal} cannot be handled, and is kept: ${error.message}; ${nextStep}`;
  if (!isRepeatable || runtime.machine.calls.some(({ origin }) => origin.seenNumber >= failed.number)) {
    runtime.refuse(`${message}; to drop only this signal, run: ${dropCommand}`);
  }
  runtime.warn(message);
  throw error;
}

/**
 * A remark if a failed call has cut a handler short, and no undo has run: either that call is a step with an unknown
 * outcome, or a `ctx.send` came before it.
 */
export function halfDone(error: unknown, { calls }: Branch, runtime: Runtime): string {
  const failed = runtime.failedCall(error);
  if (!failed || calls.some(({ undoAfter }) => undoAfter !== undefined)) return "";
  // Only an error that is final or listed in `raises` has fields.
  const isUnknown = failed.key.kind === "step" && failed.entry?.error && !failed.entry.error_fields;
  if (isUnknown) return `the state is restored, but ${failed.key} may have had its effect`;
  const sent = calls.find(({ key, entry }) => key.name.startsWith("send:") && entry?.outcome === "completed");
  return sent ? `the state is restored, but ${sent.key} was delivered; put it into ctx.undo` : "";
}
