import { mayNot } from "../api/caller";
import { status } from "../api/live";
import { useQuery, useTasks } from "../api/query";
import { queryOf } from "../api/request";
import { taskStates, type Task, type TaskList } from "../api/types";
import { useFields } from "../parts/address";
import { Missing, Page, Tabs } from "../parts/page";
import { stepPath, TaskLink, typePath } from "../parts/links";
import { State } from "../parts/state";
import { Table, type Column } from "../parts/table";
import { TaskName } from "../parts/task_name";
import { plural, short, words } from "../parts/text";
import { Ago, Span } from "../parts/time";
import { Errors } from "../task/errors";
import { shownState } from "../task/parking";
import { lastErrorOf, retryFilter } from "../task/retries";
import { RunRetriesButton } from "../task/run_now";
import { StartTaskButton } from "../task/start";
import { BulkActions } from "./bulk";

function reasonText(task: Task): string {
  const { status } = task;
  if (status.state === "completed" && status.failures > 0) return `after ${plural(status.failures, "failure")}: ${lastErrorOf(task)}`;
  if (status.is_retrying && status.state === "blocked") return lastErrorOf(task);
  return status.journal?.parking?.message || status.reason_text || words(status.reason);
}

export const taskColumns: Column<Task>[] = [
  { name: "Task", width: "minmax(12rem, 3fr)", cell: (one) => <TaskLink id={one.id}><TaskName task={one} /></TaskLink> },
  { name: "State", width: "7.5rem", cell: (one) => <State state={shownState(one)} /> },
  { name: "Type", width: "minmax(6rem, 1fr)", cell: (one) => one.spec.type, isExtra: true },
  { name: "Plan", width: "3.5rem", cell: (one) => one.status.plan_id && <a href={stepPath(one.status.plan_id, one.id)} aria-label="Open in its plan">open</a>, isExtra: true },
  { name: "Reason", width: "minmax(10rem, 2fr)", cell: (one) => [one.status.stage, reasonText(one)].filter(Boolean).join(": "), isExtra: true },
  { name: "Duration", width: "6rem", cell: (one) => <Span from={one.status.started_at} to={one.status.finished_at} />, isExtra: true },
  { name: "Created", width: "8.5rem", cell: (one) => <Ago at={one.status.created_at} />, isExtra: true },
];

/** Filters that the API knows by the same names. */
const filters = ["type", "queue", "title_contains", "label", "created_after", "finished_after", "error_group", "array_id", "stage", "parent_task_id", "waits_for_approval", "is_parked", "version", "reason", "error_contains", "ran_on_version", "with_retried"];
const orders = ["newest", "oldest", "slowest"];

