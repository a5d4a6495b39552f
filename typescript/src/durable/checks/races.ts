// Finds the signals that the loser of a race has taken.
//
// The waits inside a losing promise go on, and take signals that later waits were meant to get. Promises do not show
// which calls they await, or who receives a value, so there are two checks.
//
// The first finds a signal that is ignored. All of these must hold:
//
// 1. The function has gone on after another result while the wait was pending, or the signal ends a known loser.
// 2. The function does nothing on getting the signal, no join collects it, and it is not awaited again.
// 3. The function has a later wait for the same name, or it restarts. With a known loser, a return counts too,
//    but only warns if it would have dropped the signal anyway.
//
// The second finds a loser that acts on its signal, or still waits for it. A race's members are made right before it,
// and code runs on from the result that it has awaited. So a race owns the calls of its turn, and the trail of calls
// that follow from their results.
import { watchAwaits } from "../../base/interpreter.js";
import { Call, type Wait } from "../machine/calls.js";

const COMPARED_MAX = 100; // so that very many waits take linear time
const LOSER_ADVICE = "pass ctx.signal(...) or ctx.batch(...) itself to ctx.first, or cancel or await the loser";
const ADVICE =
  "pass ctx.signal(...) itself to ctx.first, because a promise that has lost a race goes on waiting; " +
  "if no race is meant, use ctx.all";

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
function signalsOf(wait: Wait): Call[] {
  return callsOf(wait).filter(({ entry }) => entry?.key.kind === "signal" && entry.outcome === "completed");
}

/** Watches one attempt for lost signals. A turn lasts from one delivery to the next, so a replay finds the same. */
export class Races {
  /** The unfinished promises that a join has ended without. */
  readonly losers = new Set<object>();
  /** Whether there were any losers at the start of this turn. */
  #hasLosers = false;
  #turn = 0;
  /** The last turn in which the function has done something. */
  #actedAt = 0;
  readonly #watchedAt = new Map<Wait, number>();
  /** The latest wait for each name. */
  readonly #latest = new Map<string, { call: Call; turn: number }>();
  /** The waits for which conditions 1 and 2 above hold so far. */
  readonly #ignored = new Map<Wait, { signals: Call[]; watchedAt: number; hasLosers: boolean }>();
  #delivered: readonly Wait[] = [];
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

  constructor(
    private readonly onLoss: (kind: "lost_signal" | "leftover", message: string) => void,
    private readonly onMisreading: (message: string) => void,
  ) {}

  /** Notes that the function does something with this turn's result, so its signals are not lost. */
  noteAction(): void {
    this.#actedAt = this.#turn;
    this.noteCollected();
  }

