import { useMemo } from "preact/hooks";
import { activity, cluster, status } from "../api/live";
import { useQuery } from "../api/query";
import type { Hold, TaskList } from "../api/types";
import { Chart, type Line } from "../parts/chart";
import { Missing, Page } from "../parts/page";
import { TaskLink } from "../parts/links";
import { Meter, State, StateBar } from "../parts/state";
import { count, duration, plural, short, words } from "../parts/text";
import { Ago } from "../parts/time";

const periodSeconds = 5;
const perSecond = (value: number) => (value < 10 ? value.toFixed(1).replace(/\.0$/, "") : short(value)) + "/s";

function Charts() {
  // The last period is not over yet.
  const periods = activity.value.slice(0, -1);
  const [times, rates, waits] = useMemo(() => {
    const rate = (name: string, color: string, key: "created" | "completed" | "failed"): Line => ({ name, color, values: periods.map((one) => one[key] / periodSeconds) });
    const wait = (name: string, color: string, key: "wait_p50_ms" | "wait_p99_ms"): Line => ({ name, color, values: periods.map((one) => (one.started ? one[key] : null)) });
    return [
      periods.map((one) => Date.parse(one.begin_at) / 1_000),
      [rate("created", "--queued", "created"), rate("completed", "--completed", "completed"), rate("failed", "--failed", "failed")],
      [wait("p50", "--running", "wait_p50_ms"), wait("p99", "--scheduled", "wait_p99_ms")],
    ];
  }, [periods.length && periods[periods.length - 1].begin_at, periods.length]);
  if (periods.length < 2) return <p class="empty">No activity since this node started. Charts appear once there are tasks.</p>;
  const last = periods[periods.length - 1];
  return (
    <div class="columns">
      <section>
        <h2>Throughput</h2>
        <Chart times={times} lines={rates} unit={perSecond} least={1} summary={`In the last 5 s: ${perSecond(last.created / periodSeconds)} created, ${perSecond(last.completed / periodSeconds)} completed, ${perSecond(last.failed / periodSeconds)} failed`} />
      </section>
      <section>
        <h2>Queue wait time</h2>
        <Chart times={times} lines={waits} unit={duration} least={20} summary={`Wait time of recent tasks: p50 ${duration(last.wait_p50_ms)}, p99 ${duration(last.wait_p99_ms)}`} />
      </section>
    </div>
  );
}

/** What somebody should look at, each with the way to it. */
function Trouble() {
  const failed = useQuery<TaskList>("/tasks?state=failed&finished_after=1h&with_error_groups=true&limit=1");
  const held = useQuery<{ holds: Hold[] }>("/holds?limit=5");
  const asking = useQuery<TaskList>("/tasks?waits_for_approval=true&limit=5").data;
  const told = status.value;
  const groups = failed.data?.error_groups ?? [];
  const holds = held.data?.holds ?? [];
  const node = cluster.value;
  const isLeaderless = node !== null && node.role !== "standalone" && !node.leader_id;
  if (!told) return null;
  const webhooks = told.webhooks?.filter((one) => one.state === "failing" || one.events_given_up > 0) ?? [];
  const isFine = !asking?.tasks.length && webhooks.length === 0 && groups.length === 0 && holds.length === 0 && told.workers_lost === 0 && told.workers_active > 0 && !isLeaderless;
  return (
    <section>
      <h2>Needs attention</h2>
      {!failed.data || !held.data ? (
        <Missing problem={failed.problem ?? held.problem} />
      ) : (
        isFine && <p class="empty">All clear: no failed tasks in the last hour, no holds and no lost workers.</p>
      )}
      <ul class="trouble">
        {isLeaderless && (
          <li>
            <a href="cluster">No leader</a>: writes stop until one is elected.
          </li>
        )}
        {asking?.tasks.map((one) => (
          <li key={one.id}>
            <TaskLink id={one.id}>{one.step_name || one.spec.title || one.spec.type}</TaskLink> is waiting for approval.
          </li>
        ))}
        {asking?.tasks.length === 5 && (
          <li>
            <a href="tasks?waits_for_approval=true">All approvals</a>
          </li>
        )}
        {told.workers_active === 0 && (
          <li>
            <a href="workers">{["No workers", "The only worker is draining"][told.workers_draining] ?? `All ${count(told.workers_draining)} workers are draining`}</a>: tasks stay queued until a worker is available.
          </li>
        )}
        {told.workers_lost > 0 && (
          <li>
            <a href="workers">{plural(told.workers_lost, "worker")} lost</a>
          </li>
        )}
        {webhooks.map((one) => (
          <li key={one.name}>
            <a href="events?view=webhooks">Webhook {one.name}</a> is {one.state}
            {one.events_given_up > 0 && `, and gave up ${plural(one.events_given_up, "event")}`}
          </li>
        ))}
        {holds.map((one) => (
          <li key={one.name}>
            <a href="queues">{one.name}</a> is on hold{one.reason && `: ${one.reason}`}
          </li>
        ))}
        {groups.slice(0, 5).map((one) => (
          <li key={one.id}>
            <a href={`tasks?state=failed&error_group=${one.id}`}>{plural(one.count, `${one.type} task`)} failed</a>: {one.message || words(one.reason)} (<Ago at={one.last_at} />)
          </li>
        ))}
      </ul>
    </section>
  );
}

export function OverviewPage() {
  const told = status.value;
  const recent = useQuery<TaskList>("/tasks?newest_first=true&limit=8");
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
            <Meter used={told.slots_used} of={told.slots_total} label="Slots used" />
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
      <Charts />
      <div class="columns">
        <Trouble />
        <section>
          <h2>Newest tasks</h2>
          {recent.data ? (
            <ul class="plain">
              {recent.data.tasks.map((one) => (
                <li key={one.id}>
                  <State state={one.status.state} /> <TaskLink id={one.id}>{one.spec.title || one.step_name || one.spec.type}</TaskLink> <Ago at={one.status.created_at} />
                </li>
              ))}
              {recent.data.tasks.length === 0 && (
                <li class="quiet">
                  No tasks yet. Create one with <code>hivectl task create -- echo hello</code>.
                </li>
              )}
            </ul>
          ) : (
            <Missing problem={recent.problem} />
          )}
        </section>
      </div>
      {told.tasks.length > 1 && (
        <section>
          <h2>Tasks by type</h2>
          <ul class="types">
            {told.tasks
              .filter((one) => Object.values(one.by_state).some((value) => value > 0))
              .slice(0, 50)
              .map((one) => (
                <li key={one.type}>
                  <a href={`tasks?type=${encodeURIComponent(one.type)}`}>{one.type}</a>
                  <StateBar counts={one.by_state} label={one.type} />
                  <span class="quiet">{short(Object.values(one.by_state).reduce((sum, value) => sum + value, 0))}</span>
                </li>
              ))}
          </ul>
        </section>
      )}
    </Page>
  );
}
