// The runs of a definition, a page at a time: as a grid, and as a list from which each can be run again.
import { useMemo, useState } from "preact/hooks";
import { may } from "../api/caller";
import { useQuery } from "../api/query";
import { queryOf } from "../api/request";
import type { DefinitionRun, ListDefinitionRunsResponse } from "../api/schema_types";
import { useSummary } from "../api/summaries";
import type { Plan } from "../api/types";
import { Dialog } from "../parts/actions";
import { useFields } from "../parts/address";
import { definitionPath } from "../parts/links";
import { shortArguments } from "../parts/names";
import { Missing } from "../parts/page";
import { State } from "../parts/state";
import { Table, type Column } from "../parts/table";
import { Span, Time } from "../parts/time";
import { RunGrid, type GridRun } from "./grid";
import { RunAgainForm } from "./start";

const pageRuns = 100;

export const gridRunOf = (run: DefinitionRun): GridRun => ({
  href: `plans/${run.plan_id}`,
  plan_id: run.plan_id,
  state: run.state,
  created_at: run.created_at ?? "",
  duration_ms: run.created_at && run.finished_at ? Date.parse(run.finished_at) - Date.parse(run.created_at) : 0,
  step_states: run.step_states ?? "",
  step_durations_ms: run.step_durations_ms,
});

const shortParameters = ({ plan: { spec } }: { plan: Plan }) =>
  [shortArguments(spec.arguments), ...(spec.large_arguments ?? []).map(({ name }) => `${name}=…`)]
    .filter(Boolean)
    .join(", ");

function RunName({ id }: { id: string }) {
  const parameters = useSummary(`/plans/${id}`, shortParameters) ?? "…";
  return (
    <span class="run-name">
      <a href={`plans/${id}`}>
        <code>{id}</code>
      </a>{" "}
      <span title={parameters}>{parameters}</span>
    </span>
  );
}

const columns: Column<DefinitionRun>[] = [
  { name: "Run", width: "minmax(20rem, 4fr)", cell: (one) => <RunName id={one.plan_id} /> },
  { name: "State", width: "6.5rem", cell: (one) => <State state={one.state} /> },
  {
    name: "Duration",
    width: "6rem",
    cell: (one) => <Span from={one.created_at} to={one.finished_at} />,
    isExtra: true,
  },
  { name: "Started", width: "15rem", cell: (one) => <Time at={one.created_at} />, isExtra: true },
  { name: "Version", width: "5rem", cell: (one) => one.version, isNumber: true, isExtra: true },
  { name: "By", width: "minmax(6rem, 1fr)", cell: (one) => one.created_by, isExtra: true },
];

/** With `schedule`, only the runs that this schedule started are shown, and only as a grid. */
export function DefinitionRuns({ name, schedule }: { name: string; schedule?: string }) {
  const [fields, change] = useFields();
  const [again, setAgain] = useState<string>();
  const before = fields.get("before");
  const { data, problem } = useQuery<ListDefinitionRunsResponse>(
    `/${definitionPath(name)}/runs${queryOf({ with_steps: true, limit: pageRuns, before_id: before, schedule })}`,
  );
  const runs = useMemo(() => data?.runs.map(gridRunOf) ?? [], [data]);
  const close = () => setAgain(undefined);
  const runAgain: Column<DefinitionRun> = {
    name: "",
    width: "6.5rem",
    cell: (one) => (
      <button type="button" onClick={() => setAgain(one.plan_id)}>
        Run again
      </button>
    ),
  };
  return (
    <section>
      <header class="section">
        <h2>{before ? "Older runs" : "Runs"}</h2>
        <span class="actions">
          {data?.next_before_id && (
            <button type="button" onClick={() => change({ before: data.next_before_id ?? null }, true)}>
              Show older
            </button>
          )}
          {before && (
            <button type="button" onClick={() => change({ before: null }, true)}>
              Show newest
            </button>
          )}
        </span>
      </header>
      {!data && <Missing problem={problem} />}
      {data && runs.length === 0 && <p class="empty">No runs to show.</p>}
      {data && runs.length > 0 && (
        <>
          <RunGrid runs={runs} stepNames={data.step_names} />
          {!schedule && (
            <Table
              label="Runs"
              columns={may("RunDefinition") ? [...columns, runAgain] : columns}
              rows={data.runs}
              keyOf={(one) => one.plan_id}
              height="24rem"
              empty=""
            />
          )}
        </>
      )}
      <Dialog title="Run again" isOpen={again !== undefined} onClose={close}>
        {again && <RunAgainForm name={name} planId={again} close={close} />}
      </Dialog>
    </section>
  );
}
