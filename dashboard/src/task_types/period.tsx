// Reads the node's figures of task types, for the period that the address names.
import { may } from "../api/caller";
import { type Query, usePolled } from "../api/query";
import { queryOf } from "../api/request";
import type { GetTypeStatsResponse, TypeStats } from "../api/schema_types";
import { useFields } from "../parts/address";
import { typePath } from "../parts/links";

/** A key is also a duration that the task list's filters accept. */
const periods = [
  { key: "15m", name: "15 minutes", ms: 900_000 },
  { key: "1h", name: "hour", ms: 3_600_000 },
  { key: "12h", name: "12 hours", ms: 43_200_000 },
];
const refreshMs = 4_000;
const hourMs = 3_600_000;
/** The node rounds these periods up by less than this factor. */
const roundingMax = 1.05;

function usePeriod(): (typeof periods)[number] {
  const [fields] = useFields();
  return periods.find((one) => one.key === fields.get("period")) ?? periods[0];
}

/** Reads all types, or one with its series. It reads nothing for a caller with a scope. */
export function useTypeStats(type?: string): Query<GetTypeStatsResponse> {
  const path = `/type-stats${queryOf({ type, period_ms: usePeriod().ms })}`;
  return usePolled(may("GetTypeStats") ? path : null, refreshMs);
}

/** The chosen period as a filter of the task list, or enough hours to cover one that the node has extended. */
export function useFilterPeriod(stats?: TypeStats): string {
  const { key, ms } = usePeriod();
  const coveredMs = stats?.current.covered_ms ?? 0;
  return coveredMs > ms * roundingMax ? `${Math.ceil(coveredMs / hourMs)}h` : key;
}

export function PeriodChoice() {
  const [, change] = useFields();
  return (
    <select
      aria-label="Period"
      value={usePeriod().key}
      onChange={(event) => change({ period: event.currentTarget.value })}
    >
      {periods.map((one) => (
        <option key={one.key} value={one.key}>
          Last {one.name}
        </option>
      ))}
    </select>
  );
}

/** Leads to a type's page, and keeps the period. */
export function TypeLink({ type }: { type: string }) {
  const [fields] = useFields();
  return (
    <a href={typePath(type) + queryOf({ period: fields.get("period") })} title={type}>
      {type}
    </a>
  );
}
