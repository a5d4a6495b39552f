// Notices when a false guard changes the order of equal calls, which only that order tells apart.
import { Call, type Wait } from "./calls.js";

/**
 * Tracks the order in which calls would have come without the false guards. The code that wrote the journal did not
 * wait at such a guard, so it made the next calls in that guard's turn.
 */
export class GuardOrder {
  #turns = 0;
  readonly #guards = new Map<Wait, number>();
  /** The turn of the false guard after which the function is running, if it is. */
  #resumedAt: number | undefined;
  /** The latest turn of each set of equal calls. */
  readonly #latest = new Map<string, number>();

  noteDelivery(wait: Wait): void {
    this.#resumedAt = wait instanceof Call && wait.entry?.is_inserted ? this.#guards.get(wait) : undefined;
  }

  /** Takes each call. Returns whether an equal one has wrongly come before it. */
  isOvertaken(call: Call): boolean {
    const { kind, name, fingerprint, child } = call.spec;
    const turn = this.#resumedAt ?? ++this.#turns;
    if (call.isMarker) this.#guards.set(call, turn);
    if (this.#guards.size === 0 || call.isMarker || !fingerprint || child) return false;
    const id = `${kind} ${name} ${fingerprint}`;
    const latest = Math.max(this.#latest.get(id) ?? 0, turn);
    this.#latest.set(id, latest);
    return turn < latest;
  }
}
