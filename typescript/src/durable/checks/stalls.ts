// Describes a durable function that neither makes nor awaits a journal call for long, as when it waits for a lock.
import { failureOf } from "../../reports/failures.js";
import type { Link } from "../links/link.js";
import type { Policy } from "../machine/policy.js";

/** How long outside work may take. */
export const outsideMsOf = (policy: Policy): number => (policy.waitsLonger ? 60_000 : 10_000);

function causeOfStall({ activity }: Link, isCanceled: boolean): string {
  const advice = "if the function awaits a promise that a branch resolves, race it with that branch's result";
  const errors = [...activity.unhandled.values()];
  if (errors.length > 0)
    return `a branch that nobody is awaiting has thrown ${failureOf(errors[0]).message}; ${advice}`;
  if (isCanceled) return `the task was canceled, but a cancel reaches only code that awaits a journal call; ${advice}`;
  const cause = "if it waits for a shared lock, limiter or pool, a function that was suspended may still hold that";
  return `${cause}; a suspension runs no finally block, so take and release it inside a step`;
}

/** What to say of a function that has neither made nor awaited a journal call for so long, if that is too long. */
export function stallOf(link: Link, idleMs: number, isCanceled: boolean): string | undefined {
  const ms = outsideMsOf(link.policy);
  if (idleMs < ms) return undefined;
  const cause = causeOfStall(link, isCanceled);
  return `the function has neither made nor awaited a journal call for ${ms / 1000} s; ${cause}`;
}
