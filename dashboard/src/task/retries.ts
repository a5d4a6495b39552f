import type { Task } from "../api/types";
import { words } from "../parts/text";

/** Selects the tasks that wait for the retry of an attempt or a step. The node finds the states by index. */
export const retryFilter = { state: "scheduled,blocked", reason: "retry_backoff" };

/** The node keeps about as much of a past attempt's error. */
const errorLengthMax = 256;

/** The start of the error of a task's last failed attempt or try of a step, even if a later attempt has succeeded. */
export function lastErrorOf({ status }: Task): string {
  if (status.state === "failed") return status.reason_text?.slice(0, errorLengthMax) || words(status.reason);
  if (status.failure_reason) return status.failure_text?.slice(0, errorLengthMax) || words(status.failure_reason);
  const attempt = status.past_attempts?.filter((one) => one.error_group).at(-1);
  const isTryLast = (status.failed_try?.attempt ?? 0) > (attempt?.attempt ?? 0);
  const last = isTryLast ? status.failed_try : (attempt ?? status.past_attempts?.at(-1));
  return last?.text || words(last?.reason);
}
