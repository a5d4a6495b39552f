// The overview's table of task types.
import type { Query } from "../api/query";
import { queryOf } from "../api/request";
import type { GetTypeStatsResponse, TypeStats } from "../api/schema_types";
import type { Status } from "../api/types";
import { useFields } from "../parts/address";
import { Missing } from "../parts/page";
import { State } from "../parts/state";
import { type Column, Table } from "../parts/table";
import { plural, short } from "../parts/text";
import { retryFilter } from "../task/retries";
import { Comparison } from "./comparison";
import { figures, flagsOf, periodOf, urgencyOf } from "./figures";
import { PeriodChoice, TypeLink } from "./period";

interface Row {
  type: string;
  queued: number;
  stats?: TypeStats;
}

interface SortableColumn extends Column<Row> {
  /** Names the column in the address. */
  key: string;
  valueIn: (row: Row) => string | number | null;
}

/** The rows by name. A type that no worker has taken has no history, so the status adds those with queued tasks. */
function rowsOf(types: TypeStats[], status: Status): Row[] {
  const stats = new Map(types.map((one) => [one.type, one]));
  const queued = new Map(
    status.tasks.filter((one) => one.by_state.queued).map((one) => [one.type, one.by_state.queued]),
  );
  const names = [...new Set([...stats.keys(), ...queued.keys()])].sort();
  return names.map((type) => ({ type, queued: queued.get(type) ?? 0, stats: stats.get(type) }));
}

const TypeName = ({ type, stats }: Row) => (
  <span class="stacked">
    <TypeLink type={type} />
    <small>
      {flagsOf(stats).map((flag) => (
        <State key={flag} state={flag} />
      ))}
      {stats && stats.current.covered_ms > 0 && periodOf(stats)}
    </small>
  </span>
);

function countColumn(name: string, valueIn: (row: Row) => number, filter: Record<string, string>): SortableColumn {
  const cell = (row: Row) =>
    valueIn(row) > 0 && <a href={`tasks${queryOf({ ...filter, type: row.type })}`}>{short(valueIn(row))}</a>;
  return { key: name.toLowerCase(), name, width: "minmax(6rem, 1fr)", isNumber: true, isExtra: true, valueIn, cell };
}

const figureColumns = Object.entries(figures).map(
  ([key, figure]): SortableColumn => ({
    key,
    name: figure.name,
    width: "minmax(5.5rem, 1fr)",
    isNumber: true,
    isExtra: figure !== figures.failed && figure !== figures.run_p50,
    valueIn: (row) => figure.valueIn(row.stats?.current),
    cell: (row) => <Comparison figure={figure} stats={row.stats} />,
  }),
);

const columns: SortableColumn[] = [
  {
    key: "type",
    name: "Type",
    width: "minmax(9rem, 2.5fr)",
    valueIn: (row) => row.type,
    cell: (row) => <TypeName {...row} />,
  },
  ...figureColumns,
  countColumn("Retrying", (row) => row.stats?.retrying ?? 0, retryFilter),
  countColumn("Queued", (row) => row.queued, { state: "queued" }),
];

/** Rows without a value come last in both directions. */
function sorted(rows: Row[], valueIn: SortableColumn["valueIn"], isAscending: boolean): Row[] {
  return [...rows].sort((leftRow, rightRow) => {
    const [left, right] = [valueIn(leftRow), valueIn(rightRow)];
    if (left === right) return 0;
    if (left === null || right === null) return left === null ? 1 : -1;
    const ascending = left < right ? -1 : 1;
    return isAscending ? ascending : -ascending;
  });
}

function SortedTable({ rows }: { rows: Row[] }) {
  const [fields, change] = useFields();
  const chosen = columns.find((one) => one.key === fields.get("sort"));
  const order = chosen && fields.get("order") === "ascending" ? "ascending" : "descending";
  const withButton = (column: SortableColumn): Column<Row> => {
    const ascendsNext = column === chosen ? order === "descending" : !column.isNumber;
    const sort = () => change({ sort: column.key, order: ascendsNext ? "ascending" : null });
    return {
      ...column,
      order: column === chosen ? order : undefined,
      heading: (
        <button type="button" onClick={sort}>
          {column.name}
        </button>
      ),
    };
  };
  const shown = sorted(rows, chosen?.valueIn ?? ((row) => urgencyOf(row.stats)), order === "ascending");
  return (
    <Table
      label="Task types"
      columns={columns.map(withButton)}
      rows={shown}
      keyOf={(row) => row.type}
      height="32rem"
      rowHeight={46}
      empty="No task has run lately."
    />
  );
}

export function TypeTable({
  stats: { data, problem },
  status,
}: {
  stats: Query<GetTypeStatsResponse>;
  status: Status;
}) {
  return (
    <section id="types" class="types">
      <header class="section">
        <h2>Task types</h2>
        <PeriodChoice />
      </header>
      {data ? <SortedTable rows={rowsOf(data.types, status)} /> : <Missing problem={problem} />}
      {data && data.types.length > 0 && (
        <p class="quiet note">
          “Failed” is the share of attempts that failed. “Was” is from before a new worker version, or else from up to a
          day ago.
          {data.untracked_attempts > 0 &&
            ` The history is full, and leaves out ${plural(data.untracked_attempts, "attempt")} of other types.`}
        </p>
      )}
    </section>
  );
}
