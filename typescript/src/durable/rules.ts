// Chooses the policy of one attempt: some of its traits come from the run, and the others from the code.
import { HiveError } from "../base/errors.js";
import { isWorkflow, type TaskRef } from "../base/target.js";
import type * as Api from "../generated/api.js";
import { type Policy, policyOf } from "./machine/policy.js";

/** The journal protocol that this package implements. */
export const JOURNAL_LEVEL = 21;

/** Throws for a call that older nodes do not know. */
export function requireLevel(policy: Policy, what: string): void {
  if (policy.hasLevel) return;
  throw new HiveError("failed_precondition", `${what} needs release 1.2.0 or later on all nodes`);
}

/** Where an attempt runs: on a worker, which may replay always, in a direct call, or in a dry run. */
export type Mode = "worker" | "replay_always" | "local" | "dry";

/** Selects the rows of the table of policies. */
export function policyFor(task: TaskRef, assignment: Api.TaskAssignment, mode: Mode): Policy {
  const { onChange, onBug, keepLimits } = task.config;
  const hasLimits = Boolean(assignment.spec.limits?.length);
  return policyOf({
    workflow: isWorkflow(task),
    structured: assignment.is_structured,
    warn: onChange === "warn",
    fail: onChange === "fail",
    strict: onChange === "strict",
    parks: onBug === "park",
    limits: hasLimits && !keepLimits,
    kept_limits: hasLimits && keepLimits,
    replay_always: mode === "replay_always",
    old_journal: !assignment.step_key_prefix,
    old_node: (assignment.journal_level ?? 0) < JOURNAL_LEVEL,
    local: mode === "local",
    dry: mode === "dry",
  });
}
