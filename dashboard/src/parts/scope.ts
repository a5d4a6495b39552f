import type { TaskScope } from "../api/schema_types";

/** "types resize, mail.* in queue shop". Undefined if there is no scope. */
export function scopeText(scope?: Partial<TaskScope> | null): string | undefined {
  const { task_types = [], queues = [] } = scope ?? {};
  if (task_types.length + queues.length === 0) return undefined;
  const named = (kind: string, names: string[]) => `${kind}${names.length > 1 ? "s" : ""} ${names.join(", ")}`;
  const types = task_types.length > 0 ? named("type", task_types) : "any type but process";
  return `${types} in ${queues.length > 0 ? named("queue", queues) : "any queue"}`;
}

/** The names of a scope's list that are not prefixes. */
export const exactNames = (names: string[] = []) => names.filter((name) => !name.endsWith("*"));
