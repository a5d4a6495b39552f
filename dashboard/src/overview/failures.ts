// Recent failures, each listed once. The node also counts the array, plan or function that a failure brings down.
import { get, queryOf } from "../api/request";
import type { ErrorGroup, Task, TaskList } from "../api/types";
import { isRepaired, readFailedPlans } from "./failed_plans";

const recent = { state: "failed", finished_after: "1h", newest_first: true };
/** A group beyond these limits stays in the list, because it may hold a failure that nothing else shows. */
const groupsReadMax = 15;
const groupTasksMax = 200;

const keyOf = (group: ErrorGroup): string => `${group.id} ${group.count} ${group.last_at}`;
let lastRead = new Map<string, Task[]>();

/** The tasks of each group. A group is read again only when it has changed. */
async function readMembers(groups: ErrorGroup[], signal: AbortSignal): Promise<Map<string, Task[]>> {
  const members = new Map<string, Task[]>();
  for (const group of groups.filter((one) => one.count <= groupTasksMax).slice(0, groupsReadMax)) {
    const path = `/tasks${queryOf({ ...recent, error_group: group.id, limit: group.count })}`;
    members.set(keyOf(group), lastRead.get(keyOf(group)) ?? (await get<TaskList>(path, signal)).tasks);
  }
  lastRead = members;
  return members;
}

/** The failed plans, and the groups of errors that add something to them and to each other. */
export async function readFailures(signal: AbortSignal) {
  const [plans, { error_groups = [] }] = await Promise.all([
    readFailedPlans(signal),
    get<TaskList>(`/tasks${queryOf({ ...recent, with_error_groups: true, limit: 1 })}`, signal),
  ]);
  const groups = error_groups.filter((group) => !isRepaired(group, plans.repaired));
  const members = await readMembers(groups, signal);
  const failed = new Map([...members.values()].flat().map((task) => [task.id, task]));
  const arrays = new Set([...failed.values()].map((task) => task.array_task_id));
  const largeTypes = new Set(groups.filter((group) => group.count > groupTasksMax).map((group) => group.type));
  const open = new Set(plans.open.map((plan) => plan.id));
  const covered = new Set([
    ...plans.repaired,
    ...plans.open.filter((plan) => open.has(plan.spec.root_plan_id ?? plan.id)).map((plan) => plan.id),
  ]);

  const isShownElsewhere = ({ id, spec, status, items }: Task): boolean => {
    if (status.lost_work) return false;
    if (covered.has(status.plan_id ?? "")) return true;
    if (status.reason === "items_failed")
      return arrays.has(id) || ((items?.failed ?? 0) > groupTasksMax && largeTypes.has(spec.type ?? ""));
    const parentError = failed.get(status.parent?.task_id ?? "")?.status.reason_text;
    return Boolean(status.reason_text && parentError?.includes(status.reason_text));
  };
  return {
    ...plans,
    errors: groups.filter((group) => members.get(keyOf(group))?.filter(isShownElsewhere).length !== group.count),
  };
}
