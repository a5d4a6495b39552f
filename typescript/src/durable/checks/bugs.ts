// Tells bugs from expected failures.
import { TaskStoppedError } from "../../base/errors.js";
import { failureOf, TaskError } from "../../reports/failures.js";
import { failedNumber, isWithdrawal, misfitSignal } from "../results/values.js";

type RetryIf = ((error: unknown) => boolean) | undefined;

/** The errors that count as bugs even if the task's `retryIf` does not list them among the errors to retry. */
const MISTAKES = [TypeError, ReferenceError, RangeError, SyntaxError];

/** Whether an error is a plain programming mistake. */
export function isMistake(error: unknown): boolean {
  return MISTAKES.some((kind) => error instanceof kind) && !standsForEntry(error);
}

/** The payload does not fit the code. For a run that has begun, the code has changed. */
export class UnfitPayload extends TaskError {
  constructor(message: string) {
    super(message, { isRetryable: false });
  }
}

/** Whether an error that a function has not caught calls for a fix of its code. Does not throw. */
export function isBug(error: unknown, retryIf: RetryIf, depth = 0): boolean {
  try {
    if (error instanceof UnfitPayload || misfitSignal(error)) return true;
    if (error instanceof AggregateError && error.errors.length > 0 && depth < 10) {
      return error.errors.some((part) => isBug(part, retryIf, depth + 1));
    }
    if (error instanceof TaskError || error instanceof TaskStoppedError || standsForEntry(error)) return false;
    return !retryIf || isMistake(error) || Boolean(retryIf(error));
  } catch {
    return true;
  }
}

/** Whether another attempt cannot help. A replay would meet the same failed entry. */
export function isFinalFailure(error: unknown, retryIf: RetryIf): boolean {
  return standsForEntry(error) || !failureOf(error, retryIf).is_retryable;
}

function standsForEntry(error: unknown): boolean {
  return isWithdrawal(error) || failedNumber(error, false) > 0;
}
