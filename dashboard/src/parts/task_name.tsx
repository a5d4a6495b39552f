import { useSummary } from "../api/summaries";
import type { Task } from "../api/types";
import { isNamedByCall, shortArguments, taskTitle } from "./names";

/** The name of a task from a list. With `prefersStep`, a step shows its name even if it has a title. */
export function TaskName({ task, prefersStep }: { task: Task; prefersStep?: boolean }) {
  const path = isNamedByCall(task) && task.spec.payload === undefined ? `/tasks/${task.id}?with_payload=true` : null;
  // A durable function gets new arguments when it restarts.
  const summary = useSummary<Task>(
    path,
    (whole) => shortArguments(whole.spec.payload),
    task.status.journal?.generation,
  );
  return <>{(prefersStep && task.step_name) || taskTitle(task, path ? (summary ?? "…") : undefined)}</>;
}
