import { useQuery } from "../api/query";
import { queryOf } from "../api/request";
import type { HungHandler, ListWorkersResponse } from "../api/schema_types";
import type { TaskList, Worker } from "../api/types";
import { Action } from "../parts/actions";
import { useFields } from "../parts/address";
import { TaskLink } from "../parts/links";
import { Facts, Json, Missing, Page } from "../parts/page";
import { PoolBars, poolsOf, sumPools } from "../parts/resources";
import { scopeText } from "../parts/scope";
import { Meter, State } from "../parts/state";
import { Table, type Column } from "../parts/table";
import { count, duration, pairs, plural } from "../parts/text";
import { Ago } from "../parts/time";
import { useVersions } from "../versions/move";
import { Versions } from "../versions/table";
import { taskColumns } from "./tasks";

/** The large task for which a worker keeps resources free. */
const Reservation = ({ worker }: { worker: Worker }) =>
  worker.reserved_task_id ? (
    <li>
      <span class="state scheduled">Reserved</span>
      <span>
        {worker.spec.name} keeps resources free for <TaskLink id={worker.reserved_task_id} />
      </span>
    </li>
  ) : null;

const versionOf = ({ spec, is_version_draining }: Worker) => spec.version && spec.version + (is_version_draining ? " (draining)" : "");

const troubleOf = (worker: Worker) => [worker.is_blocked && "blocked", worker.hung_handlers.length > 0 && `${count(worker.hung_handlers.length)} hung`].filter(Boolean).join(", ");

const Hung = ({ task_id, step, keeps_slot }: HungHandler) => (
  <p>
    {task_id && <TaskLink id={task_id} />} ({step ? `step ${step}` : keeps_slot ? "keeps its slot" : "no slot"})
  </p>
);

function WorkerDetails({ worker, onDone }: { worker: Worker; onDone: () => void }) {
  const tasks = useQuery<TaskList>("/tasks" + queryOf({ worker_id: worker.id, limit: 1000 }));
  const { spec } = worker;
  const isThere = worker.state === "active" || worker.state === "draining";
  return (
    <section class="details">
      <h2>
        {spec.name} <State state={worker.state} />
        <span class="actions">
          {worker.state === "active" && <Action label="Drain" operation="DrainWorker" path={`/workers/${worker.id}/drain`} done={`${spec.name} is draining: it will finish its tasks and get no new ones`} onDone={onDone} />}
          {worker.state === "draining" && <Action label="Stop draining" operation="DrainWorker" path={`/workers/${worker.id}/drain`} body={{ undrain: true }} done={`${spec.name} is accepting tasks again`} onDone={onDone} />}
          {isThere && <Action label="Remove" operation="DeregisterWorker" method="DELETE" path={`/workers/${worker.id}`} done={`Worker ${spec.name} removed`} onDone={onDone} ask="The worker's tasks will be requeued immediately. A worker that is still running will register again." />}
        </span>
      </h2>
      <PoolBars pools={poolsOf(worker)} />
      <Facts
        facts={[
          ["ID", <code>{worker.id}</code>],
          ["Version", versionOf(worker)],
          ["Last heartbeat", <Ago at={worker.last_heartbeat_at} />],
          ["Registered", <Ago at={worker.registered_at} />],
          ["Reserved for", worker.reserved_task_id && <TaskLink id={worker.reserved_task_id} />],
          ["Retires", isThere && worker.retires_at && <Ago at={worker.retires_at} />],
          ["Task types", spec.task_types.join(", ") || (worker.scope ? "any in its scope" : "any type")],
          ["Queues", spec.queues.join(", ") || (worker.scope ? "all in its scope" : "all")],
          ["Scope", worker.scope && `${scopeText(worker.scope)} (${worker.owner})`],
          ["Capabilities", spec.capabilities.join(", ")],
          ["Labels", pairs(spec.labels)],
          ["Grace period", spec.grace_ms ? duration(spec.grace_ms) : undefined],
          ["Blocked", worker.is_blocked && "One of its tasks keeps it from starting others, so it gets no new ones."],
          ["Hung tasks", worker.hung_handlers.length > 0 && worker.hung_handlers.map((one, index) => <Hung key={index} {...one} />)],
          ["Metadata", spec.metadata && <Json text={spec.metadata} />],
          ["Clock skew", Math.abs(worker.clock_skew_ms) > 1_000 && `${duration(Math.abs(worker.clock_skew_ms))} ${worker.clock_skew_ms > 0 ? "ahead" : "behind"}`],
        ]}
      />
      {tasks.data ? <Table label={`Tasks of ${spec.name}`} columns={taskColumns} rows={tasks.data.tasks} keyOf={(one) => one.id} height="50vh" empty="This worker is idle." /> : <Missing problem={tasks.problem} />}
    </section>
  );
}

