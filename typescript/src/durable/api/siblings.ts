// Finds the calls for which a `ctx.all` only waits to throw the error of another member. They no longer outlast an
// outage, because that error, and any undo, would have to wait for them.
//
// A promise does not show which calls it awaits. But an async function has its promise before it makes a call, and code
// runs on from the result that it has awaited. So until it ends, a member owns the calls that were made from its start
// until the next member or the group itself, in one turn, and all calls that follow from their results.
import { startOf } from "../drivers/places.js";
import type { Replayer } from "../drivers/replayer.js";
import { Pending } from "../event_loop/pending.js";
import { type Branch, Call, type Wait } from "../machine/calls.js";
import type { Thrown } from "../results/values.js";

/** The branches of `ctx.start` by their promises. */
export const branchOf = new WeakMap<object, Branch>();
/** The waits for signals that throw at their timeout. */
export const requiredSignals = new WeakSet<Call>();
/** The groups of journal calls that throw their earliest failure. */
export const throwingGroups = new WeakSet<Wait>();

function unfinishedCallsOf(wait: Wait): Call[] {
  if (wait.number) return [];
  return wait instanceof Call ? [wait] : wait.members.flatMap(unfinishedCallsOf);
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
  /** The unfinished members that do not show their calls. */
  readonly #opaque = new Set<unknown>();
  readonly #logged = new Set<Call>();
  #turnBeganAt = 0;
  #callsBefore = 0;

  constructor(private readonly members: readonly unknown[]) {}

  /** Makes the group known to the attempt, until it closes. */
  open(replayer: Replayer): void {
    for (const one of this.members) if (!(one instanceof Pending || branchOf.has(one as object))) this.#opaque.add(one);
    this.#turnBeganAt = replayer.turnBeganAt;
    this.#callsBefore = replayer.callCount;
    this.#replayer = replayer;
    replayer.groups.add(this);
  }

  /** Call as each member ends, unless all are journal calls. Results come one at a time, also in a replay. */
  noteEnd(member: unknown, failure: Thrown | undefined): void {
    this.#opaque.delete(member);
    if (failure) this.#rejections.push(failure.error);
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
  doomed({ machine, link }: Replayer): Call[] {
    const { members } = this;
    const isFailedCall = (one: unknown) => one instanceof Pending && hasFailed(one.wait);
    if (this.#rejections.length === 0 && !members.some(isFailedCall)) return [];
    const isDoomed = (call: Call) => !call.isCleanup && machine.isWatched(call);
    const guessed = this.#opaqueCalls(machine.calls).filter(isDoomed);
    for (const call of guessed) {
      if (this.#logged.has(call) || !(call.hasTries || call.key.kind === "call")) continue;
      this.#logged.add(call);
      const problem = `a member of ctx.all has failed, so the ${call.key.kind} ${call.key} does not outlast an outage`;
      link.log(`${problem}; if that group does not await it, start it before the group's first member`);
    }
    const known = members.flatMap((one) =>
      one instanceof Pending ? unfinishedCallsOf(one.wait) : (branchOf.get(one as object)?.calls ?? []),
    );
    return [...guessed, ...known.filter(isDoomed)];
  }

  /** Those of all `calls` that the unfinished opaque members own. */
  #opaqueCalls(calls: readonly Call[]): Call[] {
    const starts = this.members
      .map((member) => ({ member, at: beginningOf([member]) }))
      .filter(({ at }) => at >= this.#turnBeganAt && Number.isFinite(at))
      .sort((one, other) => other.at - one.at);
    const own = new Set<Call>();
    let maker: unknown;
    for (const [index, call] of calls.entries()) {
      while ((starts.at(-1)?.at ?? Number.POSITIVE_INFINITY) <= call.madeAt) maker = starts.pop()?.member;
      if (index < this.#callsBefore ? this.#opaque.has(maker) : call.cause && own.has(call.cause)) own.add(call);
    }
    return [...own];
  }
}
