import { HiveError } from "../base/errors.js";
import { isWorkflow, type TaskRef } from "../base/target.js";
import type * as Api from "../generated/api.js";
import type { Query } from "../http/connection.js";
import type { Answer } from "../reports/advice.js";
import type { Body, Reporter } from "../reports/reporter.js";
import type { Key } from "./entries.js";
import { type Finding, type Policy, policyOf } from "./machine/policy.js";
import type { Fate } from "./machine/protocol.js";
import type { Activity } from "./scope.js";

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

/** What a driver needs of its attempt. A worker, a dry run and a direct call each implement this. */
export interface Link {
  readonly task: TaskRef;
  readonly assignment: Api.TaskAssignment;
  readonly policy: Policy;
  readonly reporter: Reporter;
  readonly services: { isDraining(): boolean; isFull(): boolean };
  readonly activity: Activity;
  /** Whether the function has an aborted signal. */
  readonly hasSeenStop: boolean;
  /** Sends a report, in order with the others. */
  ask(body: Body, onAnswer: (answer: Answer) => void): void;
  /** Tells the user that the function may not do what its code says. */
  warn(message: string): void;
  /** The same for a finding. A bug also comes in the attempt's last report. */
  noteFinding(finding: Finding): void;
  /** What becomes of the function if it throws this. */
  fateAfter(error: unknown): Fate;
  /** Makes sure that the uploads which a part of a report names are still stored. Undefined: nothing to wait for. */
  renewFiles(value: unknown): Promise<void> | undefined;
  readJournal(query: Query, signal: AbortSignal): Promise<Api.JournalPage>;
  /** Aborts the signal that the function has outside steps. */
  interrupt(): void;
  /** Gives the function a new signal, so that the steps that undo its work can run. */
  renewAbortSignal(): void;
  /** Ends the function as if it had thrown this. */
  raise(error: unknown): void;
  /** Ends the attempt without the function, whose open promises then never settle. */
  abandon(): void;
  /** In a direct call, this replaces a suspension. */
  waitInPlace?(keys: readonly Key[]): void;
  /** Gives a direct call the task function of a child, because a record names only its type. */
  noteChild?(task: TaskRef): void;
}
