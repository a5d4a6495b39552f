// How much of workers' CPUs, memory, GPUs and other pools is in use.
import type { Worker } from "../api/schema_types";

const byteUnits = ["B", "KiB", "MiB", "GiB", "TiB", "PiB"];

export interface Pool {
  name: string;
  used: number;
  total: number;
  isBytes: boolean;
}

export const poolsOf = (worker: Worker): Pool[] =>
  (worker.resource_loads ?? []).map(({ name = "", used, total }) => ({
    name,
    used: Number(used ?? 0),
    total: Number(total ?? 0),
    isBytes: name === "memory" || /\d[KMGT]?i?B$/i.test(worker.spec.resources?.[name] ?? ""),
  }));

/** The pools of all these workers, added up by name. */
export function sumPools(workers: Worker[]): Pool[] {
  const sums = new Map<string, Pool>();
  for (const pool of workers.flatMap(poolsOf)) {
    const known = sums.get(pool.name);
    sums.set(pool.name, known ? { ...known, used: known.used + pool.used, total: known.total + pool.total } : pool);
  }
  return [...sums.values()].sort((left, right) => left.name.localeCompare(right.name));
}

function PoolBar({ pool: { name, used, total, isBytes } }: { pool: Pool }) {
  // Both amounts are in the unit of the total.
  const power = isBytes ? byteUnits.findLastIndex((_, at) => at === 0 || total >= 1024 ** at) : 0;
  const unit = isBytes ? ` ${byteUnits[power]}` : "";
  const amount = (value: number) =>
    (value / 1024 ** power).toLocaleString("en-US", { maximumFractionDigits: isBytes ? 1 : 4 });
  const label = `${name}: ${amount(used)} of ${amount(total)}${unit}`;
  return (
    <span class="pool" role="img" aria-label={label} title={label}>
      <span>{name}</span>
      <span class="amount">
        {amount(used)} / {amount(total) + unit}
      </span>
      <span class="bar">
        {total > 0 && (
          <i class={used >= total ? "full" : "running"} style={{ width: `${Math.min(100, (100 * used) / total)}%` }} />
        )}
      </span>
    </span>
  );
}

/** A bar for each pool. Beyond `most`, the pools that are used least are only counted. */
export function PoolBars({ pools, most = pools.length }: { pools: Pool[]; most?: number }) {
  const share = (pool: Pool) => pool.used / (pool.total || 1);
  const busiest = [...pools].sort((left, right) => share(right) - share(left)).slice(0, most);
  return (
    <span class="pools">
      {pools.map((pool) => busiest.includes(pool) && <PoolBar key={pool.name} pool={pool} />)}
      {pools.length > most && <small class="quiet">+{pools.length - most}</small>}
    </span>
  );
}
