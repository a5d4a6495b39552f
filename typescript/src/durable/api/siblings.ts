// Tells a step that another member of its `ctx.all` has failed for good. The step then no longer outlasts an outage,
// because the group's error would have to wait for that.
import { Pending } from "../event_loop/pending.js";
import { type Branch, Call, type Wait } from "../machine/calls.js";

/** The branches of `ctx.start` by their promises. Other promises do not show which calls they make. */
export const branchOf = new WeakMap<object, Branch>();
/** The waits for signals that throw at their timeout. */
export const requiredSignals = new WeakSet<Call>();
const groupsOf = new WeakMap<Call | Branch, Siblings[]>();

function callsOf(wait: Wait): Call[] {
  return wait instanceof Call ? [wait] : wait.members.flatMap(callsOf);
}

function isFailedCall(member: unknown): boolean {
  const call = member instanceof Pending && member.wait;
  if (!(call instanceof Call) || !call.entry) return false;
  const { key, outcome } = call.entry;
  if (key.kind === "timeout") return requiredSignals.has(call) && !call.isWithdrawn;
  return outcome === "failed" || (key.kind === "ask" && outcome === "timed_out");
}

/** The members of one `ctx.all` that throws their first failure. */
export class Siblings {
  readonly #rejections: unknown[] = [];

  constructor(private readonly members: readonly unknown[]) {
    for (const member of members) {
      const parts = member instanceof Pending ? callsOf(member.wait) : [branchOf.get(member as object)];
      for (const part of parts) if (part) groupsOf.set(part, [...(groupsOf.get(part) ?? []), this]);
    }
  }

  /** Call as each member fails, unless all are journal calls. Results come one at a time, also in a replay. */
  noteRejection(error: unknown): void {
    this.#rejections.push(error);
  }

  /** The errors among the members' `ends`, the earliest first. */
  errorsByTime(ends: readonly PromiseSettledResult<unknown>[]): unknown[] {
    if (this.#rejections.length > 0) return this.#rejections;
    const numberAt = (index: number) => (this.members[index] as Pending<unknown>).wait.number;
    const failures = ends.flatMap((end, index) => (end.status === "rejected" ? [{ ...end, at: numberAt(index) }] : []));
    return failures.sort((one, other) => one.at - other.at).map(({ reason }) => reason);
  }

  get hasFailed(): boolean {
    return this.#rejections.length > 0 || this.members.some(isFailedCall);
  }
}

/** Whether a `ctx.all` only waits for this call, or for one of its branches, to throw another's error. */
export function hasFailedSibling(call: Call, branches: readonly Branch[]): boolean {
  return [call, ...branches].some((part) => groupsOf.get(part)?.some(({ hasFailed }) => hasFailed));
}
