// How far a function has got in its journal, as its records and suspensions tell the node.
import type * as Api from "../generated/api.js";
import { type Awaiting, Single, type Wait } from "./waits.js";
import type { Origin } from "./work.js";

export class Progress implements Origin {
  seenNumber = 0;
  position = 0;
  /** Whether the function has had results that a cancel does not reach: shielded or inserted ones. */
  #mayPassCancel = false;

  /** The function has received this result. */
  note(wait: Wait): void {
    this.seenNumber = Math.max(this.seenNumber, wait.number);
    if (!(wait instanceof Single)) return;
    if (!wait.entry?.is_inserted) this.position = Math.max(this.position, wait.number);
    this.#mayPassCancel ||= wait.isShielded || Boolean(wait.entry?.is_inserted);
  }

  /** `unmetCancel` is the number of a cancel that shielded or inserted results must not carry a call past, or 0. */
  origin(unmetCancel: number): Origin {
    const highest = this.#mayPassCancel && unmetCancel ? unmetCancel - 1 : this.seenNumber;
    return { seenNumber: Math.min(this.seenNumber, highest), position: this.position };
  }

  suspension({ keys, needsAll, shieldedSignals = [] }: Awaiting, hasDigests: boolean): Api.JournalSuspension {
    const awaited = keys.map((key) => key.toJSON());
    const suspended: Api.JournalSuspension = { awaited, needs_all: needsAll, seen_number: this.seenNumber };
    if (hasDigests) suspended.position = this.position;
    if (shieldedSignals.length > 0) suspended.shielded_signals = shieldedSignals.map((key) => key.toJSON());
    return suspended;
  }
}
