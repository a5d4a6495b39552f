import { cluster, status } from "../api/live";
import { useQuery } from "../api/query";
import type { TaskList } from "../api/types";
import { Attention } from "../overview/attention";
import { Charts } from "../overview/charts";
import { Notices } from "../overview/notices";
import { Missing, Page } from "../parts/page";
import { taskPath } from "../parts/links";
import { Meter, State } from "../parts/state";
import { TaskName } from "../parts/task_name";
import { count, plural, short } from "../parts/text";
import { Ago } from "../parts/time";
import { shownState } from "../task/parking";
import { useTypeStats } from "../task_types/period";
import { TypeTable } from "../task_types/table";

export function OverviewPage() {
  const told = status.value;
  const recent = useQuery<TaskList>("/tasks?newest_first=true&limit=6");
  const stats = useTypeStats();
  if (!told)
    return (
      <Page title="Overview" name="Overview">
        <Missing />
      </Page>
    );
  const all: Record<string, number> = {};
  for (const { by_state } of told.tasks) for (const [state, value] of Object.entries(by_state)) all[state] = (all[state] ?? 0) + value;
  const heldUp = told.tasks.reduce((sum, one) => sum + one.held_up, 0);
  const activePlans = ["running", "paused", "failing", "canceling", "waiting"].reduce((sum, state) => sum + (told.plans_by_state[state] ?? 0), 0);
  return (
    <Page title="Overview" name="Overview">
      <ul class="cards">
        {["queued", "running", "scheduled", "blocked", "failed", "completed"].map((state) => (
          <li key={state}>
            <a href={`tasks?state=${state}`}>
              <b>{short((all[state] ?? 0) + (state === "running" ? (all.leased ?? 0) : 0))}</b>
              <State state={state} />
              {state === "queued" && heldUp > 0 && <small>{short(heldUp)} held by limits</small>}
            </a>
          </li>
        ))}
        <li>
          <a href="workers">
            <b>{count(told.workers_active)}</b>
            <span>{told.workers_active === 1 ? "worker" : "workers"}</span>
            {told.workers_draining > 0 && <small>{count(told.workers_draining)} draining</small>}
            {told.slots_hung > 0 && <small>{plural(told.slots_hung, "hung slot")}</small>}
            {told.slots_total > 0 && <Meter used={told.slots_used} of={told.slots_total} label="Slots used" />}
          </a>
        </li>
        <li>
          <a href="plans">
            <b>{short(activePlans)}</b>
            <span>{activePlans === 1 ? "active plan" : "active plans"}</span>
          </a>
        </li>
        {cluster.value && cluster.value.role !== "standalone" && (
          <li>
            <a href="cluster">
              <b>{cluster.value.leader_id ? `Node ${cluster.value.leader_id}` : "None"}</b>
              <span>leader</span>
              {cluster.value.leader_id === cluster.value.node_id && <small>max lag: {short(Math.max(...cluster.value.members.map((one) => one.lag)))} entries</small>}
            </a>
          </li>
        )}
      </ul>
      <div class="columns">
        <Attention status={told} stats={stats} />
        <section>
          <h2>Newest tasks</h2>
          {recent.data ? (
            <ul class="feed">
              {recent.data.tasks.map((one) => (
                <li key={one.id}>
                  <State state={shownState(one)} />
                  <span>
                    <a href={taskPath(one)}><TaskName task={one} prefersStep /></a>
                  </span>
                  <Ago at={one.status.created_at} />
                </li>
              ))}
              {recent.data.tasks.length === 0 && (
                <li class="quiet">
                  <span>
                    No tasks yet. Submit one from your code, or start one on the <a href="tasks">task list</a>.
                  </span>
                </li>
              )}
            </ul>
          ) : (
            <Missing problem={recent.problem} />
          )}
        </section>
      </div>
      <TypeTable stats={stats} status={told} />
      <Charts status={told} />
      <Notices status={told} />
    </Page>
  );
}
