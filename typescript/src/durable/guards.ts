// Finds the new guards that are false. The old code did not pause at them, so no result may overtake their markers.
import type { History } from "./history.js";
import type { Ledger } from "./ledger.js";
import type { Work } from "./work.js";

export class Guards {
  /** The markers that may be new and false. */
  readonly #markers = new Set<Work>();

  constructor(
    readonly history: History,
    readonly ledger: Ledger,
  ) {}

  add(marker: Work): void {
    if (this.history.hasDigests) this.#markers.add(marker);
  }

  /** The false markers that cannot be handed over yet. The function must be at rest. */
  unrecorded(): Work[] {
    for (const marker of this.#markers) {
      const isFalse = marker.isInserted ?? (!marker.isObsolete && this.history.liesAhead(marker.origin.position, true));
      if (!isFalse || this.ledger.closed.has(marker.key.id)) this.#markers.delete(marker);
    }
    return [...this.#markers];
  }
}
