// What an operator should look at, each with a link to it.
import type { ComponentChildren } from "preact";
import { cluster } from "../api/live";
import { type Query, useQuery, useRead } from "../api/query";
import { queryOf } from "../api/request";
import { type Found, scan, taskPages } from "../api/scan";
import type {
  ErrorGroup,
  GetDemandResponse,
  GetTypeStatsResponse,
  ListHoldsResponse,
  ListPlansResponse,
  ListWorkersResponse,
  TypeStats,
} from "../api/schema_types";
import type { Hold, Plan, Status, Task } from "../api/types";
import { FailedPlans, taskPath } from "../parts/links";
import { Missing } from "../parts/page";
import { TaskName } from "../parts/task_name";
import { count, plural, words } from "../parts/text";
import { Ago } from "../parts/time";
import { failureOf, stateOfGroup } from "../task/lost_work";
import { needsOperator } from "../task/parking";
import { flagsOf, urgencyOf } from "../task_types/figures";
import { Findings, regressionText } from "../task_types/findings";
import { TypeLink } from "../task_types/period";
import { readFailures } from "./failures";

interface Item {
  key: string;
  kind: string;
  /** A class of the style sheet: something is broken, or something waits. */
  tone: "failed" | "waiting";
  text: ComponentChildren;
  at?: string;
  /** The type whose regression the text includes. */
  covers?: TypeStats;
}

const shownMax = 5;
/** The node finds these states by index, however many tasks have ended. */
const approvalFilter = { waits_for_approval: true, state: "blocked,leased,running" };
/** A bad deployment can park thousands of runs. So many are read and grouped. */
const parkedMax = 200;

/** The first few items, and a link to the rest. */
function limited(items: Item[], href: string, label: string, hasMore = false): Item[] {
  if (items.length === 0 || (items.length <= shownMax && !hasMore)) return items;
  return [...items.slice(0, shownMax), { ...items[0], key: href, at: undefined, text: <a href={href}>{label}</a> }];
}

function nodeItems(status: Status): Item[] {
  const node = cluster.value;
  const noWorkers =
    ["No workers", "The only worker is draining"][status.workers_draining] ??
    `All ${count(status.workers_draining)} workers are draining`;
  const items: [boolean, string, ComponentChildren][] = [
    [
      node !== null && node.role !== "standalone" && !node.leader_id,
      "Cluster",
      <>
        <a href="cluster">No leader</a>: writes stop until one is elected.
      </>,
    ],
    [
      status.workers_active === 0,
      "Workers",
      <>
        <a href="workers">{noWorkers}</a>: tasks stay queued until a worker is available.
      </>,
    ],
    [
      status.workers_lost > 0,
      "Workers",
      <a key="lost" href="workers">
        {plural(status.workers_lost, "worker")} lost
      </a>,
    ],
  ];
  return items.flatMap(([applies, kind, text], at) =>
    applies ? { key: `node ${at}`, kind, tone: "failed", text } : [],
  );
}

/** Points to the node's notices, of which the first is the most urgent. */
const noticeItems = ({ notices = [] }: Status): Item[] =>
  notices.slice(0, 1).map((first) => ({
    key: "notices",
    kind: "Node",
    tone: first.is_urgent ? "failed" : "waiting",
    text: <a href="cluster">{plural(notices.length, "notice")} for an operator</a>,
  }));

/** For a follower, whose notices leave out the workers. The list of workers comes from the leader. */
const hungWorkerItems = (workers: ListWorkersResponse["workers"]): Item[] =>
  workers
    .filter((one) => one.is_blocked || one.hung?.length)
    .map((one) => ({
      key: `hung ${one.id}`,
      kind: "Workers",
      tone: one.is_blocked ? "waiting" : "failed",
      text: (
        <>
          <a href={`workers?open=${one.id}`}>{one.spec.name}</a> {one.is_blocked ? "is blocked" : "has hung slots"}.
        </>
      ),
    }));

const webhookItems = (status: Status): Item[] =>
  (status.webhooks ?? [])
    .filter((one) => one.state === "failing" || one.events_given_up > 0)
    .map((one) => ({
      key: `webhook ${one.name}`,
      kind: "Webhook",
      tone: "failed",
      at: one.failing_since_at,
      text: (
        <>
          <a href="events?view=webhooks">Webhook {one.name}</a> is {one.state}
          {one.events_given_up > 0 && `, and gave up ${plural(one.events_given_up, "event")}`}.
        </>
      ),
    }));

const approvalItem = (task: Task, plan?: Plan): Item => ({
  key: task.id,
  kind: "Approval",
  tone: "waiting",
  at: task.status.updated_at,
  text: (
    <>
      <a href={taskPath(task)}>
        <TaskName task={task} prefersStep />
      </a>{" "}
      is waiting for approval{plan?.spec.name && ` in ${plan.spec.name}`}.
    </>
  ),
});

