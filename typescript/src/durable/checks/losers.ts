// Follows the promises that have lost a race, to find one that takes a signal from a later wait or from a successor.
//
// Promises do not show which calls they await. But a race's members are made right before it, and code runs on from the
// result that it has awaited. So a race owns the calls of its turn, and all calls that follow from their results.
import { watchAwaits } from "../../base/interpreter.js";
import { Call, type Wait } from "../machine/calls.js";

const COMPARED_MAX = 100; // so that very many waits take linear time
const ADVICE = "pass ctx.signal(...) or ctx.batch(...) itself to ctx.first, or cancel or await the loser";

export interface Race {
  /** The trail of the code that awaits it. */
  readonly outer: Trail | undefined;
  /** The members that it has ended without, while they are unfinished and nobody awaits them. */
  readonly losers: Set<object>;
}

/** Says that code belongs to a member of this race, and which signal that member has taken last. */
interface Trail {
  readonly race: Race;
  readonly signal?: Call;
}

/** The calls whose results a delivered wait has received. */
function callsOf(wait: Wait): Call[] {
  return wait instanceof Call ? [wait] : (wait.isAll ? wait.members : [wait.winner as Wait]).flatMap(callsOf);
}

/** The calls whose signals a delivered wait has taken. */
export function signalsOf(wait: Wait): Call[] {
  return callsOf(wait).filter(({ entry }) => entry?.key.kind === "signal" && entry.outcome === "completed");
}

export class Losers {
  /** The trail of the code that runs in this turn. */
  #trail: Trail | undefined;
  readonly #trails = new WeakMap<Call, Trail>();
  /** The calls of this turn that no race has claimed. */
  #unclaimed: Call[] = [];
  /** The waits for signals that were made since the last check. */
  #unchecked: Call[] = [];
  /** The waits for signals that are awaited directly, by name. A loser's stays here while it acts on its signal. */
  readonly #waiting = new Map<string, Set<Call>>();
  /** The losers that have ended after taking a signal, until they are awaited. */
  readonly #unread = new Map<object, { signal: Call; hasValue: boolean }>();

  constructor(private readonly onLoss: (message: string) => void) {}

  noteCall(call: Call): void {
    if (this.#trail) this.#trails.set(call, this.#trail);
    this.#unclaimed.push(call);
    if (call.isSignal) this.#unchecked.push(call);
  }

  noteWatch(wait: Wait): void {
    if (!(wait instanceof Call && wait.isSignal)) return;
    this.#waiting.set(wait.key.name, (this.#waiting.get(wait.key.name) ?? new Set()).add(wait));
  }

  noteDelivery(waits: readonly Wait[]): void {
    const calls = waits.flatMap(callsOf);
    const signals = waits.flatMap(signalsOf);
    for (const call of calls) {
      const isOfLoser = this.#trails.get(call)?.race.losers.size && signals.includes(call);
      if (!isOfLoser) this.#waiting.get(call.key.name)?.delete(call);
    }
    const trail = calls[0] && this.#trails.get(calls[0]);
    this.#trail = trail && { race: trail.race, signal: signals[0] ?? trail.signal };
    this.#unclaimed = [];
  }

  beginRace(): Race {
    const race = { outer: this.#trail, losers: new Set<object>() };
    for (const call of this.#unclaimed.splice(0)) this.#trails.set(call, { race });
    return race;
  }

  /** Ends a race. Those of the `members` that are unfinished have lost it. */
  endRace(race: Race, members: readonly Promise<unknown>[]): void {
    this.#trail = race.outer;
    // Watching a promise slows down all others, so it is left out for a function that has awaited no signal.
    for (const member of this.#waiting.size > 0 ? members : []) {
      const onEnd = (hasValue: boolean) => {
        const signal = this.#trail?.race === race && this.#trail.signal;
        if (signal) this.#waiting.get(signal.key.name)?.delete(signal);
        if (race.losers.delete(member) && signal) this.#unread.set(member, { signal, hasValue });
      };
      member.then(
        (value) => onEnd(value !== undefined),
        () => onEnd(false),
      );
      race.losers.add(member);
      watchAwaits(member, () => race.losers.delete(member) || this.#unread.delete(member));
    }
  }

  /** Reports the losers that are in the way of a new wait. At the function's end, also those that drop a signal. */
  check(isEnd: boolean): void {
    const waits = this.#unchecked.splice(0).filter((call) => !call.isWithdrawn && call.number === 0);
    for (const wait of waits) {
      const rival = this.#rivalOf(wait);
      if (rival) this.#report(rival.number ? "has taken" : "still waits for", rival);
    }
    for (const [loser, { signal, hasValue }] of this.#unread) {
      const isDropped = isEnd && hasValue && signal.entry?.origin?.has_start; // a successor would have got it
      if (!isDropped && !waits.some(({ key }) => key.name === signal.key.name)) continue;
      this.#unread.delete(loser);
      this.#report("has taken", signal);
    }
  }

  /** The wait by which an unfinished loser takes the signal that this one is meant to get. */
  #rivalOf(wait: Call): Call | undefined {
    let count = 0;
    for (const other of this.#waiting.get(wait.key.name) ?? []) {
      const race = this.#trails.get(other)?.race;
      if (race?.losers.size && race !== this.#trails.get(wait)?.race && !other.isWithdrawn) return other;
      if (++count === COMPARED_MAX) break;
    }
    return undefined;
  }

  #report(act: string, { key }: Call): void {
    this.onLoss(`a promise that has lost a race ${act} the signal ${key.name}, which the run then misses; ${ADVICE}`);
  }
}
