import type { Ledger } from "./ledger.js";
import type { Link } from "./link.js";
import type { Awaiting } from "./waits.js";

const LINGER_MS = 1000; // how long a function may keep its slot while it only waits
const SIGNAL_LINGER_MS = 250;

/** How long after its last activity a function that only waits is worth its slot. */
export function patienceMs(link: Link, ledger: Ledger, { keys, needsAll }: Awaiting, activeAt: number): number {
  const { services, assignment } = link;
  const freesLimits = assignment.spec.limits?.length && !link.task.config.keepLimits;
  if (ledger.isCancelPending || freesLimits || keys.length === 0) return 0;
  if (services.replaysAlways || services.isFull() || services.isDraining()) return 0;
  const each = keys.map(({ kind, id }): number => {
    if (kind === "signal") return SIGNAL_LINGER_MS;
    const dueAt = ledger.due.get(id) ?? Number.POSITIVE_INFINITY;
    return kind === "call" || dueAt < activeAt + LINGER_MS ? LINGER_MS : 0;
  });
  return each.reduce((left, right) => (needsAll ? Math.min(left, right) : Math.max(left, right)));
}
