import { useEffect, useRef, useState } from "preact/hooks";
import { mayNot } from "../api/caller";
import { farBehind, listen } from "../api/live";
import { useQuery } from "../api/query";
import { queryOf } from "../api/request";
import type { EventPage } from "../api/schema_types";
import type { HiveEvent } from "../api/types";
import { useFields } from "../parts/address";
import { clockTime, dateTime } from "../parts/clock";
import { Page, Tabs } from "../parts/page";
import { TaskLink, WorkerLink } from "../parts/links";
import { Table, type Column } from "../parts/table";
import { count, plural, words } from "../parts/text";
import { Webhooks } from "./webhooks";

const keptMax = 5_000;
const parts = ["task", "workflow", "worker", "queue", "limit", "schedule", "hold", "token", "webhook", "rule"] as const;

/** The part that says what has happened: its fields are those of its kind. */
const bodyOf = (event: HiveEvent) => (parts.map((part) => event[part]).find(Boolean) ?? {}) as Record<string, string | undefined>;

function About({ event }: { event: HiveEvent }) {
  const body = bodyOf(event);
  if (body.subject) return <span>{body.subject}</span>;
  if (body.task_id && event.task) return <TaskLink id={body.task_id} />;
  if (body.plan_id) return <a href={`plans/${body.plan_id}`}>{body.plan_name ?? body.plan_id}</a>;
  if (body.worker_id) return <WorkerLink id={body.worker_id} name={body.worker_name ?? body.worker_id} />;
  if (body.schedule_name) return <a href={`schedules/${encodeURIComponent(body.schedule_name)}`}>{body.schedule_name}</a>;
  return <span>{body.queue_name ?? body.limit_name ?? body.hold_name ?? body.webhook_name ?? body.token_name ?? body.command}</span>;
}

function reasonOf(event: HiveEvent): string {
  const { name, message, reason } = bodyOf(event);
  return name === "task.signals_dropped" ? `signals not taken (${message})` : message || words(reason);
}

const columns: Column<HiveEvent>[] = [
  { name: "Time", width: "4.5rem", cell: (one) => <time dateTime={one.time_at} title={dateTime(one.time_at)}>{clockTime(one.time_at)}</time> },
  { name: "Event", width: "minmax(9rem, 1fr)", cell: (one) => bodyOf(one).name },
  { name: "Subject", width: "minmax(10rem, 1.25fr)", cell: (one) => <About event={one} /> },
  { name: "Type", width: "minmax(6rem, 1fr)", cell: (one) => bodyOf(one).type ?? "", isExtra: true },
  { name: "Reason", width: "minmax(10rem, 2fr)", cell: reasonOf, isExtra: true },
  { name: "By", width: "minmax(8rem, 1fr)", cell: (one) => one.by ?? "", isExtra: true },
];

/** Each refresh shows all that came since the last one: 10,000 events a second are no more work than ten. */
const refreshInterval = 250;

function Log() {
  const [fields, change] = useFields();
  const filter = queryOf({ name: fields.getAll("name"), task_type: fields.get("task_type"), plan_id: fields.get("plan_id"), task_id: fields.get("task_id"), worker_id: fields.get("worker_id") }).slice(1);
  const [events, setEvents] = useState<HiveEvent[]>([]);
  const [isPaused, setPaused] = useState(false);
  const [waiting, setWaiting] = useState(0);
  const news = useRef<HiveEvent[]>([]);
  const total = useRef(0);
  const paused = useRef(false);
  paused.current = isPaused;

  // Where the log ends, and whether the node takes the filter: a stream with a wrong one would tell nothing at all.
  const after = fields.get("after");
  const end = useQuery<EventPage>(`/events?limit=1&after=${encodeURIComponent(after ?? farBehind)}&${filter}`, false);
  const isReady = end.data !== undefined;

  useEffect(() => {
    setEvents([]);
    news.current = [];
    total.current = 0;
    if (!end.data) return;
    // What happened just before comes along: an empty table tells nobody whether it works.
    const before = Math.max(0, Number(end.data.last_cursor.slice(1)) - 500);
    listen({ filter, after: after ?? `e${before}`, onEvent: (event) => (news.current.push(event), ++total.current) });
    const timer = setInterval(() => {
      if (news.current.length > keptMax) news.current = news.current.slice(-keptMax);
      setWaiting(news.current.length);
      if (paused.current || news.current.length === 0) return;
      const fresh = news.current.reverse();
      news.current = [];
      setEvents((known) => [...fresh, ...known].slice(0, keptMax));
    }, refreshInterval);
    return () => {
      clearInterval(timer);
      listen(null);
    };
  }, [filter, after, isReady]);

  const field = (name: string, label: string, hint: string) => (
    <label>
      {label}
      <input defaultValue={fields.get(name) ?? ""} key={fields.get(name) ?? ""} placeholder={hint} onChange={(event) => change({ [name]: event.currentTarget.value.trim() })} />
    </label>
  );
  return (
    <>
      <div class="filters" role="search">
        <button type="button" aria-pressed={isPaused} onClick={() => setPaused(!isPaused)}>
          {isPaused ? "Resume" : "Pause"}
        </button>
        <button type="button" onClick={() => change({ after: after ? null : "e0" })}>
          {after ? "Show latest" : "Show from the beginning"}
        </button>
        {field("name", "Event", "task.failed or plan.*")}
        {field("task_type", "Task type", "name")}
        {field("plan_id", "Plan", "task-…")}
        {field("task_id", "Task", "task-…")}
        {field("worker_id", "Worker", "worker-…")}
      </div>
      {end.problem && (
        <p class="problem" role="alert">
          {end.problem.message}
        </p>
      )}
      <Table label="Events" columns={columns} rows={events} keyOf={(one) => one.cursor} height="calc(100vh - 14rem)" empty={`No ${after ? "" : "recent "}events match the filter. New events appear automatically.`} />
      <p class="quiet" aria-live="off">
        {isPaused ? `Paused: ${plural(waiting, "new event")}.` : `${plural(total.current, "event")}, newest first. This page keeps the latest ${count(keptMax)}.`}
      </p>
    </>
  );
}

export function EventsPage() {
  const [fields, change] = useFields();
  const hasWebhooks = !mayNot("ListWebhooks");
  const isWebhooks = hasWebhooks && fields.get("view") === "webhooks";
  return (
    <Page title="Events" name="Events">
      {hasWebhooks && <Tabs names={{ log: "Log", webhooks: "Webhooks" }} open={isWebhooks ? "webhooks" : "log"} onOpen={(key) => change({ view: key === "webhooks" ? key : null }, true)} />}
      {isWebhooks ? <Webhooks /> : <Log />}
    </Page>
  );
}
