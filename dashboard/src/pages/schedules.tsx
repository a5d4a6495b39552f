import { useLocation } from "wouter-preact";
import { useQuery } from "../api/query";
import type { Firing, Schedule } from "../api/types";
import { Action } from "../parts/actions";
import { Facts, Missing, Page } from "../parts/page";
import { TaskLink } from "../parts/links";
import { State } from "../parts/state";
import { Table, type Column } from "../parts/table";
import { count, duration, words } from "../parts/text";
import { Ago } from "../parts/time";

const whenOf = ({ spec }: Schedule) => (spec.cron.length ? spec.cron.join("; ") + (spec.time_zone ? ` (${spec.time_zone})` : "") : `every ${duration(spec.every_ms)}`);
/** In the schedule's own time zone: "2027-03-28 03:00:00 +02:00". */
const readable = (time: string) => time.replace("T", " ").replace(/(Z|[+-]\d\d:\d\d)$/, " $1");
const whatOf = ({ spec }: Schedule) => (spec.definition ? <a href={`definitions/${encodeURIComponent(spec.definition.name)}`}>{spec.definition.name}</a> : spec.plan ? `plan ${spec.plan.name ?? ""}` : spec.task?.title || spec.task?.type);

const columns: Column<Schedule>[] = [
  { name: "Schedule", width: "minmax(9rem, 1fr)", cell: (one) => <a href={`schedules/${encodeURIComponent(one.spec.name)}`}>{one.spec.name}</a> },
  { name: "When", width: "minmax(9rem, 1fr)", cell: whenOf, isExtra: true },
  { name: "Next run", width: "8.5rem", cell: (one) => (one.status.is_paused ? <State state="paused" /> : one.status.next_fire_at ? <Ago at={one.status.next_fire_at} /> : "ended") },
  { name: "Last run", width: "8.5rem", cell: (one) => (one.status.last_fire_at ? <Ago at={one.status.last_fire_at} /> : "") },
  { name: "Creates", width: "minmax(8rem, 2fr)", cell: whatOf, isExtra: true },
  { name: "Skipped", width: "5rem", cell: (one) => count(one.status.skipped), isNumber: true, isExtra: true },
];

export function SchedulesPage() {
  const list = useQuery<{ schedules: Schedule[]; next_after_name?: string }>("/schedules?limit=1000");
  return (
    <Page title="Schedules" name="Schedules">
      {list.data ? <Table label="Schedules" columns={columns} rows={list.data.schedules} keyOf={(one) => one.spec.name} height="calc(100vh - 12rem)" empty={<>No schedules. Create one with <code>hivectl schedule create NAME --every 10m -- COMMAND</code>.</>} /> : <Missing problem={list.problem} />}
      {list.data?.next_after_name && <p class="quiet">Showing the first 1,000.</p>}
    </Page>
  );
}

/** What a time has made, or why it made nothing. */
const Outcome = ({ one }: { one: Firing }) =>
  one.task_id ? (
    <>
      <TaskLink id={one.task_id} /> {one.state ? <State state={one.state} /> : <span class="quiet">purged</span>}
    </>
  ) : (
    <span>
      {one.skipped > 1 ? `skipped ${count(one.skipped)} times` : "skipped"}: {one.message}
    </span>
  );

export function SchedulePage({ name }: { name: string }) {
  const path = `/schedules/${encodeURIComponent(name)}`;
  const query = useQuery<{ schedule: Schedule; next: { unix_ms: number; local: string }[] }>(`${path}?next_count=10`);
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
          ["Overlap policy", words(spec.overlap) || "skip"],
          ["Runs", `${count(status.firings)} started, ${count(status.skipped)} skipped`],
          ["Active runs", status.under_way || undefined],
          ["Paused", status.is_paused && status.pause_text],
        ]}
      />
      <div class="columns">
        <section>
          <h2>Recent runs</h2>
          <ol class="plain">
            {[...status.recent].reverse().map((one) => (
              <li key={one.fire_at}>
                <time dateTime={one.fire_at}>{one.fire_time ? readable(one.fire_time) : new Date(one.fire_at).toLocaleString()}</time> <Outcome one={one} />
              </li>
            ))}
            {status.recent.length === 0 && <li class="quiet">No runs yet.</li>}
          </ol>
        </section>
        <section>
          <h2>Upcoming runs</h2>
          <ol class="plain">
            {next.map((one) => (
              <li key={one.unix_ms}>
                <time dateTime={one.local}>{readable(one.local)}</time> <Ago at={one.local} />
              </li>
            ))}
            {next.length === 0 && <li class="quiet">{status.is_paused ? "None: the schedule is paused." : "None: the schedule has ended."}</li>}
          </ol>
        </section>
      </div>
    </Page>
  );
}
