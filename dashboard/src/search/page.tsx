// Finds anything by its id, by part of its name, or by its labels.
import type { ComponentChildren } from "preact";
import { useState } from "preact/hooks";
import { Redirect } from "wouter-preact";
import { caller, may } from "../api/caller";
import { useQuery, useRead } from "../api/query";
import { get, queryOf } from "../api/request";
import { planPages, taskPages, useScan, type ReadPage, type Scan } from "../api/scan";
import type { LimitView, Plan, QueueView, Schedule, Task, Worker } from "../api/types";
import type { Definition } from "../api/workflow_types";
import { useFields } from "../parts/address";
import { definitionPath, schedulePath, taskPath } from "../parts/links";
import { isNamedByCall } from "../parts/names";
import { Missing, Page } from "../parts/page";
import { State } from "../parts/state";
import { TaskName } from "../parts/task_name";
import { pairs, plural } from "../parts/text";
import { Ago } from "../parts/time";
import { shownState } from "../task/parking";
import { lastErrorOf } from "../task/retries";
import { type ArgumentSearch, searchArguments, tasksByType } from "./calls";
import { idOf, labelsOf } from "./terms";

const shownMax = 10;

interface Match {
  name: ComponentChildren;
  href: string;
  state?: string;
  note?: string;
  at?: string;
  /** The list of the matches like this one, if that is not the list of its source. */
  all?: string;
}

/** Pages of a list that the node cannot filter. `cursor` names its parameter, which the response has with "next_" in front. */
function listPages<Item>(
  operation: string,
  list: string,
  cursor: string,
  toMatch: (item: Item) => Match | false,
): ReadPage<Match> {
  return async (next, signal) => {
    if (!may(operation)) return { items: [] };
    const page = await get<Record<string, unknown>>(`/${list}${queryOf({ limit: 1_000, [cursor]: next })}`, signal);
    return {
      items: (page[list] as Item[]).flatMap((item) => toMatch(item) || []),
      next: page[`next_${cursor}`] as string | undefined,
    };
  };
}

function mapPages<Item>(read: ReadPage<Item>, toMatch: (item: Item) => Match | false): ReadPage<Match> {
  return async (next, signal) => {
    const page = await read(next, signal);
    return { ...page, items: page.items.flatMap((item) => toMatch(item) || []) };
  };
}

const taskMatch = (task: Task): Match => ({
  name: <TaskName task={task} prefersStep />,
  href: taskPath(task),
  state: shownState(task),
  note: [!isNamedByCall(task) && task.spec.type, pairs(task.spec.labels)].filter(Boolean).join(" · "),
  at: task.status.created_at,
});
const planMatch = (plan: Plan): Match => ({
  name: plan.spec.name || plan.id,
  href: `plans/${plan.id}`,
  state: plan.status.state,
  at: plan.status.created_at,
});

/** What is searched, in the order of the results. `all` is the list that has every match. */
function sourcesOf(text: string): { title: string; read: ReadPage<Match>; all: string }[] {
  const has = (name = "") => name.toLowerCase().includes(text.toLowerCase());
  const labels = labelsOf(text);
  const hasLabels = ({ spec }: Worker) =>
    labels.length > 0
      ? labels.every((label) => Object.entries(spec.labels).some((pair) => pair.join("=") === label))
      : Object.values(spec.labels).some(has);
  // The task list filters by whole labels, so "Show all" leads to the label that the newest match has.
  const labelMatch = (task: Task): Match => ({
    ...taskMatch(task),
    all: `tasks${queryOf({
      label:
        labels[0] ??
        Object.entries(task.spec.labels)
          .find(([, value]) => has(value))
          ?.join("="),
    })}`,
  });
  const newest = { newest_first: true, limit: shownMax + 1 };
  return [
    {
      title: "Definitions",
      all: "definitions",
      read: listPages<Definition>(
        "ListDefinitions",
        "definitions",
        "after_name",
        ({ name, description }) => has(name) && { name, href: definitionPath(name), note: description },
      ),
    },
    {
      title: "Schedules",
      all: "schedules",
      read: listPages<Schedule>(
        "ListSchedules",
        "schedules",
        "after_name",
        ({ spec }) => has(spec.name) && { name: spec.name, href: schedulePath(spec.name) },
      ),
    },
    {
      title: "Workers",
      all: "workers",
      read: listPages<Worker>(
        "ListWorkers",
        "workers",
        "after_id",
        (one) =>
          (has(one.spec.name) || hasLabels(one)) && {
            name: one.spec.name,
            href: `workers?open=${one.id}`,
            state: one.state,
            note: pairs(one.spec.labels),
          },
      ),
    },
    {
      title: "Queues",
      all: "queues",
      read: listPages<QueueView>(
        "ListQueues",
        "queues",
        "after_name",
        ({ queue: { name } }) => has(name) && { name, href: `tasks${queryOf({ queue: name })}` },
      ),
    },
    {
      title: "Limits",
      all: "queues",
      read: listPages<LimitView>(
        "ListLimits",
        "limits",
        "after_name",
        ({ limit: { name } }) => has(name) && { name, href: `limits/${encodeURIComponent(name)}` },
      ),
    },
    {
      title: "Plans",
      all: `plans${queryOf({ name_contains: text })}`,
      read: mapPages(planPages({ name_contains: text, limit: shownMax + 1 }), planMatch),
    },
    {
      title: "Tasks and plans by label",
      all: "tasks",
      read: mapPages(
        taskPages({ ...newest, ...(labels.length > 0 ? { label: labels } : { label_contains: text }) }),
        labelMatch,
      ),
    },
    // A plan's own task usually has the plan's name as its title, and is then listed under Plans. These pages are larger, to get past such tasks.
    {
      title: "Tasks",
      all: `tasks${queryOf({ title_contains: text })}`,
      read: mapPages(
        taskPages({ ...newest, limit: 200, title_contains: text }),
        (task) => !task.status.is_plan_parent && taskMatch(task),
      ),
    },
    {
      title: "Tasks by function or type",
      all: "tasks",
      read: mapPages(
        tasksByType(text, shownMax + 1),
        (task) =>
          !task.status.is_plan_parent &&
          !has(task.spec.title) &&
          !has(task.step_name) && { ...taskMatch(task), all: `tasks${queryOf({ type: task.spec.type })}` },
      ),
    },
    {
      title: "Tasks by error",
      all: `tasks${queryOf({ error_contains: text })}`,
      read: mapPages(taskPages({ ...newest, error_contains: text }), (task) => ({
        ...taskMatch(task),
        note: lastErrorOf(task),
      })),
    },
  ];
}

