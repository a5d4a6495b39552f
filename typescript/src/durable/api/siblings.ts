// Finds the calls for which a `ctx.all` only waits to throw the error of another member. They no longer outlast an
// outage, because that error, and any undo, would have to wait for them.
//
// A promise does not show which calls it awaits. But an async function has its promise before it makes a call, and code
// runs on from the result that it has awaited. So a group owns the calls that were made from the start of its first
// promise until the group itself, in one turn, and all calls that follow from their results.
import { startOf } from "../drivers/places.js";
import type { Replayer } from "../drivers/replayer.js";
import { Pending } from "../event_loop/pending.js";
import { type Branch, Call, type Wait } from "../machine/calls.js";

/** The branches of `ctx.start` by their promises. */
export const branchOf = new WeakMap<object, Branch>();
/** The waits for signals that throw at their timeout. */
export const requiredSignals = new WeakSet<Call>();
/** The groups of journal calls that throw their earliest failure. */
export const throwingGroups = new WeakSet<Wait>();

function callsOf(wait: Wait): Call[] {
  return wait instanceof Call ? [wait] : wait.members.flatMap(callsOf);
}

function hasFailed(wait: Wait): boolean {
  if (!(wait instanceof Call)) return throwingGroups.has(wait) && wait.members.some(hasFailed);
  if (!wait.entry) return false;
  const { key, outcome } = wait.entry;
  if (key.kind === "timeout") return requiredSignals.has(wait) && !wait.isWithdrawn;
  return outcome === "failed" || (key.kind === "ask" && outcome === "timed_out");
}

/** When the work behind the first of these promises began, by the clock of promises. Infinity if that is unknown. */
export function beginningOf(members: readonly unknown[]): number {
  const timeOf = (one: unknown) => (one instanceof Pending ? one.wait.madeAt : startOf(one));
  return members.reduce<number>((first, one) => Math.min(first, timeOf(one)), Number.POSITIVE_INFINITY);
}

/** The members of one `ctx.all` that throws their earliest failure. */
export class Siblings {
  readonly #rejections: unknown[] = [];
  #replayer: Replayer | undefined;
  #beganAt = 0;
  #callsBefore = 0;

  constructor(private readonly members: readonly unknown[]) {}

  /** Makes the group known to the attempt, until it closes. */
  open(replayer: Replayer): void {
    const opaque = this.members.filter((one) => !(one instanceof Pending || branchOf.has(one as object)));
    this.#beganAt = beginningOf(opaque.filter((one) => startOf(one) >= replayer.turnBeganAt));
    this.#callsBefore = replayer.callCount;
    this.#replayer = replayer;
    replayer.groups.add(this);
  }

  /** Call as each member fails, unless all are journal calls. Results come one at a time, also in a replay. */
  noteRejection(error: unknown): void {
    this.#rejections.push(error);
  }

  /** Ends the group. Returns the errors among the members' `ends`, the earliest first. */
  close(ends: readonly PromiseSettledResult<unknown>[]): unknown[] {
    this.#replayer?.groups.delete(this);
    if (this.#rejections.length > 0) return this.#rejections;
    const numberAt = (index: number) => (this.members[index] as Pending<unknown>).wait.number;
    const failures = ends.flatMap((end, index) => (end.status === "rejected" ? [{ ...end, at: numberAt(index) }] : []));
    return failures.sort((one, other) => one.at - other.at).map(({ reason }) => reason);
  }

  /** The calls that the group awaits although a member has failed. Cleanup in a shield does not count. */
  doomed({ machine }: Replayer): Call[] {
    const { members } = this;
    const isFailedCall = (one: unknown) => one instanceof Pending && hasFailed(one.wait);
    if (this.#rejections.length === 0 && !members.some(isFailedCall)) return [];
    const own = new Set<Call | undefined>();
    for (const [index, call] of machine.calls.entries()) {
      if (index < this.#callsBefore ? call.madeAt >= this.#beganAt : own.has(call.cause)) own.add(call);
    }
    const known = members.flatMap((one) =>
      one instanceof Pending ? callsOf(one.wait) : (branchOf.get(one as object)?.calls ?? []),
    );
    return [...(own as Set<Call>), ...known].filter((call) => !call.isCleanup && machine.isWatched(call));
  }
}
