// One task type: its figures and charts, its errors, and its slowest tasks.
import { mayNot } from "../api/caller";
import { type Query, useQuery } from "../api/query";
import { queryOf } from "../api/request";
import type { GetTypeStatsResponse, TypeStats } from "../api/schema_types";
import type { Task, TaskList } from "../api/types";
import { taskPath } from "../parts/links";
import { Missing, Page } from "../parts/page";
import { State } from "../parts/state";
import { type Column, Table } from "../parts/table";
import { TaskName } from "../parts/task_name";
import { duration } from "../parts/text";
import { Ago } from "../parts/time";
import { Errors } from "../task/errors";
import { shownState } from "../task/parking";
import { TypeCharts } from "./charts";
import { Comparison } from "./comparison";
import { baselineOf, figures, flagsOf, periodOf } from "./figures";
import { Findings } from "./findings";
import { PeriodChoice, useFilterPeriod, useTypeStats } from "./period";

const slowestMax = 10;

const slowestColumns: Column<Task>[] = [
  {
    name: "Task",
    width: "minmax(14rem, 3fr)",
    cell: (one) => (
      <a href={taskPath(one)}>
        <TaskName task={one} />
      </a>
    ),
  },
  { name: "Run time", width: "6rem", cell: (one) => duration(one.status.ran_ms ?? 0), isNumber: true },
  { name: "Version", width: "minmax(4rem, 1fr)", cell: (one) => one.status.worker_version, isExtra: true },
  { name: "State", width: "6.5rem", cell: (one) => <State state={shownState(one)} />, isExtra: true },
];

function Slowest({ filter }: { filter: Record<string, string> }) {
  const { data, problem } = useQuery<TaskList>(
    `/tasks${queryOf({ ...filter, slowest_first: true, limit: slowestMax })}`,
  );
  if (!data) return <Missing problem={problem} />;
  return (
    <>
      <Table
        label="Slowest tasks"
        columns={slowestColumns}
        rows={data.tasks}
        keyOf={(one) => one.id}
        empty="No stored task has finished in this period."
      />
      {data.tasks.length === slowestMax && (
        <p>
          <a href={`tasks${queryOf({ ...filter, order: "slowest" })}`}>Show more</a>
        </p>
      )}
    </>
  );
}

function Versions({ stats: { type, versions } }: { stats: TypeStats }) {
  if (versions.length === 0) return null;
  return (
    <p class="actions quiet note">
      Tasks by worker version:
      {[...versions].reverse().map(({ version, first_seen_at }) => (
        <span key={`${version} ${first_seen_at}`}>
          <a href={`tasks${queryOf({ type, ran_on_version: version })}`}>{version}</a> (deployed{" "}
          <Ago at={first_seen_at} />)
        </span>
      ))}
    </p>
  );
}

function History({ query: { data, problem } }: { query: Query<GetTypeStatsResponse> }) {
  if (mayNot("GetTypeStats"))
    return <p class="empty">Figures and charts cover all queues, so they need a login without a scope.</p>;
  if (!data) return <Missing problem={problem} />;
  const [stats] = data.types;
  if (!stats)
    return (
      <p class="empty">
        This type has no recorded attempts in the last day.
        {data.untracked_attempts > 0 && " The history is full, so it may have left them out."}
      </p>
    );
  return (
    <>
      {flagsOf(stats).length > 0 && (
        <p class="problem">
          <Findings stats={stats} subject="This type" />
        </p>
      )}
      <ul class="cards figures" aria-label="Figures">
        {Object.values(figures).map((figure) => (
          <li key={figure.name}>
            {figure.name} <Comparison figure={figure} stats={stats} />
          </li>
        ))}
      </ul>
      {stats.current.covered_ms > 0 && (
        <p class="quiet note">
          These figures cover the {periodOf(stats)}.{" "}
          {stats.previous.covered_ms > 0
            ? `“Was” is the figure ${baselineOf(stats)}.`
            : "There is no baseline yet, so a slowdown is not marked."}
        </p>
      )}
      <TypeCharts stats={stats} now={data.now_at} />
      <Versions stats={stats} />
    </>
  );
}

export function TypePage({ type }: { type: string }) {
  const history = useTypeStats(type);
  const filter = { type, finished_after: useFilterPeriod(history.data?.types[0]) };
  const actions = (
    <>
      <a class="spaced" href={`tasks${queryOf({ type })}`}>
        All tasks
      </a>
      <PeriodChoice />
    </>
  );
  return (
    <Page title={`Type ${type}`} name={type} actions={actions}>
      <History query={history} />
      <div class="columns">
        <section aria-label="Errors">
          <h2>Errors</h2>
          <Errors
            fields={{ ...filter, with_retried: "true" }}
            empty="No stored task has failed an attempt in this period. Canceled tasks are left out."
          />
        </section>
        <section>
          <h2>Slowest tasks</h2>
          <Slowest filter={filter} />
        </section>
      </div>
    </Page>
  );
}
