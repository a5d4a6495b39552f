// What a worker offers when it registers.
import { invalid } from "../base/errors.js";
import { hasEdition, isWorkflow, type TaskRef } from "../base/target.js";
import type * as Api from "../generated/api.js";

/** The features that let the node tell which signals and moves can have no effect. */
export function featuresOf(tasks: readonly TaskRef[]): string[] {
  const features = {
    declared_workflows: tasks.every((task) => hasEdition(task) || isWorkflow(task)),
    strict_calls: tasks.every(({ app }) => (app?.edition ?? 0) >= 2028),
  };
  return Object.entries(features).flatMap(([name, applies]) => (applies ? name : []));
}

/** From edition 2028, throws for a list or a pattern. Before that, the node warns of them. */
export function checkQueues({ queues }: Api.OpenSessionRequest, edition: number): void {
  const odd = queues?.find((name) => /[,*]/.test(name));
  if (odd === undefined || edition < 2028) return;
  const nextStep = 'give each queue separately, as in ["mail", "default"]';
  throw invalid("queues", `cannot be a list or a pattern, got '${odd}'`, nextStep);
}
