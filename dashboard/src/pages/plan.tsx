import { useEffect, useRef, useState } from "preact/hooks";
import { Redirect } from "wouter-preact";
import { nodeTime } from "../api/live";
import { useQuery, useRead } from "../api/query";
import type { Plan, Task, TaskList } from "../api/types";
import { isFinal } from "../api/types";
import { workerName } from "../api/workers";
import { SignalButton } from "../journal/actions";
import { Action } from "../parts/actions";
import { useFields } from "../parts/address";
import { Approval, ApprovalById } from "../parts/approval";
import { Missing, Page, Tabs } from "../parts/page";
import { PlanRelatives } from "../parts/relatives";
import { scopeText } from "../parts/scope";
import { State, StepCounts } from "../parts/state";
import { duration, plural } from "../parts/text";
import { Ago, Span } from "../parts/time";
import { Failures } from "../plan/failures";
import { GraphView } from "../plan/graph_view";
import { readOutline, stateOf, stepTask, type Outline } from "../plan/outline";
import { StepPanel } from "../plan/panel";
import { LargeParameters, Parameters } from "../plan/parameters";
import { SelectionContext, StepLink, useSelection } from "../plan/selection";
import { Steps } from "../plan/steps";
import { useSubPlans } from "../plan/sub_plans";
import { Timeline } from "../plan/timeline";
import { WorkerStream } from "../plan/worker_stream";
import { PlanRerunButton } from "../runs/rerun";
import { useTask } from "../task/sections";

const tabs = { graph: "Graph", timeline: "Timeline", workers: "By worker", steps: "Steps" };

/** A plan completes with failed items if its steps allow that many failures. */
function RetryItems({ outline: { plan: { id }, progress }, onDone }: { outline: Outline; onDone: () => void }) {
  if (![...progress.arrays.values()].some(({ items }) => items && items.failed + items.canceled > 0)) return null;
  return <Action isMain label="Retry failed items" operation="ControlPlan" path={`/plans/${id}/retry`} done="Retrying failed items" onDone={onDone} ask="The failed and canceled items will run again. Steps that have already run are not repeated." />;
}

const approvalsMax = 10;

function ItemApprovals({ array, plan }: { array: string; plan: Plan }) {
  const query = useQuery<TaskList>(`/tasks?array_id=${array}&state=blocked&limit=${approvalsMax}`);
  return <>{query.data?.tasks.map((item) => <Approval key={item.id} task={item} plan={plan} onDone={query.reload} />)}</>;
}

function Approvals({ outline: { plan, shape, progress }, onDone }: { outline: Outline; onDone: () => void }) {
  // A wait runs only if it has items.
  const arrays = [...shape.types.keys()].filter((step) => shape.typeNames[shape.types[step]] === "plan.wait" && stateOf(progress.states[step]) === "running");
  return (
    <>
      {progress.approvals.slice(0, approvalsMax).map((step) => (
        <ApprovalById key={step} id={stepTask(plan, step)} plan={plan} onDone={onDone} />
      ))}
      {arrays.slice(0, approvalsMax).map((step) => (
        <ItemApprovals key={step} array={stepTask(plan, step)} plan={plan} />
      ))}
    </>
  );
}

