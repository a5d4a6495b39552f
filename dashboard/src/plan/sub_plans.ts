import { useRef } from "preact/hooks";
import { useRead } from "../api/query";
import { get, Problem } from "../api/request";
import type { Task } from "../api/types";
import { type Outline, readOutline } from "./outline";

/** A sub-plan, and the step or item that runs it. */
export interface SubPlan {
  task: Task;
  outline: Outline;
}

async function readSubPlan(id: string, known: SubPlan[], signal: AbortSignal): Promise<SubPlan[]> {
  try {
    const task = await get<Task>(`/tasks/${id}`, signal);
    const plan = task.status.sub_plan?.plan_id;
    if (!plan) return [];
    return [
      { task, outline: await readOutline(plan, known.find((one) => one.outline.plan.id === plan)?.outline, signal) },
    ];
  } catch (failure) {
    // An old address may name a task that has been purged.
    if (failure instanceof Problem && failure.status === 404) return [];
    throw failure;
  }
}

/** Reads the sub-plans that `tasks` have started. They are returned by the task id of the step; for an item, of its array. */
export function useSubPlans(tasks: string[]): Map<string, SubPlan> {
  const known = useRef<SubPlan[]>([]);
  const { data } = useRead(tasks.join() || null, async (signal) =>
    (await Promise.all(tasks.map((id) => readSubPlan(id, known.current, signal)))).flat(),
  );
  // The others stay in the graph while a new one is being read.
  known.current = data ?? known.current;
  return new Map(
    known.current
      .filter((one) => tasks.includes(one.task.id))
      .map((one) => [one.task.array_task_id ?? one.task.id, one]),
  );
}
