// Chooses the policy and the retries of one attempt, from its run and from the options that its function declares.
import { atLeastZero, type Duration, milliseconds } from "../base/duration.js";
import { limitUse, splitRetry } from "../base/options.js";
import type { TaskRef } from "../base/target.js";
import type * as Api from "../generated/api.js";
import type { Link } from "./links/link.js";
import type { Mode, Policy } from "./machine/policy.js";
import { factsOf } from "./old_runs.js";

/** The journal protocol that this package implements, and the rules level that it needs of a cluster. */
export const JOURNAL_LEVEL = 23;
/** The tries of a step for which nobody has chosen a number. */
const STEP_ATTEMPTS = 10;

/** The length of a journal wait. A negative one counts as 0, because it may come from a past deadline. */
export function waitMs(duration: Duration | undefined, field: string, least = 0): number | undefined {
  if (duration === undefined) return undefined;
  return Math.max(milliseconds(atLeastZero(duration), field), least);
}

export function policyFor(task: TaskRef, assignment: Api.TaskAssignment, mode: Mode): Policy {
  const { onChange, keepLimits } = task.config;
  const { limits = [], unique } = assignment.spec;
  const hasLimits = limits.length > 0;
  return {
    mode,
    acceptsChangedArguments: onChange === "fail",
    ownsChildren: Boolean((hasLimits && keepLimits) || unique?.is_serial),
    lingers: mode === "worker" && (!hasLimits || Boolean(keepLimits)),
    ...factsOf(assignment),
  };
}

/** The most attempts that the task may use, whatever its sender has chosen. */
export function attemptsCeiling({ task }: Link): number {
  return task.options.maxAttempts || Number.POSITIVE_INFINITY;
}

function inheritedTries(link: Link): number {
  const { retry } = link.assignment.spec;
  const sent = retry?.has_default_attempts ? undefined : retry?.max_attempts;
  const chosen = Math.min(attemptsCeiling(link), sent || Number.POSITIVE_INFINITY);
  return Number.isFinite(chosen) ? chosen : STEP_ATTEMPTS;
}

/** Whether a step may park its run instead of failing after its tries, because nobody has chosen their number. */
export function keepsTrying({ task, assignment }: Link, own: Api.RetryPolicy | undefined): boolean {
  const { retry: sent } = assignment.spec;
  const isDefault = sent?.has_default_attempts || !sent?.max_attempts || sent.max_attempts === sent.fallback_attempts;
  return isDefault && !own?.max_attempts && !task.options.maxAttempts;
}

/** The retry policy to send with a step's failures. The node takes the missing fields from the task. */
export function stepRetry(link: Link, own: Api.RetryPolicy | undefined, isPersistent: boolean): Api.RetryPolicy {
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
