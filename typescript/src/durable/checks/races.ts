// Finds the signals that the loser of a race has taken.
//
// The waits inside a losing promise go on, and take signals that later waits were meant to get. Promises do not show
// who receives a value. But a signal can be lost in that way only if all of these hold:
//
// 1. The function has gone on after another result while the wait was pending, or the signal ends a known loser.
// 2. The function does nothing on getting the signal, no join collects it, and it is not awaited again.
// 3. The function has a later wait for the same name, or it restarts. With a known loser, a return counts too,
//    but only warns if it would have dropped the signal anyway.
import { watchAwaits } from "../../base/interpreter.js";
import type { Call, Wait } from "../machine/calls.js";
import { type Losers, signalsOf } from "./losers.js";

const ADVICE =
  "pass ctx.signal(...) itself to ctx.first, because a promise that has lost a race goes on waiting; " +
  "if no race is meant, use ctx.all";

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

  /** `followed` finds the losers that act on their signals, or still wait for them. */
  constructor(
    private readonly onLoss: (kind: "lost_signal" | "leftover", message: string) => void,
    readonly followed: Losers,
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
    this.followed.noteCall(call);
    if (call.isSignal) this.#latest.set(call.key.name, { call, turn: this.#turn });
  }

  noteWatch(wait: Wait): void {
    this.noteAction();
    this.followed.noteWatch(wait);
    if (this.#latest.size > 0) this.#watchedAt.set(wait, this.#turn);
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

  /** Notes that a join has ended, perhaps without this member. A signal that ends the member later may be lost. */
  noteLoser(promise: Promise<unknown>): void {
    const lostAt = this.#turn;
    const onEnd = () => {
      if (!this.losers.delete(promise) || this.#turn === lostAt || this.#turn === this.#actedAt) return;
      for (const wait of this.#delivered) {
        if (this.#ignore(wait, signalsOf(wait), 0)) watchAwaits(promise, () => this.noteRead(wait));
      }
    };
    this.losers.add(promise);
    promise.then(onEnd, onEnd);
  }

  noteDelivery(waits: readonly Wait[]): void {
    this.followed.noteDelivery(waits);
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
    this.followed.check(when !== "rest");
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