function Matches({
  title,
  all,
  found,
  most = shownMax,
}: {
  title: string;
  all?: string;
  found: Scan<Match>;
  most?: number;
}) {
  if (found.items.length === 0 && !found.problem) return null;
  return (
    <section aria-label={title}>
      <h2>{title}</h2>
      {found.problem && <Missing problem={found.problem} />}
      <ul class="feed">
        {found.items.slice(0, most).map((one) => (
          <li key={one.href}>
            {one.state && <State state={one.state} />}
            <span>
              <a href={one.href}>{one.name}</a> <small class="quiet">{one.note}</small>
            </span>
            {one.at && <Ago at={one.at} />}
          </li>
        ))}
      </ul>
      {all && found.items.length > most && <a href={found.items[0].all ?? all}>Show all</a>}
    </section>
  );
}

const hint: ComponentChildren = (
  <p class="quiet">
    Search for an id, for part of a name, title, function, argument, error or label value, or for whole labels, such as{" "}
    <code>team=shop env=prod</code>.
  </p>
);

function Results({ text }: { text: string }) {
  const sources = sourcesOf(text);
  // The number of sources is fixed, and so is that of these hooks.
  const scans = sources.map((one) => useScan(one.read, shownMax + 1));
  const [before, setBefore] = useState<ArgumentSearch>();
  const [most, setMost] = useState(shownMax);
  const round = useRead(`arguments ${before?.next}`, (signal) => searchArguments(text, before, signal), false);
  const calls = round.data ?? before;
  const byArgument = { items: calls?.items.map(taskMatch) ?? [], isDone: !round.isLoading, problem: round.problem };
  const isDone = [...scans, byArgument].every((one) => one.isDone);
  const isEmpty = isDone && [...scans, byArgument].every((one) => one.items.length === 0 && !one.problem);
  return (
    <div class="results" aria-busy={!isDone}>
      {sources.map((one, at) => (
        <Matches key={one.title} title={one.title} all={one.all} found={scans[at]} />
      ))}
      <Matches title="Tasks by argument" found={byArgument} most={most} />
      {byArgument.items.length > most && (
        <button type="button" class="link-like" onClick={() => setMost(most + 5 * shownMax)}>
          Show more
        </button>
      )}
      {calls?.next && byArgument.items.length <= most && (
        <p class="quiet">
          Arguments were searched in the newest {plural(calls.searched, calls.type ? `${calls.type} task` : "task")}.{" "}
          <button type="button" disabled={round.isLoading} onClick={() => setBefore(calls)}>
            Search older tasks
          </button>
        </p>
      )}
      <p class="empty" role="status">
        {isEmpty ? "Nothing matches." : isDone ? "" : "Searching…"}
      </p>
      {isEmpty && hint}
    </div>
  );
}

/** Goes straight to what has this id. If nothing does, the text may still be part of a name. */
function ById({ id, text }: { id: string; text: string }) {
  const isWorker = id.startsWith("worker-");
  const { data, problem } = useQuery<Task>(`/${isWorker ? "workers" : "tasks"}/${id}`, false);
  if (data) return <Redirect to={isWorker ? `/workers?open=${id}` : `/${taskPath(data)}`} replace />;
  return problem?.status === 404 || problem?.status === 400 ? <Results text={text} /> : <Missing problem={problem} />;
}

export function SearchPage() {
  const [fields] = useFields();
  const text = fields.get("q")?.trim() ?? "";
  const id = idOf(text);
  return (
    <Page title={text ? `Results for “${text}”` : "Search"} name={text || "Search"}>
      {!text ? (
        hint
      ) : !caller.value ? (
        <Missing />
      ) : id ? (
        <ById key={text} id={id} text={text} />
      ) : (
        <Results key={text} text={text} />
      )}
    </Page>
  );
}
