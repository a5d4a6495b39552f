// Finds the tasks, plans and signals that a durable function creates or sends outside its steps.
import { HiveError } from "../../base/errors.js";
import { type Activity, currentScope } from "../drivers/places.js";

const STEP_ADVICE = "move the call into ctx.step, or give it an idempotency key";
const CONSEQUENCES = {
  creates: `each replay would create another; use ctx.start or ctx.call, ${STEP_ADVICE}`,
  sends: `each replay would send it again; ${STEP_ADVICE}; to signal a child, use its handle from ctx.start`,
};
const WARNINGS_MAX = 20;

/** What each attempt has tried to create or send. */
const subjects = new WeakMap<Activity, Set<string>>();

/**
 * Reports a create or a send outside a step. In a workflow that is a bug, and this throws. A plain task that has a
 * journal only gets a warning, because release 1.1.0 allows the call.
 */
export function judgeCreate(verb: keyof typeof CONSEQUENCES, subject: string): void {
  const scope = currentScope();
  if (!scope || scope.step) return;
  const { activity } = scope;
  const { owner } = activity;
  const isRefused = owner.policy.isWorkflow;
  if (!isRefused && !owner.isDurable) return;
  // A scope can outlive its attempt in a shared socket or timer. But a workflow that catches the refusal also runs on.
  if (!activity.isFollowed && !(isRefused && subjects.has(activity))) return;
  const seen = subjects.get(activity) ?? new Set();
  subjects.set(activity, seen);
  const mistake = `${verb} ${subject} outside a step, so ${CONSEQUENCES[verb]}`;
  if (isRefused) {
    owner.replayer.bug(`the workflow ${mistake}`);
    throw new HiveError("failed_precondition", `the workflow ${mistake}`);
  }
  if (seen.has(subject) || seen.size >= WARNINGS_MAX) return;
  seen.add(subject);
  owner.warn(`the function ${mistake}`);
}
