import { useMemo } from "preact/hooks";
import { useLocation } from "wouter-preact";
import { mayNot } from "../api/caller";
import type { JsonText } from "../api/json";
import { useQuery } from "../api/query";
import type { GetScheduleResponse, ListSchedulesResponse, Schedule, ScheduleFiring } from "../api/schema_types";
import { Action } from "../parts/actions";
import { shortArguments } from "../parts/names";
import { Facts, Missing, Page } from "../parts/page";
import { definitionPath, schedulePath } from "../parts/links";
import { scopeText } from "../parts/scope";
import { State } from "../parts/state";
import { Table, type Column } from "../parts/table";
import { count, duration, words } from "../parts/text";
import { Ago, Time } from "../parts/time";
import { Parameters } from "../plan/parameters";
import { RunGrid, type GridRun } from "../runs/grid";
import { DefinitionRuns, gridRunOf } from "../runs/history";
import { BackfillButton } from "../schedules/backfill";
import { CreateScheduleButton, EditScheduleButton } from "../schedules/form";

const whenOf = ({ spec }: Schedule) => (spec.cron.length ? `${spec.cron.join("; ")} (${spec.time_zone || "UTC"})` : `every ${duration(spec.every_ms)}`);
const ownTime = (time?: string) => time && `${time.replace("T", " ").replace(/([+-]\d\d:\d\d)$/, " $1").replace("Z", " UTC")} in the schedule's time zone`;
const whatOf = ({ spec }: Schedule) => (spec.definition ? <a href={definitionPath(spec.definition.name)}>{spec.definition.name}</a> : spec.plan ? `plan ${spec.plan.name ?? ""}` : spec.task?.title || spec.task?.type + (spec.task?.payload === undefined ? "" : `(${shortArguments(spec.task.payload)})`));

const runPath = ({ spec }: Schedule, run: ScheduleFiring) => `${spec.task ? "tasks" : "plans"}/${run.task_id}`;
/** The recent times that started a run which still exists, oldest first. */
const runsOf = ({ status }: Schedule) => status.recent.filter((one) => one.task_id && one.state);

/** The outcome of the newest run that has ended, or else the state of the first run. */
function lastRunOf(schedule: Schedule) {
  const run = schedule.status.last_finished ?? runsOf(schedule).at(-1);
  if (!run?.state) return <span class="quiet">{schedule.status.last_fire_at ? "unknown" : "none"}</span>;
  return (
    <a href={runPath(schedule, run)}>
      <State state={run.state} />
    </a>
  );
}

function historyOf(schedule: Schedule) {
  const states = runsOf(schedule).map((one) => one.state);
  const text = `Oldest first: ${states.join(", ")}`;
  return (
    states.length > 0 && (
      <span class="strip" role="img" aria-label={text} title={text}>
        {runsOf(schedule).map((one) => (
          <i key={one.task_id} class={one.state} />
        ))}
      </span>
    )
  );
}

const columns: Column<Schedule>[] = [
  { name: "Schedule", width: "minmax(9rem, 1fr)", cell: (one) => <a href={schedulePath(one.spec.name)}>{one.spec.name}</a> },
  { name: "Last result", width: "6.5rem", cell: lastRunOf },
  { name: "Next run", width: "8rem", cell: (one) => (one.status.is_paused ? <State state="paused" /> : one.status.next_fire_at ? <Ago at={one.status.next_fire_at} /> : "ended") },
  { name: "Last run", width: "8rem", cell: (one) => (one.status.last_fire_at ? <Ago at={one.status.last_fire_at} /> : ""), isExtra: true },
  { name: "Recent runs", width: "7rem", cell: historyOf, isExtra: true },
  { name: "When", width: "minmax(9rem, 2fr)", cell: whenOf, isExtra: true },
  { name: "Creates", width: "minmax(8rem, 2fr)", cell: whatOf, isExtra: true },
  { name: "Skipped", width: "5rem", cell: (one) => count(one.status.skipped), isNumber: true, isExtra: true },
];

export function SchedulesPage() {
  const list = useQuery<ListSchedulesResponse>("/schedules?limit=1000");
  return (
    <Page title="Schedules" name="Schedules" actions={<CreateScheduleButton />}>
      {list.data ? <Table label="Schedules" columns={columns} rows={list.data.schedules} keyOf={(one) => one.spec.name} height="calc(100vh - 12rem)" empty="No schedules yet." /> : <Missing problem={list.problem} />}
      {list.data?.next_after_name && <p class="quiet">Showing the first 1,000.</p>}
    </Page>
  );
}

