// An app adds fields to its tasks that a node of release 1.2.0 refuses. Its tasks can run without them.
import type * as Api from "../generated/api.js";
import { isRecord, parse, Raw } from "./json.js";
import { type Logger, warnOnce } from "./logger.js";
import { ifAny } from "./options.js";

/** These fields, each with what happens without it. */
const FIELDS = {
  context_labels: "a repeated idempotency key needs the same labels from the submit hooks",
  fallback_attempts: "a task without maxAttempts gets the node's default instead of the app's",
  keeps_merged_key: "an outbox row that meets the holder of its unique key cannot be found, and may run again",
  keeps_signals: "a run that is canceled before it starts drops its signals",
};
/** The fields that lead from a request's body to them. No payload is among these. */
const HOLDERS = ["spec", "start", "plan", "document", "steps", "sub_plan", "sub_plans", "task", "retry", "unique"];

/** A copy of a request's body or a child, without these fields. The labels of hooks become ordinary ones. */
export function withoutAppFields<Value>(value: Value, logger: Logger): Value {
  if (value instanceof Raw) return withoutAppFields(parse(value.text) as Value, logger);
  if (Array.isArray(value)) return value.map((one) => withoutAppFields(one, logger)) as Value;
  if (!isRecord(value) || "toJSON" in value) return value;
  const copy: Record<string, unknown> = { ...value };
  for (const [name, consequence] of Object.entries(FIELDS)) {
    if (copy[name]) warnOnce(logger, `a node is older than release 1.3.0, so ${consequence}`);
    delete copy[name];
  }
  for (const name of HOLDERS) if (name in copy) copy[name] = withoutAppFields(copy[name], logger);
  const { labels, context_labels, retry } = value as Api.TaskSpec;
  if (context_labels) copy.labels = { ...context_labels, ...labels };
  // An empty one would make it another request for the idempotency key.
  if (retry?.fallback_attempts) copy.retry = ifAny(copy.retry as Api.RetryPolicy);
  return copy as Value;
}