export function WorkersPage() {
  const [fields, change] = useFields();
  const open = fields.get("open");
  const isAll = fields.get("all") === "true";
  const list = useQuery<ListWorkersResponse>("/workers?limit=1000");
  const versions = useVersions();
  const known = list.data?.workers ?? [];
  const workers = known.filter((one) => isAll || one.state !== "gone" || one.id === open);
  const chosen = known.find((one) => one.id === open);
  const resources: Column<Worker> = { name: "Resources", width: "minmax(26rem, 5fr)", cell: (one) => <PoolBars pools={poolsOf(one)} most={3} />, isExtra: true };
  const version: Column<Worker> = { name: "Version", width: "minmax(7rem, 1.5fr)", cell: versionOf, isExtra: true };
  const trouble: Column<Worker> = { name: "Trouble", width: "9rem", cell: (one) => troubleOf(one) && <span class="state hanging">{troubleOf(one)}</span> };
  const columns: Column<Worker>[] = [
    {
      name: "Worker",
      width: "minmax(7rem, 2fr)",
      cell: (one) => (
        <button type="button" class="link-like" aria-expanded={one.id === open} onClick={() => change({ open: one.id === open ? null : one.id })}>
          {one.spec.name}
        </button>
      ),
    },
    { name: "State", width: "5.5rem", cell: (one) => <State state={one.state} /> },
    ...(workers.some((one) => one.spec.version) ? [version] : []),
    { name: "Slots", width: "minmax(8rem, 1fr)", cell: (one) => <Meter used={one.slots_used} of={one.spec.slots} label={`Slots of ${one.spec.name}`} /> },
    ...(workers.some(troubleOf) ? [trouble] : []),
    ...(workers.some((one) => poolsOf(one).length > 0) ? [resources] : []),
    { name: "Last heartbeat", width: "7.5rem", cell: (one) => (one.ended_at ? <Ago at={one.ended_at} /> : <Ago at={one.last_heartbeat_at} />), isExtra: true },
    { name: "Task types", width: "minmax(7rem, 2fr)", cell: (one) => one.spec.task_types.join(", ") || "any type", isExtra: true },
    { name: "Prefetched", width: "5rem", cell: (one) => count(one.tasks_ahead), isNumber: true, isExtra: true },
  ];
  const active = workers.filter((one) => one.state === "active");
  const slots = active.reduce((sum, one) => sum + one.spec.slots, 0);
  const gone = known.filter((one) => one.state === "gone").length;
  return (
    <Page title="Workers" name="Workers">
      {list.data ? (
        <>
          <p>
            {plural(active.length, "active worker")} with {plural(slots, "slot")}.{" "}
            {gone > 0 && (
              <label class="check">
                <input type="checkbox" checked={isAll} onChange={(event) => change({ all: event.currentTarget.checked ? "true" : null })} /> Show {plural(gone, "worker")} that left
              </label>
            )}
          </p>
          <PoolBars pools={sumPools(active)} />
          <ul class="feed reservations">
            {workers.map((one) => (
              <Reservation key={one.id} worker={one} />
            ))}
          </ul>
          <Versions query={versions} onChange={list.reload} />
          {Boolean(versions.data?.versions.length) && <h2>All workers</h2>}
          {chosen && <WorkerDetails key={chosen.id} worker={chosen} onDone={list.reload} />}
          <Table label="Workers" columns={columns} rows={workers} keyOf={(one) => one.id} height="calc(100vh - 12rem)" empty={<>No workers are connected, so no tasks can run. Start one with <code>hive-worker</code>.</>} />
          {list.data.next_after_id && <p class="quiet">Showing the first 1,000.</p>}
        </>
      ) : (
        <Missing problem={list.problem} />
      )}
    </Page>
  );
}
