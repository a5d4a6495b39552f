import { invalid } from "./errors.js";
import type { Target, TaskRef } from "../authoring/task.js";

/** A task function as it is, or a type as a task function without schemas and options. */
export function refOf(target: Target<never, unknown>): TaskRef {
  if (typeof target === "string") return { type: target, options: {}, config: {}, handler: undefined };
  if (!target?.config) throw invalid("task", "must be a task function or the name of a type", "create it with task()");
  return target;
}
