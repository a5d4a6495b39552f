// Which of a handler's errors reject its message.
import {
  ApprovalRejectedError,
  HiveError,
  RequestRejectedError,
  StepFailed,
  TaskFailedError,
  TaskStoppedError,
  TooLargeError,
} from "../base/errors.js";
import { Restarting, type Runtime } from "../durable/extension.js";

/** Whether an error concerns only the message at hand. Bugs, cancels and restarts concern the whole entity. */
export function isRefusal(error: unknown, runtime: Runtime): boolean {
  if (error instanceof TaskStoppedError || error instanceof Restarting) return false;
  return error instanceof TooLargeError || !runtime.isBug(error);
}

/** Whether the program has chosen a refusal: in the handler, a step, a child, or the answer to a question. */
export function isDeliberate(error: unknown, runtime: Runtime): boolean {
  if (error instanceof AggregateError) return error.errors.every((part) => isDeliberate(part, runtime));
  if (error instanceof StepFailed) return runtime.failedCall(error)?.entry?.error_fields !== undefined;
  if (error instanceof TaskFailedError) return /\bTaskError$/.test(error.errorType); // Python adds its module
  if (error instanceof ApprovalRejectedError) return runtime.failedCall(error)?.entry?.outcome === "completed";
  return error instanceof RequestRejectedError || !(error instanceof HiveError);
}

/**
 * Stops the entity at a signal that it must not drop. The run fails if an operator's retry would repeat the failed
 * call. Otherwise only new code can help, so it parks.
 */
export function keepSignal(signal: string, error: Error, runtime: Runtime): never {
  const failed = runtime.failedCall(error);
  const isRepeatable = failed && !failed.isWithdrawn && failed.entry?.outcome !== "completed";
  if (isRepeatable && runtime.calls.every(({ origin }) => origin.seenNumber < failed.number)) throw error;
  const nextStep = "deal with this case in the handler, or throw TaskError there to drop the signal";
  return runtime.refuse(`the ${signal} cannot be handled, and is kept: ${error.message}; ${nextStep}`);
}
