// Removes the fields that the package adds to its tasks unasked, for a node that is too old to know them.
import type * as Api from "../generated/api.js";
import { DROPPED_FIELDS, HOLDERS } from "../generated/newer_fields.js";
import { hasCode, isNewerField, releaseOfLevel } from "./errors.js";
import { isRecord, parse, Raw } from "./json.js";
import { type Logger, warnOnce } from "./logger.js";
import { IGNORED_SOURCE } from "./source_hashes.js";

/** The highest rules level that a node can have if it has refused such a field. Undefined for any other error. */
export function levelOfOlderNode(error: unknown): number | undefined {
  if (!hasCode(error, "invalid_argument") || !isNewerField(error)) return undefined;
  const field = DROPPED_FIELDS[error.field.slice(error.field.lastIndexOf(".") + 1)];
  return field && field.since - 1;
}

/**
 * A copy of a request's body or a child, without those of these fields that came after the rules level `level`. Logs
 * once what each removal means. The labels of hooks become ordinary ones.
 */
export function fitToLevel<Value>(value: Value, level: number, logger: Logger): Value {
  if (value instanceof Raw) return fitToLevel(parse(value.text) as Value, level, logger);
  if (Array.isArray(value)) return value.map((one) => fitToLevel(one, level, logger)) as Value;
  if (!isRecord(value) || "toJSON" in value) return value;
  const copy: Record<string, unknown> = { ...value };
  for (const [name, { since, if_dropped }] of Object.entries(DROPPED_FIELDS)) {
    if (since <= level) continue;
    const dropped = copy[name];
    delete copy[name];
    if (!dropped) continue;
    if (if_dropped) warnOnce(logger, `a node is older than release ${releaseOfLevel(since)}, so ${if_dropped}`);
    if (name === "source_hash") warnOnce(logger, IGNORED_SOURCE);
    if (name === "context_labels") copy.labels = { ...dropped, ...(value as Api.TaskSpec).labels };
  }
  for (const name of HOLDERS) if (name in copy) copy[name] = fitToLevel(copy[name], level, logger);
  // An emptied policy would make it another request for the idempotency key.
  if (hasFields(value.retry) && !hasFields(copy.retry)) copy.retry = undefined;
  return copy as Value;
}

function hasFields(policy: unknown): boolean {
  return isRecord(policy) && Object.values(policy).some((one) => one !== undefined);
}
