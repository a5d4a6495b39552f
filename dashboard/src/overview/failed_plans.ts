// The plans that failed lately, and which of them a successful rerun has repaired.
import { get, queryOf } from "../api/request";
import type { ErrorGroup, ListPlansResponse } from "../api/schema_types";
import type { Plan } from "../api/types";

const failuresRead = 50;
/** A plan does not name its reruns, so they are looked for among this many of the newest plans. */
const laterRead = 1_000;

/** The ids of the failed plans that have a later, completed rerun: their own, or another one of the same first run. */
export function repairedPlans(failed: Plan[], later: Plan[]): Set<string> {
  const earlier = new Map([...failed, ...later].map((plan) => [plan.id, plan.spec.rerun_of_plan_id]));
  const firstRun = (id: string): string => (earlier.get(id) ? firstRun(earlier.get(id) as string) : id);
  const successes = later.filter((plan) => plan.status.state === "completed" && plan.spec.rerun_of_plan_id);
  // A sub-plan shares the fate of the outermost plan. Ids sort by age.
  const hasSuccess = (id: string) => successes.some((plan) => plan.id > id && firstRun(plan.id) === firstRun(id));
  return new Set(failed.filter((plan) => hasSuccess(plan.spec.root_plan_id ?? plan.id)).map((plan) => plan.id));
}

export async function readFailedPlans(signal: AbortSignal) {
  const list = async (filter: Parameters<typeof queryOf>[0]) =>
    (await get<ListPlansResponse>(`/plans${queryOf(filter)}`, signal)).plans;
  const failed = await list({ state: "failed", finished_after: "24h", limit: failuresRead });
  const oldest = failed.at(-1)?.status.created_at;
  const repaired = repairedPlans(
    failed,
    oldest ? await list({ state: "completed,canceled", created_after: oldest, limit: laterRead }) : [],
  );
  return { open: failed.filter((plan) => !repaired.has(plan.id)), repaired, hasMore: failed.length === failuresRead };
}

/** Whether every failure of the group is known to be a step of a repaired plan. */
export const isRepaired = (group: ErrorGroup, repaired?: Set<string>): boolean =>
  group.plans.filter((plan) => repaired?.has(plan.plan_id)).length === group.count;