export function TasksPage() {
  const [fields, change] = useFields();
  const filter: Record<string, string> = {};
  for (const name of filters) {
    const value = fields.get(name);
    if (value) filter[name] = value;
  }
  const states = fields.getAll("state").flatMap((one) => one.split(","));
  const order = orders.find((one) => one === fields.get("order")) ?? "newest";
  const isErrors = fields.get("view") === "errors";
  const list = useTasks({ ...filter, state: states, newest_first: order === "newest", slowest_first: order === "slowest", with_counts: true });
  const all = useQuery<TaskList>("/tasks" + queryOf({ ...filter, with_counts: true, limit: 1 }));
  const counts = all.data?.counts;
  const toggle = (state: string) => {
    const next = states.includes(state) ? states.filter((one) => one !== state) : [...states, state];
    change({ state: next.join(",") });
  };
  const field = (name: string, label: string, hint: string) => (
    <label>
      {label}
      <input name={name} defaultValue={filter[name] ?? ""} key={filter[name] ?? ""} placeholder={hint} onChange={(event) => change({ [name]: event.currentTarget.value.trim() })} />
    </label>
  );
  const check = (name: string, label: string, value = "true") => (
    <label class="check">
      <input type="checkbox" checked={Boolean(filter[name])} onChange={(event) => change({ [name]: event.currentTarget.checked ? value : null })} /> {label}
    </label>
  );
  const actions = (
    <>
      {filter.type && <a class="spaced" href={typePath(filter.type)}>About this type</a>}
      <StartTaskButton type={filter.type} />
    </>
  );
  return (
    <Page title="Tasks" name="Tasks" actions={actions}>
      <Tabs names={{ list: "List", errors: "Errors" }} open={isErrors ? "errors" : "list"} onOpen={(key) => change({ view: key === "errors" ? key : null }, true)} />
      <div class="filters" role="search">
        {mayNot("GetStatus") ? (
          field("type", "Type", "name")
        ) : (
          <label>
            Type
            <select value={filter.type ?? ""} onChange={(event) => change({ type: event.currentTarget.value })}>
              <option value="">all</option>
              {[...new Set([...(status.value?.tasks.map((one) => one.type) ?? []), ...(filter.type ? [filter.type] : [])])].map((type) => (
                <option key={type}>{type}</option>
              ))}
            </select>
          </label>
        )}
        {field("title_contains", "Title", "contains…")}
        {field("error_contains", "Error text", "any part")}
        {field("queue", "Queue", "name")}
        {field("stage", "Stage", "name")}
        {field("label", "Label", "key=value")}
        {field("ran_on_version", "Ran on version", "name")}
        {field("version", "Pinned to version", "name")}
        {field("created_after", "Created within", "1h")}
        {!isErrors && (
          <label>
            Order
            <select value={order} onChange={(event) => change({ order: event.currentTarget.value === "newest" ? null : event.currentTarget.value })}>
              {orders.map((one) => (
                <option key={one} value={one}>{one} first</option>
              ))}
            </select>
          </label>
        )}
        {(!isErrors || filter.is_parked) && check("is_parked", "Only parked")}
        {(!isErrors || filter.reason) && check("reason", "Only retrying", retryFilter.reason)}
        {(isErrors || filter.error_group) && check("with_retried", "Include retried tasks")}
        {filter.array_id && (
          <button type="button" onClick={() => change({ array_id: null })}>
            Items of {filter.array_id} ✕
          </button>
        )}
        {filter.parent_task_id && (
          <button type="button" onClick={() => change({ parent_task_id: null })}>
            Children of {filter.parent_task_id} ✕
          </button>
        )}
        {filter.waits_for_approval && (
          <button type="button" onClick={() => change({ waits_for_approval: null })}>
            Waiting for approval ✕
          </button>
        )}
        {filter.finished_after && (
          <button type="button" onClick={() => change({ finished_after: null })}>
            {filter.with_retried && (isErrors || filter.error_group) ? "Failed" : "Finished"} within {filter.finished_after} ✕
          </button>
        )}
        {filter.error_group && (
          <button type="button" onClick={() => change({ error_group: null })}>
            Same error ✕
          </button>
        )}
      </div>
      {isErrors ? (
        <Errors fields={filter} empty="No failed tasks match the filter." />
      ) : (
        <>
          <div class="chips" role="group" aria-label="States">
            {taskStates.map((state) => (
              <button key={state} type="button" aria-pressed={states.includes(state)} onClick={() => toggle(state)}>
                <State state={state} /> {counts ? short(counts.by_state[state] ?? 0) + (counts.is_at_least ? "+" : "") : ""}
              </button>
            ))}
          </div>
          {(states.length === 0 || states.includes("scheduled") || states.includes("blocked")) && (
            <span class="bulk">
              <RunRetriesButton filter={filter} />
            </span>
          )}{" "}
          <BulkActions filter={{ ...filter, ...(states.length ? { state: states.join(",") } : {}) }} actions={["cancel", "retry", "purge"]} what="all tasks that match the filter" />
          {list.isFrozen && (
            <p class="quiet">
              Live updates are off because the list is long.{" "}
              <button type="button" onClick={list.restart}>
                Reload
              </button>
            </p>
          )}
          {list.isLoading || list.problem ? (
            <Missing problem={list.problem} />
          ) : (
            <Table label="Tasks" columns={taskColumns} rows={list.tasks} keyOf={(one) => one.id} onEnd={list.hasMore ? list.loadMore : undefined} height="calc(100vh - 12rem)" empty="No tasks match the filter." />
          )}
          {list.data && <p class="quiet">{`${plural(list.tasks.length, order === "slowest" ? "slowest task" : "task")} loaded${list.hasMore ? "; scroll for more" : ""}`}</p>}
        </>
      )}
    </Page>
  );
}
