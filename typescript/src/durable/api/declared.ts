// The options that a function declares. A task that was created by the name of its type has none of them.
import { limitUse, splitRetry } from "../../base/options.js";
import type * as Api from "../../generated/api.js";
import type { Link } from "../links/link.js";

/** The most attempts that the task may use, whatever its sender has chosen. */
export function attemptsCeiling({ task, policy }: Link): number {
  return (policy.hasEdition && task.options.maxAttempts) || Number.POSITIVE_INFINITY;
}

function inheritedTries(link: Link): number {
  const { retry } = link.assignment.spec;
  const sent = retry?.has_default_attempts ? undefined : retry?.max_attempts;
  const chosen = Math.min(attemptsCeiling(link), sent || Number.POSITIVE_INFINITY);
  return Number.isFinite(chosen) ? chosen : link.policy.stepAttempts;
}

/** The policy to send with a step's failures. The node takes the missing fields from the task. */
export function stepRetry(link: Link, own: Api.RetryPolicy | undefined, isPersistent: boolean): typeof own {
  if (!link.policy.hasEdition) return own;
  const [declared] = splitRetry(link.task.options);
  const stated = Object.entries(own ?? {}).filter(([, value]) => value !== undefined);
  return { ...declared, max_attempts: isPersistent ? undefined : inheritedTries(link), ...Object.fromEntries(stated) };
}

/** A warning for each declared limit or timeout that the task lacks. A worker cannot make up for those. */
export function missingOptions({ task: { options }, assignment: { spec } }: Link): string[] {
  const isMissing = {
    limits: options.limits?.some((limit) => !spec.limits?.some(({ name }) => name === limitUse(limit).name)),
    runTimeout: options.runTimeout && !spec.timeouts?.run_ms,
    totalTimeout: options.totalTimeout && !spec.timeouts?.total_ms,
    queueTimeout: options.queueTimeout && !spec.timeouts?.queue_ms,
  };
  return Object.entries(isMissing).flatMap(([option, isLacking]) => {
    const advice = `submit it through the function, or pass ${option} where it is created`;
    return isLacking ? [`the function declares ${option}, but this task was created without it; ${advice}`] : [];
  });
}
