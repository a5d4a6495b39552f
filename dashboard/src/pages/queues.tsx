import { useQuery } from "../api/query";
import type { GetLimitResponse, ListHoldsResponse, ListLimitsResponse, ListQueuesResponse } from "../api/schema_types";
import type { LimitView, QueueView, Rate } from "../api/types";
import { Action } from "../parts/actions";
import { dateTime } from "../parts/clock";
import { Missing, Page } from "../parts/page";
import { TaskLink } from "../parts/links";
import { retentionText } from "../parts/retention";
import { Meter } from "../parts/state";
import { Table, type Column } from "../parts/table";
import { count, duration, plural } from "../parts/text";
import { Ago } from "../parts/time";

const rateText = (rate?: Rate) => (rate ? `${count(rate.count)} per ${duration(rate.per_ms)}` : "");

export function QueuesPage() {
  const queues = useQuery<ListQueuesResponse>("/queues?limit=1000");
  const limits = useQuery<ListLimitsResponse>("/limits?limit=1000");
  const holds = useQuery<ListHoldsResponse>("/holds?limit=1000");
  const reload = () => (queues.reload(), holds.reload());
  const queueColumns: Column<QueueView>[] = [
    { name: "Queue", width: "minmax(8rem, 1fr)", cell: (one) => <a href={`tasks?queue=${encodeURIComponent(one.queue.name)}`}>{one.queue.name}</a> },
    { name: "Waiting", width: "5rem", cell: (one) => count(one.waiting), isNumber: true },
    { name: "Running", width: "minmax(7rem, 1fr)", cell: (one) => <Meter used={one.running} of={one.queue.max_running} label={`Running tasks in ${one.queue.name}`} /> },
    { name: "Oldest", width: "8.5rem", cell: (one) => (one.oldest_queued_at ? <Ago at={one.oldest_queued_at} /> : ""), isExtra: true },
    { name: "Workers", width: "5rem", cell: (one) => count(one.workers), isNumber: true, isExtra: true },
    { name: "Rate limit", width: "8rem", cell: (one) => rateText(one.queue.rate), isExtra: true },
    { name: "Retention", width: "minmax(8rem, 2fr)", cell: ({ queue }) => retentionText(queue.retention, queue.retention_ms), isExtra: true },
    {
      name: "",
      width: "5.5rem",
      cell: ({ queue }) =>
        queue.is_paused ? (
          <Action isMain label="Resume" operation="ResumeQueue" path={`/queues/${encodeURIComponent(queue.name)}/resume`} done={`Queue ${queue.name} resumed`} onDone={reload} />
        ) : (
          <Action label="Pause" operation="PauseQueue" path={`/queues/${encodeURIComponent(queue.name)}/pause`} body={{ message: "requested in the dashboard" }} done={`Queue ${queue.name} paused`} onDone={reload} />
        ),
    },
  ];
  const limitColumns: Column<LimitView>[] = [
    { name: "Limit", width: "minmax(8rem, 1fr)", cell: (one) => <a href={`limits/${encodeURIComponent(one.limit.name)}`}>{one.limit.name}</a> },
    { name: "In use", width: "minmax(8rem, 1fr)", cell: (one) => <Meter used={one.used} of={one.limit.total || (one.keys_in_use <= 1 ? one.limit.max_running : 0)} label={`Usage of ${one.limit.name}`} /> },
    { name: "Waiting", width: "6rem", cell: (one) => count(one.waiting), isNumber: true },
    { name: "Keys", width: "5rem", cell: (one) => count(one.keys_in_use), isNumber: true, isExtra: true },
    { name: "Maximum", width: "minmax(9rem, 1fr)", cell: (one) => (one.is_set ? [one.limit.max_running && `${count(one.limit.max_running)} per key`, one.limit.total && `${count(one.limit.total)} in total`, rateText(one.limit.rate)].filter(Boolean).join(", ") : "not set (unlimited)"), isExtra: true },
  ];
  const held = holds.data?.holds ?? [];
  return (
    <Page title="Queues and limits" name="Queues and limits">
      {held.length > 0 && (
        <section>
          <h2>Holds</h2>
          <ul class="trouble">
            {held.map((one) => (
              <li key={one.name}>
                <b>{one.name}</b>{one.reason && `: ${one.reason}`} <span class="quiet">(<Ago at={one.created_at} />{one.created_by && `, by ${one.created_by}`})</span>{" "}
                <Action label="Release" operation="ReleaseHold" method="DELETE" path={`/holds/${encodeURIComponent(one.name)}`} done={`Hold ${one.name} released`} onDone={reload} />
              </li>
            ))}
          </ul>
        </section>
      )}
      <section>
        <h2>Queues</h2>
        {queues.data ? <Table label="Queues" columns={queueColumns} rows={queues.data.queues} keyOf={(one) => one.queue.name} height="60vh" empty="All queues are empty." /> : <Missing problem={queues.problem} />}
      </section>
      <section>
        <h2>Limits</h2>
        {limits.data ? <Table label="Limits" columns={limitColumns} rows={limits.data.limits} keyOf={(one) => one.limit.name} height="60vh" empty={<>No limits. Set one with <code>hivectl limit set NAME --max-running N</code>.</>} /> : <Missing problem={limits.problem} />}
      </section>
    </Page>
  );
}

export function LimitPage({ name }: { name: string }) {
  const query = useQuery<GetLimitResponse>(`/limits/${encodeURIComponent(name)}?limit=1000`);
  const told = query.data;
  if (!told)
    return (
      <Page title={name} name={name}>
        <Missing problem={query.problem} />
      </Page>
    );
  const { limit, waiting, used, is_set } = told.limit;
  return (
    <Page title={`Limit ${name}`} name={name}>
      <p>
        {is_set ? [limit.max_running && `At most ${count(limit.max_running)} at a time${told.limit.keys_in_use > 1 ? " per key" : ""}`, limit.total && `${count(limit.total)} in total`, rateText(limit.rate)].filter(Boolean).join(", ") : "This limit is not set, so it delays no tasks"}
        . {count(used)} in use, {plural(waiting, "task")} waiting.
      </p>
      {told.keys.map((key) => (
        <section key={key.key ?? ""}>
          <h2>{key.key || (told.keys.length > 1 ? "No key" : "Holders")}</h2>
          <Meter used={key.used} of={key.max_running} label="Used" /> <span class="quiet">{plural(key.waiting, "task")} waiting</span>
          {key.state?.held_until_at && (
            <p class="problem">
              Put on hold by {key.state.held_by} until {dateTime(key.state.held_until_at)}: {key.state.hold_text}
            </p>
          )}
          <ul class="plain">
            {key.holders.map((one) => (
              <li key={one.task_id}>
                <TaskLink id={one.task_id} /> <span class="quiet">{one.units > 1 && `· ${plural(one.units, "unit")} `}· since <Ago at={one.since_at} /></span>
              </li>
            ))}
            {key.holders.length === 0 && <li class="quiet">No task holds this limit.</li>}
          </ul>
        </section>
      ))}
      {told.next_after_key && <p class="quiet">Showing the first 1,000 keys.</p>}
    </Page>
  );
}
