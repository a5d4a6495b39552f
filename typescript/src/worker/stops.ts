// Why an attempt is asked to stop, and what it then reports.
import type { Body } from "../reports/reporter.js";

export const STOP_MESSAGES = {
  canceled: "the task was canceled, or has timed out",
  timed_out: "the task exceeded its run timeout",
  shut_down: "the worker is stopping",
  taken: "the worker's event loop is blocked",
};

export type StopReason = keyof typeof STOP_MESSAGES;

export function reportOfStop(reason: StopReason | undefined): Body {
  if (reason === "shut_down") return { returned: { why: "the worker stopped", is_workers_cause: true } };
  // The node counts an untouched task too if the worker has confirmed its start.
  if (reason === "taken") return { returned: { why: STOP_MESSAGES.taken, is_untouched: true, is_workers_cause: true } };
  if (reason !== "timed_out") return { canceled: {} };
  return { failed: { message: STOP_MESSAGES.timed_out, is_retryable: true, is_time_over: true } };
}
