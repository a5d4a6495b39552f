import type { Retention } from "../api/schema_types";
import { duration } from "./text";

/** "completed 1 h, failed 30 d, otherwise 7 d". `otherMs` applies to the outcomes that have no time of their own. */
export function retentionText(retention?: Retention, otherMs?: number): string {
  const outcomes = Object.entries({
    completed: retention?.completed_ms,
    failed: retention?.failed_ms,
    canceled: retention?.canceled_ms,
  });
  const parts = outcomes.flatMap(([outcome, ms]) => (ms ? `${outcome} ${duration(ms)}` : []));
  if (otherMs && parts.length < outcomes.length)
    parts.push(`${parts.length > 0 ? "otherwise " : ""}${duration(otherMs)}`);
  return parts.join(", ");
}
