// A plan's failed steps with their errors, each a link to the step.
import { useQuery } from "../api/query";
import type { Plan, TaskList } from "../api/types";
import { count, plural, words } from "../parts/text";
import { StepLink } from "./selection";

/** `within`: the step that runs this plan, if it is shown as a sub-plan. */
export function Failures({ plan, within }: { plan: Plan; within?: string }) {
  const total = plan.steps_by_state.failed ?? 0;
  const failed =
    useQuery<TaskList>(total > 0 ? `/tasks?plan_id=${plan.id}&state=failed&limit=5` : null).data?.tasks ?? [];
  if (total === 0 || failed.length === 0) return null;
  return (
    <section class="failures">
      <h2>
        {plural(total, "step")} failed{within && " in its sub-plan"}
      </h2>
      <ul class="trouble">
        {failed.map((one) => (
          <li key={one.id}>
            <StepLink id={one.id} within={within}>
              {one.step_name}
            </StepLink>
            : {one.status.reason_text || words(one.status.reason)}
          </li>
        ))}
        {total > failed.length && (
          <li>
            <a href={`plans/${plan.id}?tab=steps`}>and {count(total - failed.length)} more</a>
          </li>
        )}
      </ul>
    </section>
  );
}

export function SubPlanFailures({ id, step }: { id: string; step: string }) {
  const plan = useQuery<{ plan: Plan }>(`/plans/${id}`).data?.plan;
  return plan ? <Failures plan={plan} within={step} /> : null;
}
