// An app adds fields to its tasks that a node of release 1.2.0 refuses. Its tasks can run without them.
import type * as Api from "../generated/api.js";
import { isRecord, parse, Raw } from "./json.js";
import { ifAny } from "./options.js";

/** The fields that lead from a request's body to its tasks. No payload is among them. */
const HOLDERS = ["spec", "start", "plan", "document", "steps", "sub_plan", "sub_plans", "task"];

export const OLDER_NODE_WARNING =
  "a node is older than release 1.3.0, so a task without maxAttempts gets the node's default instead of the app's";

/** A copy of a request's body or a child, without these fields. The labels of hooks become ordinary ones. */
export function withoutAppFields<Value>(value: Value): Value {
  if (value instanceof Raw) return withoutAppFields(parse(value.text) as Value);
  if (Array.isArray(value)) return value.map(withoutAppFields) as Value;
  if (!isRecord(value) || "toJSON" in value) return value;
  const copy: Record<string, unknown> = { ...value, context_labels: undefined, keeps_merged_key: undefined };
  const { labels, context_labels, retry, unique } = value as Api.TaskSpec;
  if (context_labels) copy.labels = { ...context_labels, ...labels };
  if (unique?.keeps_signals) copy.unique = { ...unique, keeps_signals: undefined };
  if (retry?.fallback_attempts) copy.retry = ifAny({ ...retry, fallback_attempts: undefined });
  for (const name of HOLDERS) if (name in copy) copy[name] = withoutAppFields(copy[name]);
  return copy as Value;
}
