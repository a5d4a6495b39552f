// The suspension of an entity between two messages, after which the next attempt can continue the same function.
import { Key } from "../entries.js";
import type { Wait } from "./calls.js";
import type { Page } from "./journal_copy.js";

/** A wait of an entity that no code of a handler follows before the next message. */
export interface PausePoint {
  readonly wait: Wait;
  /** Set if it is the wait for the record of a reply. The entity then only waits for a message with one of `names`. */
  readonly reply?: { readonly request: Key; readonly names: readonly string[] };
}

export class Pause {
  #isDisturbed = false;

  /** `unconfirmed`: the entries whose records were still on their way. */
  constructor(private readonly unconfirmed: readonly Key[]) {}

  /** The function has acted although no attempt was running. */
  disturb(): void {
    this.#isDisturbed = true;
  }

  /** Whether the function can go on with these new entries. A cancel or a refused record needs a replay. */
  canEndWith({ entries = [], is_cancel_pending }: Page): boolean {
    if (this.#isDisturbed || is_cancel_pending || entries.some(({ outcome }) => outcome === "canceled")) return false;
    const closed = new Set(entries.filter(({ number }) => number).map((entry) => Key.of(entry).id));
    return this.unconfirmed.every(({ id }) => closed.has(id));
  }
}