/** One item for each task type and error. */
function parkedItems(tasks: Task[], hasMore: boolean, flagged: TypeStats[]): Item[] {
  const byError = new Map<string, Task[]>();
  for (const task of tasks) {
    const parking = task.status.journal?.parking;
    // The node's group ignores the ids in a message.
    const group = parking?.cause === "step" && task.status.failed_try?.error_group;
    const key = JSON.stringify([task.spec.type, group || parking?.message, needsOperator(task)]);
    byError.set(key, [...(byError.get(key) ?? []), task]);
  }
  const groups = [...byError.values()].map(([first, ...others]) => ({
    first,
    others,
    covers: flagged.find((one) => one.type === first.spec.type && !one.retrying && !one.hanging && !one.stopped_ms),
  }));
  return groups.map(({ first, others, covers }) => ({
    covers,
    key: `parked ${first.id}`,
    kind: "Parked",
    tone: "failed",
    at: [first, ...others].map((one) => one.status.journal?.parking?.since_at).sort()[0],
    text: (
      <>
        {others.length === 0 ? (
          <>
            <a href={taskPath(first)}>
              <TaskName task={first} prefersStep />
            </a>{" "}
            is parked.
          </>
        ) : (
          <>
            {hasMore && "At least "}
            <a href={`tasks${queryOf({ is_parked: true, type: first.spec.type })}`}>
              {plural(others.length + 1, `${first.spec.type} run`)}
            </a>{" "}
            are parked.
          </>
        )}
        {covers && (
          <>
            {" "}
            <TypeLink type={covers.type} /> {regressionText(covers)}.
          </>
        )}
        <small>{first.status.journal?.parking?.message}</small>
        {needsOperator(first) && <small>Needs an operator's retry or cancel</small>}
      </>
    ),
  }));
}

/** Whether the item of a type stands for this group too. Lost work always has an item of its own. */
const coversGroup = (stats: TypeStats, group: ErrorGroup): boolean =>
  stats.is_failing && stats.type === group.type && stateOfGroup(group) === "failed";

/** The most urgent first. The worst type with each mark leads, so that one common error cannot hide the other marks. */
function flaggedTypes(types: TypeStats[]): TypeStats[] {
  const sorted = types.filter(urgencyOf).sort((left, right) => urgencyOf(right) - urgencyOf(left));
  const leading = ["hanging", "failing", "stopped", "slower", "waits_longer"].flatMap(
    (mark) => sorted.find((one) => flagsOf(one).includes(mark)) ?? [],
  );
  return [...new Set([...leading, ...sorted])];
}

/** For a task type that keeps failing, hangs, has stopped, runs or waits longer, or has tasks that wait for a retry. */
function typeItem(stats: TypeStats, errors: ErrorGroup[]): Item {
  const failed = errors.filter((group) => coversGroup(stats, group)).reduce((sum, group) => sum + group.count, 0);
  return {
    key: `type ${stats.type}`,
    kind: words(flagsOf(stats)[0]).replace(/^./, (letter) => letter.toUpperCase()),
    tone: "failed",
    text: <Findings stats={stats} subject={<TypeLink type={stats.type} />} failed={failed} />,
  };
}

const unmatchedItem = (group: GetDemandResponse["unmatched"][number]): Item => ({
  key: `unmatched ${group.task_id}`,
  kind: "No worker",
  tone: "waiting",
  text: (
    <>
      <a href={`tasks/${group.task_id}`}>{plural(group.count, `${group.type} task`)}</a>
      {group.queue && ` in queue ${group.queue}`} {group.count === 1 ? "fits" : "fit"} no worker.
      {group.version && <small>Needs version {group.version}</small>}
      {group.resources && <small>Needs {group.resources}</small>}
    </>
  ),
});

const holdItem = (hold: Hold): Item => ({
  key: `hold ${hold.name}`,
  kind: "Hold",
  tone: "waiting",
  at: hold.created_at,
  text: (
    <>
      <a href="queues">{hold.name}</a> is on hold.{hold.reason && <small>{hold.reason}</small>}
    </>
  ),
});

/** One item for each name, which leads to its newest failure. A sub-plan is left to the plan that runs it. */
function planItems(plans: Plan[], hasMore: boolean): Item[] {
  const byName = new Map<string, Plan[]>();
  for (const plan of plans) {
    const name = plan.spec.definition || plan.spec.name || plan.id;
    if (!plan.spec.parent_plan_id) byName.set(name, [...(byName.get(name) ?? []), plan]);
  }
  return [...byName].map(([name, [newest, ...older]]) => ({
    key: newest.id,
    kind: "Plan",
    tone: "failed",
    at: newest.status.finished_at,
    text: (
      <>
        <a href={`plans/${newest.id}`}>{name}</a> failed
        {older.length > 0 && ` ${hasMore ? "at least " : ""}${count(older.length + 1)} times`}.
        <small>{newest.status.reason_text}</small>
      </>
    ),
  }));
}

const errorItem = (group: ErrorGroup): Item => ({
  key: `error ${group.id}`,
  kind: "Error",
  tone: "failed",
  at: group.last_at,
  text: (
    <>
      <a href={`tasks${queryOf({ state: stateOfGroup(group), error_group: group.id, finished_after: "1h" })}`}>
        {plural(group.count, `${group.type} task`)} {failureOf(group)}
      </a>{" "}
      <FailedPlans group={group} most={1} />
      <small>{group.message || words(group.reason)}</small>
    </>
  ),
});

export function Attention({ status, stats }: { status: Status; stats: Query<GetTypeStatsResponse> }) {
  const approvals = useRead("approvals", (signal) =>
    scan(taskPages({ ...approvalFilter, limit: shownMax + 1 }), shownMax + 1, signal),
  );
  const asking = approvals.data?.items ?? [];
  // A step does not know its plan's name. One list has the names of all but the oldest active plans.
  const active = useQuery<ListPlansResponse>(
    asking.some((one) => one.status.plan_id) ? "/plans?state=running,waiting,paused&limit=200" : null,
  ).data;
  const hasParked = status.parked_tasks > 0;
  const parked = useRead<Found<Task>>(`parked ${hasParked}`, async (signal) =>
    hasParked ? taskPages({ is_parked: true, limit: parkedMax })(undefined, signal) : { items: [] },
  );
  const hasMoreParked = Boolean(parked.data?.next);
  const demand = useQuery<GetDemandResponse>("/demand?with_unmatched=true");
  const holds = useQuery<ListHoldsResponse>(`/holds?limit=${shownMax + 1}`);
  const isFollower = Boolean(cluster.value?.leader_id) && cluster.value?.leader_id !== cluster.value?.node_id;
  const workers = useQuery<ListWorkersResponse>(isFollower ? "/workers?limit=1000" : null).data?.workers ?? [];
  const failures = useRead("failures", readFailures);
  const hasMorePlans = failures.data?.hasMore ?? false;
  const flagged = flaggedTypes(stats.data?.types ?? []);
  const parkedRuns = parkedItems(parked.data?.items ?? [], hasMoreParked, flagged);
  const otherTypes = flagged.filter((one) => !parkedRuns.slice(0, shownMax).some((item) => item.covers === one));
  const errors = failures.data?.errors ?? [];
  const otherErrors = errors.filter((group) => !otherTypes.slice(0, shownMax).some((one) => coversGroup(one, group)));
  const items = [
    ...nodeItems(status),
    ...noticeItems(status),
    ...limited(hungWorkerItems(workers), "workers", "All workers"),
    ...limited(parkedRuns, "tasks?is_parked=true", `All ${plural(status.parked_tasks, "parked run")}`, hasMoreParked),
    ...limited(
      otherTypes.map((one) => typeItem(one, errors)),
      `${location.pathname}${location.search}#types`,
      `All ${plural(flagged.length, "affected type")}`,
    ),
    ...limited(
      asking.map((task) =>
        approvalItem(
          task,
          active?.plans.find((one) => one.id === task.status.plan_id),
        ),
      ),
      `tasks${queryOf(approvalFilter)}`,
      "All approvals",
    ),
    ...limited(demand.data?.unmatched.map(unmatchedItem) ?? [], "tasks?state=queued", "All queued tasks"),
    ...limited(holds.data?.holds.map(holdItem) ?? [], "queues", "All holds"),
    ...limited(webhookItems(status), "events?view=webhooks", "All webhooks"),
    ...limited(
      planItems(failures.data?.open ?? [], hasMorePlans),
      "plans?state=failed",
      "All failed plans",
      hasMorePlans,
    ),
    ...limited(otherErrors.map(errorItem), "tasks?view=errors&finished_after=1h", "All errors"),
  ];
  const unread = [approvals, parked, stats, demand, holds, failures].filter((one) => !one.data);
  return (
    <section aria-label="Needs attention" aria-busy={unread.length > 0}>
      <h2>Needs attention</h2>
      <ul class="feed">
        {items.map((one) => (
          <li key={one.key}>
            <span class={`state ${one.tone}`}>{one.kind}</span>
            <span>{one.text}</span>
            {one.at && <Ago at={one.at} />}
          </li>
        ))}
      </ul>
      {unread.length > 0 ? (
        <Missing problem={unread.find((one) => one.problem)?.problem} />
      ) : (
        items.length === 0 && (
          <p class="empty">
            All clear. No failed plan of the last 24 hours or task of the last hour is unresolved, and nothing waits for
            you.
          </p>
        )
      )}
    </section>
  );
}
