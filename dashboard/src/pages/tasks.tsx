import { mayNot } from "../api/caller";
import { status } from "../api/live";
import { useQuery, useTasks } from "../api/query";
import { queryOf } from "../api/request";
import { taskStates, type Task, type TaskList } from "../api/types";
import { useFields } from "../parts/address";
import { Missing, Page, Tabs } from "../parts/page";
import { FailedPlans, stepPath, TaskLink } from "../parts/links";
import { State } from "../parts/state";
import { Table, type Column } from "../parts/table";
import { TaskName } from "../parts/task_name";
import { count, plural, short, words } from "../parts/text";
import { Ago, Span } from "../parts/time";
import { stateOfGroup } from "../task/lost_work";
import { shownState } from "../task/parking";
import { RunRetriesButton } from "../task/run_now";
import { StartTaskButton } from "../task/start";
import { BulkActions } from "./bulk";

export const taskColumns: Column<Task>[] = [
  { name: "Task", width: "minmax(12rem, 3fr)", cell: (one) => <TaskLink id={one.id}><TaskName task={one} /></TaskLink> },
  { name: "State", width: "7.5rem", cell: (one) => <State state={shownState(one)} /> },
  { name: "Type", width: "minmax(6rem, 1fr)", cell: (one) => one.spec.type, isExtra: true },
  { name: "Plan", width: "3.5rem", cell: (one) => one.status.plan_id && <a href={stepPath(one.status.plan_id, one.id)} aria-label="Open in its plan">open</a>, isExtra: true },
  { name: "Reason", width: "minmax(10rem, 2fr)", cell: (one) => [one.status.stage, one.status.journal?.parking?.message || one.status.reason_text || words(one.status.reason)].filter(Boolean).join(": "), isExtra: true },
  { name: "Duration", width: "6rem", cell: (one) => <Span from={one.status.started_at} to={one.status.finished_at} />, isExtra: true },
  { name: "Created", width: "8.5rem", cell: (one) => <Ago at={one.status.created_at} />, isExtra: true },
];

/** Filters that the API knows by the same names. */
const filters = ["type", "queue", "title_contains", "label", "created_after", "finished_after", "error_group", "array_id", "stage", "parent_task_id", "waits_for_approval", "is_parked", "version"];

function Errors({ fields }: { fields: Record<string, string> }) {
  const groups = useQuery<TaskList>("/tasks" + queryOf({ ...fields, with_error_groups: true, limit: 1 }));
  if (!groups.data) return <Missing problem={groups.problem} />;
  const list = groups.data.error_groups ?? [];
  if (list.length === 0) return <p class="empty">No failed tasks match the filter.</p>;
  return (
    <>
      {groups.data.are_error_groups_partial && <p class="quiet">These groups cover the newest 100,000 failed tasks.</p>}
      <ul class="errors">
        {list.map((one) => {
          const own = { ...fields, error_group: one.id };
          return (
            <li key={one.id}>
              <b>{short(one.count)}</b>
              <div>
                <p class="message">{one.message || words(one.reason)}</p>
                {one.plan_count > 0 && (
                  <p>
                    Failed <FailedPlans group={one} />
                  </p>
                )}
                <p class="quiet">
                  {one.type} · {words(one.reason)} · last seen <Ago at={one.last_at} /> · first seen <Ago at={one.first_at} />
                </p>
                <p class="actions">
                  <a href={"tasks" + queryOf({ ...own, state: stateOfGroup(one) })}>Show {one.count === 1 ? "task" : `all ${count(one.count)}`}</a>
                  <TaskLink id={one.task_id}>Newest</TaskLink>
                  <BulkActions filter={own} actions={["retry", "purge"]} isOne={one.count === 1} what={`${plural(one.count, "task")} with this error`} />
                </p>
              </div>
            </li>
          );
        })}
      </ul>
    </>
  );
}

export function TasksPage() {
  const [fields, change] = useFields();
  const filter: Record<string, string> = {};
  for (const name of filters) {
    const value = fields.get(name);
    if (value) filter[name] = value;
  }
  const states = fields.getAll("state").flatMap((one) => one.split(","));
  const isOldest = fields.get("order") === "oldest";
  const isErrors = fields.get("view") === "errors";
  const list = useTasks({ ...filter, state: states, newest_first: !isOldest, with_counts: true });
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
  return (
    <Page title="Tasks" name="Tasks" actions={<StartTaskButton type={filter.type} />}>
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
        {field("queue", "Queue", "name")}
        {field("stage", "Stage", "name")}
        {field("label", "Label", "key=value")}
        {field("version", "Version", "name")}
        {field("created_after", "Created within", "1h")}
        {!isErrors && (
          <label>
            Order
            <select value={isOldest ? "oldest" : "newest"} onChange={(event) => change({ order: event.currentTarget.value === "oldest" ? "oldest" : null })}>
              <option value="newest">newest first</option>
              <option value="oldest">oldest first</option>
            </select>
          </label>
        )}
        {(!isErrors || filter.is_parked) && (
          <label class="check">
            <input type="checkbox" checked={Boolean(filter.is_parked)} onChange={(event) => change({ is_parked: event.currentTarget.checked ? "true" : null })} /> Only parked
          </label>
        )}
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
            Finished within {filter.finished_after} ✕
          </button>
        )}
        {filter.error_group && (
          <button type="button" onClick={() => change({ error_group: null })}>
            Same error ✕
          </button>
        )}
      </div>
      {isErrors ? (
        <Errors fields={filter} />
      ) : (
        <>
          <div class="chips" role="group" aria-label="States">
            {taskStates.map((state) => (
              <button key={state} type="button" aria-pressed={states.includes(state)} onClick={() => toggle(state)}>
                <State state={state} /> {counts ? short(counts.by_state[state] ?? 0) + (counts.is_at_least ? "+" : "") : ""}
              </button>
            ))}
          </div>
          {(states.length === 0 || states.includes("scheduled")) && (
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
          {list.data && <p class="quiet">{`${plural(list.tasks.length, "task")} loaded${list.hasMore ? "; scroll for more" : ""}`}</p>}
        </>
      )}
    </Page>
  );
}