  /** Notes that the function keeps this turn's result for later, so its signals are not lost. */
  noteCollected(): void {
    for (const wait of this.#delivered) this.#ignored.delete(wait);
  }

  noteCall(call: Call): void {
    this.noteAction();
    if (this.#trail) this.#trails.set(call, this.#trail);
    this.#unclaimed.push(call);
    if (!call.isSignal) return;
    this.#unchecked.push(call);
    this.#latest.set(call.key.name, { call, turn: this.#turn });
  }

  noteWatch(wait: Wait): void {
    this.noteAction();
    if (this.#latest.size > 0) this.#watchedAt.set(wait, this.#turn);
    if (!(wait instanceof Call && wait.isSignal)) return;
    this.#waiting.set(wait.key.name, (this.#waiting.get(wait.key.name) ?? new Set()).add(wait));
  }

  /** Notes that the function asks for this result, perhaps again, so its signals are not lost. */
  noteRead(wait: Wait): void {
    this.#ignored.delete(wait);
  }

  /** Notes that a join awaits this promise, so it no longer counts as the loser of an earlier join. */
  noteMember(promise: object): void {
    this.losers.delete(promise);
  }

  /**
   * Counts this turn's result as kept, because a join has collected it, or the code goes on to await a branch. Does
   * nothing while there are losers, because that may have happened inside one.
   */
  noteJoined(): void {
    if (!this.#hasLosers) this.noteCollected();
  }

  beginRace(): Race {
    const race = { outer: this.#trail, losers: new Set<object>() };
    for (const call of this.#unclaimed.splice(0)) this.#trails.set(call, { race });
    return race;
  }

  /** Notes that a join has ended, which may be a race. Those of the `members` that are unfinished have lost it. */
  endJoin(members: readonly Promise<unknown>[], race: Race | undefined): void {
    if (race) this.#trail = race.outer;
    // Watching a promise slows down all others, so it is left out for a function that has awaited no signal.
    for (const member of members) this.#follow(member, this.#waiting.size > 0 ? race : undefined);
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
    this.#hasLosers = this.losers.size > 0;
    for (const wait of waits) {
      const watchedAt = this.#watchedAt.get(wait) ?? this.#turn;
      if (this.#actedAt > watchedAt) this.#ignore(wait, signalsOf(wait), watchedAt);
      this.#watchedAt.delete(wait);
    }
    this.#delivered = waits;
    this.#turn++;
  }

  /** Notes that the function has done nothing on getting the batch that has ended with this wait. */
  noteIgnored(call: Call): void {
    this.#ignore(call, [call], 0);
  }

  check(when: "rest" | "restart" | "return"): void {
    if (when !== "rest") this.noteAction();
    for (const [wait, { signals, watchedAt, hasLosers }] of this.#ignored) {
      const atReturn = when === "return" && hasLosers ? signals : [];
      const missed =
        signals.find(({ key }) => when === "restart" || this.#isAwaitedAgain(key.name, watchedAt)) ??
        atReturn.find(({ entry }) => entry?.origin?.has_start); // a successor would have got it
      const name = (missed ?? atReturn[0])?.key.name;
      if (!name) continue;
      this.#ignored.delete(wait);
      const problem = `the signal ${name} may be lost: a wait that the function has left behind has taken it`;
      this.onLoss(missed ? "lost_signal" : "leftover", `${problem}; ${ADVICE}`);
    }
    this.#checkTrails(when !== "rest");
  }

  /** Follows a loser until it ends and is awaited, because a signal that it takes meanwhile may be lost. */
  #follow(loser: Promise<unknown>, race: Race | undefined): void {
    const lostAt = this.#turn;
    let ignored: Wait[] = [];
    const onAwait = () => {
      race?.losers.delete(loser);
      this.#unread.delete(loser);
      for (const wait of ignored) this.noteRead(wait);
    };
    const onEnd = (value?: unknown) => {
      const signal = race && this.#trail?.race === race && this.#trail.signal;
      if (signal) this.#waiting.get(signal.key.name)?.delete(signal);
      if (race?.losers.delete(loser) && signal) this.#unread.set(loser, { signal, hasValue: value !== undefined });
      if (!this.losers.delete(loser) || this.#turn === lostAt || this.#turn === this.#actedAt) return;
      const waits = this.#delivered.filter((wait) => this.#ignore(wait, signalsOf(wait), 0));
      // Earlier watchers take a new one for an await. So only the first check reports these, and they are set last.
      if (waits.length > 0) watchAwaits(loser, onAwait);
      ignored = waits;
    };
    loser.then(onEnd, () => onEnd());
    this.losers.add(loser);
    race?.losers.add(loser);
    if (race) watchAwaits(loser, onAwait);
  }

  /** Reports the losers that are in the way of a new wait. At the function's end, also those that drop a signal. */
  #checkTrails(isEnd: boolean): void {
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
    const problem = `a promise that has lost a race ${act} the signal ${key.name}, which the run then misses`;
    this.onMisreading(`${problem}; ${LOSER_ADVICE}`);
  }

  /** Marks the wait's signals as possibly lost. Returns whether it has taken any. */
  #ignore(wait: Wait, signals: Call[], watchedAt: number): boolean {
    if (signals.length > 0) this.#ignored.set(wait, { signals, watchedAt, hasLosers: this.#hasLosers });
    return signals.length > 0;
  }

  #isAwaitedAgain(name: string, after: number): boolean {
    const latest = this.#latest.get(name);
    return latest !== undefined && latest.turn > after && latest.call.number === 0;
  }
}
