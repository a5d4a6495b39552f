// The node frees the shares of an attempt that it has given up, although the handler may still run here.
// client/session/worker_tasks.cpp and python/src/hive_orchestration/resources/held_shares.py do the same as this file.
import { setTimeout as sleep } from "node:timers/promises";
import type * as Api from "../generated/api.js";
import type { Attempt } from "./attempt.js";
import type { Body } from "../reports/reporter.js";

const PATIENCE_MS = 5000; // then the task goes back to the node
const POLL_MS = 20;
const WHOLE = 10_000;
const UNITS: Record<string, number> = {
  "": 1,
  kB: 1e3,
  MB: 1e6,
  GB: 1e9,
  TB: 1e12,
  ...Object.fromEntries(
    [..."KMGT"].flatMap((letter, index) => ["", "i", "iB"].map((end) => [letter + end, 1024 ** (index + 1)])),
  ),
};

/** In ten-thousandths. Undefined for a list of items. */
export function amountOf(text = ""): bigint | undefined {
  const [, number, unit = ""] = /^ *(\d+(?:\.\d*)?) *(\w*) *$/.exec(text) ?? [];
  if (!number) return undefined;
  const [whole = "", decimals = ""] = number.split(".");
  const amount = BigInt(whole + decimals.padEnd(4, "0"));
  return unit === "m" ? amount / 1000n : amount * BigInt(UNITS[unit] ?? 0);
}

/** The amounts by `POOL`, or by `POOL ITEM` for an indexed pool. */
function partsOf(shares: readonly Api.ResourceShare[]): [string, bigint][] {
  return shares.flatMap(({ name = "", amount, items = [] }): [string, bigint][] => {
    const all = amountOf(amount) ?? 0n;
    if (items.length === 0) return [[name, all]];
    const last = all - BigInt((items.length - 1) * WHOLE);
    return items.map((item, index) => [`${name} ${item}`, index === items.length - 1 ? last : BigInt(WHOLE)]);
  });
}

/** Keeps two running attempts of one worker from using the same resources. */
export class HeldShares {
  readonly #sizes: Map<string, bigint | undefined>;
  readonly #used = new Map<string, bigint>();
  readonly #warned = new Set<string>();

  /** `pools`: as the worker offers them. */
  constructor(pools: Record<string, string> = {}) {
    this.#sizes = new Map(Object.entries(pools).map(([name, text]) => [name, amountOf(text)]));
  }

  #warnOfUnenforced({ assignment, spec, services }: Attempt): void {
    const isGranted = (name: string) => assignment.grant?.shares?.some((share) => share.name === name);
    const warnOnce = (what: string) => {
      if (this.#warned.has(what)) return;
      this.#warned.add(what);
      services.connection.logger.warn(`the worker cannot ${what}: its tasks share one process`);
    };
    if (isGranted("memory")) warnOnce("enforce memory requests");
    const namesGpus = [spec, ...(spec.resource_variants ?? [])].some(({ resources = {} }) => "gpus" in resources);
    if (namesGpus && !isGranted("gpus")) warnOnce("hide GPUs from tasks with gpus: 0");
  }

  /** Executes the attempt once no other is in its way, and returns the report of its end. */
  async execute(attempt: Attempt): Promise<Body> {
    const parts = partsOf(attempt.assignment.grant?.shares ?? []);
    this.#warnOfUnenforced(attempt);
    for (const givesUpAt = performance.now() + PATIENCE_MS; !this.#hasRoom(parts); await sleep(POLL_MS)) {
      if (attempt.stopReason) return attempt.stoppedReport();
      if (performance.now() > givesUpAt) {
        return { returned: { why: "an attempt that did not stop still uses its resources", is_workers_cause: true } };
      }
    }
    this.#count(parts, 1n);
    try {
      return await attempt.execute();
    } finally {
      this.#count(parts, -1n);
    }
  }

  #hasRoom(parts: [string, bigint][]): boolean {
    return parts.every(([part, amount]) => {
      const used = this.#used.get(part);
      return !used || used + amount <= (this.#sizes.get(part) ?? BigInt(WHOLE));
    });
  }

  #count(parts: [string, bigint][], sign: bigint): void {
    for (const [part, amount] of parts) this.#used.set(part, (this.#used.get(part) ?? 0n) + sign * amount);
  }
}
