import type { Query } from "../api/query";
import { queryOf } from "../api/request";
import type { ListWorkerVersionsResponse, WorkerVersion } from "../api/schema_types";
import { Action } from "../parts/actions";
import { Missing } from "../parts/page";
import { State } from "../parts/state";
import { Table, type Column } from "../parts/table";
import { count } from "../parts/text";
import { MoveRunsButton, runsOf } from "./move";

function stateOf({ is_draining, runs, held_tasks, workers }: WorkerVersion): string {
  if (workers === 0 && runs > 0) return "no_workers";
  if (!is_draining) return "active";
  return runs + held_tasks === 0 ? "drained" : "draining";
}

function Actions({ row: { version = "", is_draining, runs }, onDone }: { row: WorkerVersion; onDone: () => void }) {
  const drain = { operation: "DrainVersion", path: `/worker-versions/${encodeURIComponent(version)}/drain`, onDone };
  return (
    <>
      {is_draining ? (
        <Action {...drain} label="Undrain" body={{ undrain: true }} done={`Version ${version} gets new tasks again`} />
      ) : (
        <Action
          {...drain}
          label="Drain"
          done={`Version ${version} is draining: its workers get only the runs that are pinned to it`}
        />
      )}{" "}
      {runs > 0 && <MoveRunsButton from={version} />}
    </>
  );
}

/** The versions that have workers or unfinished runs, or are draining. Empty if nobody uses versions. */
export function Versions({ query, onChange }: { query: Query<ListWorkerVersionsResponse>; onChange: () => void }) {
  if (!query.data) return query.problem ? <Missing problem={query.problem} /> : null;
  if (query.data.versions.length === 0) return null;
  const reload = () => {
    query.reload();
    onChange();
  };
  const columns: Column<WorkerVersion>[] = [
    { name: "Version", width: "minmax(3rem, 2fr)", cell: (one) => one.version },
    { name: "State", width: "6.5rem", cell: (one) => <State state={stateOf(one)} />, isExtra: true },
    {
      name: "Runs",
      width: "3.5rem",
      cell: (one) =>
        one.runs > 0 ? <a href={`tasks${queryOf(runsOf(one.version ?? ""))}`}>{count(one.runs)}</a> : "0",
      isNumber: true,
    },
    { name: "Other tasks", width: "6.5rem", cell: (one) => count(one.held_tasks), isNumber: true, isExtra: true },
    { name: "Workers", width: "5rem", cell: (one) => count(one.workers), isNumber: true, isExtra: true },
    { name: "Actions", width: "11.5rem", cell: (one) => <Actions row={one} onDone={reload} /> },
  ];
  return (
    <section>
      <h2>Versions</h2>
      <p class="quiet">
        An unfinished run needs a worker of its version. Once a version is drained, you can stop its workers.
      </p>
      <Table
        label="Versions"
        columns={columns}
        rows={query.data.versions}
        keyOf={(one) => one.version ?? ""}
        height="20rem"
        empty={null}
      />
    </section>
  );
}
