// The selected step, beside its plan. On a phone it is a sheet below the graph.
import type { ComponentChildren } from "preact";
import { useEffect, useLayoutEffect, useRef } from "preact/hooks";
import { type Query, useRead, useTasks } from "../api/query";
import { get, Problem } from "../api/request";
import type { Plan, Task } from "../api/types";
import { Journal } from "../journal/journal";
import { Log } from "../logs/log";
import { Items } from "../parts/items";
import { TaskLink } from "../parts/links";
import { Json, Missing, Tabs } from "../parts/page";
import { TaskRelatives } from "../parts/relatives";
import { State } from "../parts/state";
import { type Column, Table } from "../parts/table";
import { Span } from "../parts/time";
import { PlanRerunButton, stepNameOf } from "../runs/rerun";
import { Attempts } from "../task/attempts";
import { shownState } from "../task/parking";
import { Details, hasLog, Payload, Situation, TaskActions, TaskFiles, Traceback } from "../task/sections";
import { SubPlanFailures } from "./failures";
import { type Selection, StepLink } from "./selection";

const itemColumns: Column<Task>[] = [
  {
    name: "Item",
    width: "minmax(6rem, 1fr)",
    cell: (one) => <StepLink id={one.id}>{one.item_name || one.item}</StepLink>,
  },
  { name: "State", width: "6.5rem", cell: (one) => <State state={shownState(one)} /> },
  {
    name: "Duration",
    width: "5rem",
    cell: ({ status }) => <Span from={status.started_at} to={status.finished_at} />,
    isNumber: true,
  },
];

function ItemTable({ array }: { array: string }) {
  const { tasks, loadMore, isLoading, problem } = useTasks({ array_id: array });
  if (isLoading || problem) return <Missing problem={problem} />;
  return (
    <Table
      label="Started items"
      columns={itemColumns}
      rows={tasks}
      keyOf={(one) => one.id}
      onEnd={loadMore}
      height="20rem"
      empty="No item has started yet."
    />
  );
}

/** The tabs that apply to the task, with their contents. The first is the default. */
function panesOf(task: Task, onChange: () => void): Record<string, [name: string, content: ComponentChildren]> {
  const { id, spec, status, result, items } = task;
  const hasFiles = [spec.input_files, spec.files, result?.files].some((files) => files?.length);
  const itemPane = items && (
    <>
      <Items array={task} items={items} />
      <ItemTable array={id} />
    </>
  );
  const resultPane = (
    <>
      <Traceback task={task} />
      {result?.payload === undefined ? <p class="empty">No result.</p> : <Json text={result.payload} />}
    </>
  );
  const detailPane = (
    <>
      {spec.description && <p class="description">{spec.description}</p>}
      <Details task={task} />
      <h2>Payload</h2>
      <Payload task={task} />
    </>
  );
  return {
    ...(itemPane && { items: ["Items", itemPane] }),
    ...(hasLog(task) && { log: ["Log", <Log key={id} task={task} />] }),
    ...(status.journal && { journal: ["Journal", <Journal key={id} task={task} onChange={onChange} />] }),
    result: [status.error?.traceback && status.state !== "completed" ? "Error" : "Result", resultPane],
    files: ["Files", hasFiles ? <TaskFiles task={task} /> : <p class="empty">No input or output files.</p>],
    ...(!status.is_array && { attempts: ["Attempts", <Attempts key={id} task={task} />] }),
    details: ["Details", detailPane],
  };
}

/** The steps or items that enclose `task`, from the one in `plan` inwards. Empty if the task is not inside that plan. */
async function readEnclosingSteps(plan: string, task: Task, signal: AbortSignal): Promise<Task[]> {
  const steps: Task[] = [];
  for (let inner = task.status.plan_id; inner !== plan; inner = steps[0].status.plan_id) {
    const step = inner && (await get<{ plan: Plan }>(`/plans/${inner}`, signal)).plan.spec.parent_step_id;
    if (!step) return [];
    steps.unshift(await get<Task>(`/tasks/${step}`, signal));
  }
  return steps;
}

