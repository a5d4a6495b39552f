import { useRef, useState } from "preact/hooks";
import { may } from "../api/caller";
import { useRead } from "../api/query";
import { get, queryOf } from "../api/request";
import type { ListPlansResponse } from "../api/schema_types";
import type { Plan } from "../api/types";
import { useFields } from "../parts/address";
import { shortArguments } from "../parts/names";
import { Missing, Page } from "../parts/page";
import { State, StateBar } from "../parts/state";
import { Table, type Column } from "../parts/table";
import { count } from "../parts/text";
import { Ago, Span } from "../parts/time";

const states = ["running", "waiting", "paused", "failing", "canceling", "completed", "failed", "canceled"];
const pageRows = 200;

const columns: Column<Plan>[] = [
  { name: "Plan", width: "minmax(12rem, 2fr)", cell: (one) => <><a href={`plans/${one.id}`}>{one.spec.name || one.id}</a> <span class="quiet">{shortArguments(one.spec.arguments)}</span></> },
  { name: "State", width: "7.5rem", cell: (one) => <State state={one.status.state} /> },
  { name: "Progress", width: "minmax(8rem, 2fr)", cell: (one) => <StateBar counts={one.steps_by_state} total={one.spec.step_count} label="Steps" /> },
  { name: "Steps", width: "5rem", cell: (one) => count(one.spec.step_count), isNumber: true, isExtra: true },
  { name: "Duration", width: "6rem", cell: (one) => <Span from={one.status.created_at} to={one.status.finished_at} />, isExtra: true },
  { name: "Created", width: "8.5rem", cell: (one) => <Ago at={one.status.created_at} />, isExtra: true },
];

export function PlansPage() {
  const [fields, change] = useFields();
  const state = fields.get("state") ?? "";
  const name = fields.get("name_contains") ?? "";
  const filter = queryOf({ state, name_contains: name });
  const rows = useRef({ filter, count: pageRows });
  if (rows.current.filter !== filter) rows.current = { filter, count: pageRows };
  const [older, setOlder] = useState<{ filter: string; plans: Plan[]; next?: string }>({ filter, plans: [] });
  const list = useRead(`plans${filter}`, (signal) => get<ListPlansResponse>("/plans" + queryOf({ state, name_contains: name, limit: rows.current.count }), signal));
  const more = older.filter === filter ? older : { plans: [], next: undefined };
  const loadMore = async () => {
    const before = more.plans.length ? more.next : list.data?.next_before_id;
    if (!before) return;
    if (rows.current.count < 1_000) {
      rows.current.count += pageRows;
      return list.reload();
    }
    const page = await get<ListPlansResponse>("/plans" + queryOf({ state, name_contains: name, limit: 1_000, before_id: before }));
    setOlder({ filter, plans: [...more.plans, ...page.plans], next: page.next_before_id });
  };
  return (
    <Page title="Plans" name="Plans" actions={may("SubmitPlanFile") && <a href="plans/new">Submit a plan</a>}>
      <div class="filters" role="search">
        <label>
          State
          <select value={state} onChange={(event) => change({ state: event.currentTarget.value })}>
            <option value="">all</option>
            {states.map((one) => (
              <option key={one}>{one}</option>
            ))}
          </select>
        </label>
        <label>
          Name
          <input defaultValue={name} key={name} placeholder="contains…" onChange={(event) => change({ name_contains: event.currentTarget.value.trim() })} />
        </label>
      </div>
      {list.data ? (
        <Table label="Plans" columns={columns} rows={[...list.data.plans, ...more.plans]} keyOf={(one) => one.id} onEnd={loadMore} height="calc(100vh - 12rem)" empty={filter ? "No plans match the filter." : "No plans yet."} />
      ) : (
        <Missing problem={list.problem} />
      )}
    </Page>
  );
}
