// Finds the signals that the loser of a race has taken.
//
// `Promise.race` does not tell its losers, so their waits go on and take signals that later waits were meant to get.
// Promises do not show who receives a value. But a signal can be lost in that way only if all of these hold:
//
// 1. The function has gone on after another result, while the wait was pending.
// 2. The function does nothing on getting the signal, and does not await that wait again.
// 3. It has a later wait for the same name, or it restarts.
import { Call, type Wait } from "./machine/calls.js";

const ADVICE =
  "pass ctx.signal(...) itself to ctx.first, because the loser of Promise.race, or one with .then, goes on waiting; " +
  "if no race is meant, use ctx.all";

/** The names of the signals that a delivered wait has taken. */
function signalsOf(wait: Wait): string[] {
  if (!(wait instanceof Call)) return (wait.isAll ? wait.members : [wait.winner as Wait]).flatMap(signalsOf);
  return wait.entry?.key.kind === "signal" && wait.entry.outcome === "completed" ? [wait.key.name] : [];
}

/** Follows one attempt. A turn lasts from one delivery to the next, so a replay finds the same. */
export class Races {
  #turn = 0;
  /** The last turn in which the function has done something. */
  #actedAt = 0;
  readonly #watchedAt = new Map<Wait, number>();
  /** The latest wait for each name. */
  readonly #latest = new Map<string, { call: Call; turn: number }>();
  /** The waits for which 1 and 2 hold so far. */
  readonly #ignored = new Map<Wait, { names: string[]; watchedAt: number }>();
  #delivered: readonly Wait[] = [];

  constructor(private readonly onLoss: (message: string) => void) {}

  /** The function does something with the result of this turn. */
  noteAction(): void {
    this.#actedAt = this.#turn;
    for (const wait of this.#delivered) this.#ignored.delete(wait);
  }

  noteCall(call: Call): void {
    this.noteAction();
    if (call.isSignal) this.#latest.set(call.key.name, { call, turn: this.#turn });
  }

  noteWatch(wait: Wait): void {
    this.noteAction();
    if (this.#latest.size > 0) this.#watchedAt.set(wait, this.#turn);
  }

  /** The function asks for this result, perhaps not for the first time. */
  noteRead(wait: Wait): void {
    this.#ignored.delete(wait);
  }

  noteDelivery(waits: readonly Wait[]): void {
    for (const wait of waits) {
      const watchedAt = this.#watchedAt.get(wait) ?? this.#turn;
      const names = this.#actedAt > watchedAt ? signalsOf(wait) : [];
      if (names.length > 0) this.#ignored.set(wait, { names, watchedAt });
      this.#watchedAt.delete(wait);
    }
    this.#delivered = waits;
    this.#turn++;
  }

  /** The function does nothing on getting the batch that has ended with this wait. */
  noteIgnored(call: Call): void {
    this.#ignored.set(call, { names: [call.key.name], watchedAt: 0 });
  }

  /** Call this at rest, and before a restart. */
  check({ isRestart } = { isRestart: false }): void {
    for (const [wait, { names, watchedAt }] of this.#ignored) {
      const name = names.find((one) => isRestart || this.#isAwaitedAgain(one, watchedAt));
      if (!name) continue;
      this.#ignored.delete(wait);
      this.onLoss(`the signal ${name} may be lost: a wait that the function has left behind has taken it; ${ADVICE}`);
    }
  }

  #isAwaitedAgain(name: string, after: number): boolean {
    const latest = this.#latest.get(name);
    return latest !== undefined && latest.turn > after && latest.call.number === 0;
  }
}