function Step({
  plan,
  task,
  selection,
  onChange,
}: {
  plan: Plan;
  task: Task;
  selection: Selection;
  onChange: () => void;
}) {
  const { id, spec, status } = task;
  const isOwn = status.plan_id === plan.id;
  const enclosing = useRead(isOwn ? null : id, (signal) => readEnclosingSteps(plan.id, task, signal), false).data ?? [];
  // A sub-plan is rerun as a whole, so a step inside one reruns from the step that encloses it.
  const rerunStep = isOwn ? task : enclosing[0];
  const panes = panesOf(task, onChange);
  const pane = Object.keys(panes).find((one) => one === selection.pane) ?? Object.keys(panes)[0];
  return (
    <>
      <p class="crumbs">
        {enclosing.map((one) => (
          <span key={one.id}>
            in <StepLink id={one.id}>{one.step_name}</StepLink> ·{" "}
          </span>
        ))}
        {task.array_task_id && (
          <>
            item of <StepLink id={task.array_task_id}>{stepNameOf(task)}</StepLink> ·{" "}
          </>
        )}
        {spec.title && spec.title !== task.step_name && `${spec.title} · `}
        {status.started_at && (
          <>
            <Span from={status.started_at} to={status.finished_at} /> ·{" "}
          </>
        )}
        <TaskLink id={id}>task page</TaskLink>
        <TaskRelatives task={task} />
      </p>
      <div class="actions">
        <TaskActions task={task} onChange={onChange}>
          {rerunStep && <PlanRerunButton plan={plan} step={stepNameOf(rerunStep)} />}
        </TaskActions>
        {task.array_task_id && status.sub_plan?.plan_id && !selection.expanded.includes(id) && (
          <button type="button" onClick={() => selection.expand(id, true)}>
            Show its sub-plan in the graph
          </button>
        )}
      </div>
      <Situation task={task} onChange={onChange} />
      {status.state === "failed" && status.sub_plan?.plan_id && (
        <SubPlanFailures id={status.sub_plan.plan_id} step={id} />
      )}
      <Tabs
        names={Object.fromEntries(Object.entries(panes).map(([key, [name]]) => [key, name]))}
        open={pane}
        onOpen={selection.showPane}
      />
      <div class="pane" role="tabpanel" aria-labelledby={`tab-${pane}`}>
        {panes[pane][1]}
      </div>
    </>
  );
}

/** The panel takes the focus when a step is selected. Escape closes it, and the focus returns to where it came from. */
function useKeyboard({ step, close }: Selection) {
  const panel = useRef<HTMLElement>(null);
  const opener = useRef<Element | null>(null);
  useLayoutEffect(() => {
    if (document.activeElement !== document.body && !panel.current?.contains(document.activeElement))
      opener.current = document.activeElement;
    panel.current?.focus({ preventScroll: true });
  }, [step]);
  useEffect(() => () => (opener.current as HTMLElement | null)?.focus({ preventScroll: true }), []);
  useLayoutEffect(() => {
    const onKeyDown = (event: KeyboardEvent) => {
      if (event.key === "Escape" && !event.defaultPrevented && !document.querySelector("dialog[open]")) close();
    };
    document.addEventListener("keydown", onKeyDown);
    return () => document.removeEventListener("keydown", onKeyDown);
  }, [close]);
  return panel;
}

export function StepPanel({
  plan,
  query,
  selection,
  onChange,
}: {
  plan: Plan;
  query: Query<Task>;
  selection: Selection;
  onChange: () => void;
}) {
  const panel = useKeyboard(selection);
  const task = query.data;
  const problem = selection.task
    ? query.problem
    : new Problem(404, "not_found", `this plan has no step "${selection.step}".`);
  const reload = () => {
    query.reload();
    onChange();
  };
  return (
    <aside ref={panel} class="panel" aria-label="Selected step" tabIndex={-1}>
      <header>
        <h2>
          {task?.step_name ?? selection.step} {task && <State state={shownState(task)} />}
        </h2>
        <button type="button" aria-label="Close the panel" title="Close (Esc)" onClick={selection.close}>
          ✕
        </button>
      </header>
      {task ? (
        <Step key={task.id} plan={plan} task={task} selection={selection} onChange={reload} />
      ) : (
        <Missing problem={problem} />
      )}
    </aside>
  );
}
