// Runs a finished plan again, after showing which steps would run.
import { useState } from "preact/hooks";
import { useLocation } from "wouter-preact";
import { withJson } from "../api/json";
import { useQuery, useRead } from "../api/query";
import { Problem, queryOf, request } from "../api/request";
import type { GetDefinitionResponse, GetPlanStatusResponse, RerunPlanResponse, RerunStep } from "../api/schema_types";
import { isFinal, type Plan, type Task } from "../api/types";
import type { Parameter } from "../api/workflow_types";
import { Back, DialogButton, Form, messageOf, Warnings } from "../parts/form";
import { definitionPath } from "../parts/links";
import { Missing } from "../parts/page";
import { Table, type Column } from "../parts/table";
import { bytes, count, plural, words } from "../parts/text";
import { argumentsOf, ParameterFields, parametersOf, type Edits } from "./parameters";

const forecastWords: Record<string, string> = { cached: "cached", unknown: "unknown", skip: "skip" };
const reasonOf = ({ reason, forecast }: RerunStep) => [reason, forecast?.reason].filter(Boolean).join("; ");

const columns: Column<RerunStep>[] = [
  { name: "Step", width: "minmax(5rem, 1fr)", cell: (one) => one.name },
  { name: "Action", width: "5.5rem", cell: (one) => forecastWords[one.forecast?.outcome ?? ""] ?? words(one.action) },
  {
    name: "Reason",
    width: "minmax(5rem, 2fr)",
    cell: (one) => <span title={reasonOf(one)}>{reasonOf(one)}</span>,
    isExtra: true,
  },
];

/** The plan's parameters with the values of this run. A definition adds their types, choices and descriptions. */
function parametersOfRun({ spec }: Plan, declared?: Parameter[]): Parameter[] {
  return parametersOf(spec.arguments).map((given) => {
    const known = declared?.find((one) => one.name === given.name);
    return { ...given, ...known, type: known?.type ?? given.type, default_value: given.default_value };
  });
}

function RerunForm({ plan, step, close }: { plan: Plan; step?: string; close: () => void }) {
  const [, go] = useLocation();
  const scopes: [string, object][] =
    step === undefined
      ? [
          ["All steps", { all: true }],
          ["Steps that failed or have changed", { failed: true }],
        ]
      : [
          [`${step} and the steps that depend on it`, { from_steps: [step] }],
          [`Only ${step}`, { only_steps: [step] }],
        ];
  const [scope, setScope] = useState(0);
  const [edits, setEdits] = useState<Edits>(new Map());
  const [keepsApprovals, setKeepsApprovals] = useState(false);
  const { definition: name, definition_version: version = 0 } = plan.spec;
  const definition = useQuery<GetDefinitionResponse>(
    name ? `/${definitionPath(name)}?version=${version}` : null,
    false,
  ).data;
  const newest = definition?.versions[0]?.version ?? version;
  const parameters = parametersOfRun(plan, definition?.parameters);
  const rerun = (fields: object, signal?: AbortSignal) =>
    request<RerunPlanResponse>(
      "POST",
      `/plans/${plan.id}/reruns`,
      withJson(
        { ...scopes[scope][1], keep_approvals: keepsApprovals || undefined, ...fields },
        { arguments: argumentsOf(parameters, edits) },
      ),
      signal,
    );
  const readPreview = async (signal: AbortSignal) => {
    try {
      return await rerun({ dry_run: true }, signal);
    } catch (failure) {
      throw failure instanceof Problem ? failure : new Problem(400, "invalid_argument", messageOf(failure));
    }
  };
  const { data: preview, problem } = useRead(JSON.stringify([scope, keepsApprovals, [...edits]]), readPreview, false);
  const submit = async (key: string) =>
    go(`/plans/${(await rerun({ idempotency_key: key })).plan_id}${queryOf({ step })}`);
  return (
    <Form label="Start the rerun" onSubmit={submit} buttons={<Back onClick={close} />}>
      <label>
        Steps to run
        <select value={scope} onInput={(event) => setScope(Number(event.currentTarget.value))}>
          {scopes.map(([text], at) => (
            <option key={text} value={at}>
              {text}
            </option>
          ))}
        </select>
      </label>
      {name && newest > version && (
        <p role="note">
          A rerun uses version {version}, as this run did. To use version {newest}, start a run of{" "}
          <a href={definitionPath(name)}>{name}</a>.
        </p>
      )}
      <ParameterFields parameters={parameters} edits={edits} onEdit={setEdits} />
      {plan.spec.large_arguments?.map((one) => (
        <p key={one.name} class="quiet">
          {one.name} keeps its value of {bytes(one.bytes)}. To change it, use hivectl plan rerun.
        </p>
      ))}
      <label class="check">
        <input
          type="checkbox"
          checked={keepsApprovals}
          onChange={(event) => setKeepsApprovals(event.currentTarget.checked)}
        />{" "}
        Keep approvals, even if what they guard has changed
      </label>
      {preview ? (
        <>
          <p>
            A new plan runs {plural(preview.run_count - preview.cached_count, "step")} and reuses{" "}
            {count(preview.reused_count)}
            {preview.cached_count > 0 && `; it takes ${count(preview.cached_count)} from the cache`}
            {preview.left_out_count > 0 && `; it leaves out ${count(preview.left_out_count)}`}.
            {preview.unknown_count > 0 &&
              ` The cache may also have ${plural(preview.unknown_count, "step")} whose inputs are not known yet.`}
          </p>
          <Warnings warnings={preview.warnings} />
          <Table
            label="Steps of the rerun"
            columns={columns}
            rows={preview.steps}
            keyOf={(one) => one.name}
            height="14rem"
            empty="The plan has no steps."
          />
        </>
      ) : (
        <Missing problem={problem} />
      )}
    </Form>
  );
}

/** With `step`, the rerun starts at that step. Only a plan that has ended has the button. */
export const PlanRerunButton = ({ plan, step }: { plan: Plan; step?: string }) =>
  isFinal(plan.status.state) ? (
    <DialogButton label={step === undefined ? "Run again" : "Rerun from here"} operation="RerunPlan">
      {(close) => <RerunForm plan={plan} step={step} close={close} />}
    </DialogButton>
  ) : null;

/** An item reruns with its whole array, whose name lacks the "[3]" or "[NAME]". */
export const stepNameOf = (task: Task) =>
  task.array_task_id ? task.step_name?.slice(0, -`[${task.item_name || task.item_index}]`.length) : task.step_name;

export function StepRerunButton({ task }: { task: Task }) {
  const step = stepNameOf(task);
  const plan = useQuery<GetPlanStatusResponse>(step && task.status.plan_id ? `/plans/${task.status.plan_id}` : null)
    .data?.plan;
  return plan ? <PlanRerunButton plan={plan} step={step} /> : null;
}