export function PlanPage({ id }: { id: string }) {
  const known = useRef<Outline>();
  // The steps of a large plan take a while; what it is and how it goes does not wait for them.
  const [head, setHead] = useState<Plan>();
  const [fields, change] = useFields();
  const tab = fields.get("tab") ?? "graph";
  const withItems = tab === "workers";
  const query = useRead(`plan ${id}`, async (signal) => (known.current = await readOutline(id, known.current, signal, setHead, withItems)));
  useEffect(() => void (withItems && known.current?.progress.arrays.size !== 0 && query.reload()), [withItems]);
  const outline = query.data;
  const selection = useSelection(outline);
  const selected = useTask(selection.task);
  const madeFor = useQuery<Task>(`/tasks/${id}`, false).data?.spec.made_for;
  const subPlans = useSubPlans(selection.expanded);
  const plan = outline?.plan ?? (query.problem ? undefined : head);
  // A caller with a scope can see a step without seeing its plan.
  const step = fields.get("step");
  if (query.problem?.status === 403 && step?.startsWith("task-")) return <Redirect to={`/tasks/${encodeURIComponent(step)}`} replace />;
  if (!plan)
    return (
      <Page title="Plan" name="Plan">
        <Missing problem={query.problem} />
      </Page>
    );
  const state = plan.status.state;
  const isOver = isFinal(state);
  const name = plan.spec.name || id;
  const time = isOver ? Date.parse(plan.status.finished_at!) : nodeTime();
  const control = (label: string, action: string, done: string, more: { ask?: string; isMain?: boolean } = {}) => <Action key={action} label={label} operation="ControlPlan" path={`/plans/${id}/${action}`} done={done} onDone={query.reload} {...more} />;
  const page = (
    <Page
      title={
        <>
          {name} <State state={state} />
        </>
      }
      name={name}
      actions={[
        state === "running" && control("Pause", "pause", "Plan paused: no new steps will start"),
        state === "completed" && outline && <RetryItems key="items" outline={outline} onDone={query.reload} />,
        plan.status.is_paused && !isOver && control("Resume", "resume", "Plan resumed", { isMain: true }),
        !isOver && control("Cancel", "cancel", "Cancellation requested", { ask: "Waiting steps will not run. Workers will be asked to stop the running steps." }),
        (state === "failed" || state === "canceled") && control("Retry failed steps", "retry", "Retrying failed steps", { isMain: true, ask: `${plural((plan.steps_by_state.failed ?? 0) + (plan.steps_by_state.canceled ?? 0) + (plan.steps_by_state.skipped ?? 0), "failed, canceled or skipped step")} will run again. Completed steps keep their results.` }),
        <PlanRerunButton key="rerun" plan={plan} />,
        !isOver && outline?.shape.typeNames.includes("plan.wait") && <SignalButton key="signal" id={id} onDone={query.reload} />,
      ]}
    >
      <p class="crumbs">
        <a href={`tasks/${id}`}>
          <code>{id}</code>
        </a>{" "}
        · created <Ago at={plan.status.created_at} /> {plan.status.created_by && `by ${plan.status.created_by}`} · {isOver ? "took" : "elapsed"} <Span from={plan.status.created_at} to={plan.status.finished_at} />
        {plan.status.critical_path_ms > 0 && ` · critical path ${duration(plan.status.critical_path_ms)}`}
        {plan.spec.scope && ` · scope: ${scopeText(plan.spec.scope)}`}
        <PlanRelatives plan={plan} schedule={madeFor?.schedule} />
      </p>
      <Parameters values={plan.spec.arguments} />
      <LargeParameters plan={plan} />
      {plan.status.reason_text && <p class={state === "failed" ? "problem" : ""}>{plan.status.reason_text}</p>}
      {outline && <Approvals outline={outline} onDone={query.reload} />}
      <StepCounts plan={plan} />
      <Failures plan={plan} />
      <Tabs names={tabs} open={tab} onOpen={(key) => change({ tab: key === "graph" ? null : key }, true)} />
      {!outline && <Missing />}
      {outline && tab === "graph" && <GraphView outline={outline} nodeTime={time} subPlans={subPlans} selected={selected.data?.array_task_id ?? selection.task} open={selection.open} expand={selection.expand} />}
      {outline && tab === "timeline" && <Timeline outline={outline} nodeTime={time} open={(step) => selection.open(stepTask(plan, step))} />}
      {outline && tab === "workers" && <WorkerStream outline={outline} nodeTime={time} open={selection.open} nameOf={workerName} />}
      {outline && tab === "steps" && <Steps outline={outline} nodeTime={time} linkOf={(step, text) => <StepLink id={stepTask(plan, step)}>{text}</StepLink>} />}
    </Page>
  );
  return (
    <SelectionContext.Provider value={selection}>
      <div class={selection.step ? "plan with-panel" : "plan"}>
        <div>{page}</div>
        {selection.step && outline && <StepPanel plan={plan} query={selected} selection={selection} onChange={query.reload} />}
      </div>
    </SelectionContext.Provider>
  );
}
