// Finds the tasks, plans and signals that a durable function creates or sends outside its steps.
import { HiveError } from "../../base/errors.js";
import { type Activity, currentScope } from "../drivers/places.js";

const STEP_ADVICE = "move the call into ctx.step, or give it an idempotency key";
const CONSEQUENCES = {
  creates: `each replay would create another; use ctx.start or ctx.call, ${STEP_ADVICE}`,
  sends: `each replay would send it again; ${STEP_ADVICE}; to signal a child, use its handle from ctx.start`,
};

/** The attempts that have been refused. */
const refused = new WeakSet<Activity>();

/** Parks a workflow that creates or sends outside a step, and throws. */
export function judgeCreate(verb: keyof typeof CONSEQUENCES, subject: string): void {
  const scope = currentScope();
  if (!scope || scope.step) return;
  const { activity } = scope;
  // A scope can outlive its attempt in a shared socket or timer. But a workflow that catches the refusal also runs on.
  if (!activity.isFollowed && !refused.has(activity)) return;
  refused.add(activity);
  const message = `the workflow ${verb} ${subject} outside a step, so ${CONSEQUENCES[verb]}`;
  activity.owner.replayer.bug(message);
  throw new HiveError("failed_precondition", message);
}