/** One time of the schedule with the run that it started, or with the reason why it started none. */
function Firing({ schedule, one }: { schedule: Schedule; one: ScheduleFiring }) {
  const time = <Time at={one.fire_at} title={ownTime(one.fire_time)} />;
  return (
    <li>
      <State state={one.task_id ? (one.state ?? "purged") : "skipped"} />
      <span>
        {one.state ? <a href={runPath(schedule, one)}>{time}</a> : time}
        {!one.task_id && <small>{one.skipped > 1 ? `${count(one.skipped)} times: ${one.message}` : one.message}</small>}
      </span>
      {one.duration_ms > 0 && <span class="aside">took {duration(one.duration_ms)}</span>}
    </li>
  );
}

/** The grid of a schedule that has its own plan or task. Only its last ten times are known. */
function RecentGrid({ response }: { response: GetScheduleResponse }) {
  const runs = useMemo(() => {
    const { schedule } = response;
    const taskRun = (one: ScheduleFiring): GridRun => ({ href: runPath(schedule, one), state: one.state ?? "", created_at: one.fire_at ?? "", duration_ms: one.duration_ms, step_states: "", step_durations_ms: [] });
    return schedule.spec.task ? runsOf(schedule).map(taskRun).reverse() : response.runs.map(gridRunOf);
  }, [response]);
  if (runs.length === 0) return null;
  return (
    <section>
      <h2>Runs</h2>
      <RunGrid runs={runs} stepNames={response.step_names} />
    </section>
  );
}

export function SchedulePage({ name }: { name: string }) {
  const path = `/schedules/${encodeURIComponent(name)}`;
  const query = useQuery<GetScheduleResponse>(`${path}?next_count=10&with_steps=true`);
  const [, go] = useLocation();
  const told = query.data;
  if (!told)
    return (
      <Page title={name} name={name}>
        <Missing problem={query.problem} />
      </Page>
    );
  const { schedule, next } = told;
  const { status, spec } = schedule;
  return (
    <Page
      title={
        <>
          {name} {status.is_paused && <State state="paused" />}
        </>
      }
      name={name}
      actions={
        <>
          <Action label="Run now" operation="TriggerSchedule" path={`${path}/trigger`} done="Run triggered" onDone={query.reload} />
          <BackfillButton schedule={schedule} onDone={query.reload} />
          <EditScheduleButton name={name} onDone={query.reload} />
          {status.is_paused ? (
            <Action isMain label="Resume" operation="ResumeSchedule" path={`${path}/resume`} done="Schedule resumed" onDone={query.reload} />
          ) : (
            <Action label="Pause" operation="PauseSchedule" path={`${path}/pause`} body={{ message: "requested in the dashboard" }} done="Schedule paused" onDone={query.reload} />
          )}
          <Action label="Delete" operation="DeleteSchedule" method="DELETE" path={path} done={`Schedule ${name} deleted`} onDone={() => go("/schedules")} ask="The schedule will be deleted. The tasks and plans that it created are kept." />
        </>
      }
    >
      <Facts
        facts={[
          ["When", whenOf(schedule)],
          ["Creates", whatOf(schedule)],
          ["Scope", scopeText(status.scope)],
          ["Overlap policy", words(spec.overlap) || "skip"],
          ["Scheduled runs", `${count(status.firings)} started, ${count(status.skipped)} skipped`],
          ["Active runs", status.under_way || undefined],
          ["Waiting backfill runs", status.backfill_waiting || undefined],
          ["Paused", status.is_paused && status.pause_text],
        ]}
      />
      <Parameters values={spec.definition?.arguments as JsonText | undefined} />
      {spec.definition && !mayNot("ListDefinitionRuns") ? <DefinitionRuns name={spec.definition.name} schedule={name} /> : <RecentGrid response={told} />}
      <div class="columns">
        <section>
          <h2>Recent runs</h2>
          <ol class="feed">
            {[...status.recent].reverse().map((one) => (
              <Firing key={`${one.fire_at} ${one.task_id}`} schedule={schedule} one={one} />
            ))}
            {status.recent.length === 0 && <li class="quiet">No runs yet.</li>}
          </ol>
        </section>
        <section>
          <h2>Upcoming runs</h2>
          <ol class="feed">
            {next.map((one) => (
              <li key={one.unix_ms}>
                <span>
                  <Time at={one.local} title={ownTime(one.local)} />
                </span>
                <Ago at={one.local} />
              </li>
            ))}
            {next.length === 0 && <li class="quiet">{status.is_paused ? "None: the schedule is paused." : "None: the schedule has ended."}</li>}
          </ol>
        </section>
      </div>
    </Page>
  );
}
