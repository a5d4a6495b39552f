// Cancels the branches that a structured function leaves behind at its end, so that they can clean up.
//
// Promises do not show which branch they belong to. So every wait that still has a listener counts as a branch.
import { failedNumber, isCancel } from "./entries.js";
import type { Link } from "./link.js";
import type { Scope } from "./scope.js";
import { Step } from "./step.js";
import { Group, Never, type Wait, type Waits } from "./waits.js";
import type { Work } from "./work.js";

/** How many cancels a branch may swallow. */
export const REFUSALS_MAX = 1000;

/** What the function's end needs of a call. */
export interface Cancelable {
  readonly work: Work;
  cancel(from: Scope): void;
}

/** The waits that must still be handed over for this one. */
function partsOf(wait: Wait): Wait[] {
  return wait instanceof Group ? [...wait.left].flatMap(partsOf) : [wait];
}

export class Unwinding {
  /** Whether the function has left any branch behind. */
  readonly hasBranches: boolean;
  /** The waits that have not been canceled yet. */
  readonly #fresh: Wait[];
  /** For each wait, how many unshielded waits its branch has begun since the function's end. */
  readonly #depths = new Map<Wait, number>();
  /** The same for the branch that has run last. */
  #depth = 0;

  /** `roots` is the journal's own set of what the function is waiting for. */
  constructor(
    readonly link: Link,
    readonly waits: Waits,
    readonly roots: Set<Wait>,
    readonly calls: ReadonlyMap<Wait, Cancelable>,
  ) {
    this.#fresh = [...roots];
    this.hasBranches = roots.size > 0;
  }

  /** Whether a branch may be on its way from its cancel to its cleanup. One that tries its call again is not. */
  get expectsCleanup(): boolean {
    return this.hasBranches && this.#depth === 0;
  }

  /** A branch begins to wait. */
  noteRoot(wait: Wait): void {
    this.#depths.set(wait, this.#depth + (wait.isShielded ? 0 : 1));
    this.#fresh.push(wait);
  }

  /** A branch gets its result, and runs next. */
  noteResult(wait: Wait): void {
    this.#depth = this.#depths.get(wait) ?? 0;
  }

  /** Cancels the unshielded calls that branches are awaiting. Gives up on a branch that cannot end. */
  cancelWaits(): void {
    for (const root of this.#fresh.splice(0)) {
      const parts = partsOf(root);
      for (const part of parts) this.#cancel(part);
      if ((this.#depths.get(root) ?? 0) <= REFUSALS_MAX && !parts.some((part) => part instanceof Never)) continue;
      this.roots.delete(root);
      for (const listener of root.listeners) this.waits.unlisten(root, listener);
    }
  }

  /** Whether a branch has ended with this error because its cleanup failed, and not the work that it was awaiting. */
  isFailedCleanup(error: unknown): boolean {
    if (isCancel(error)) return false;
    const number = failedNumber(error, true);
    for (const wait of number ? this.calls.keys() : []) if (wait.number === number) return wait.isShielded;
    return true;
  }

  #cancel(wait: Wait): void {
    const call = this.calls.get(wait);
    if (!call || wait.number || wait.isShielded || call.work.wait.isWithdrawn) return;
    const { work } = call;
    const endsAtOnce = work.key.kind === "step" && !(work instanceof Step); // a marker, or a message to a child
    if (work.isDetached) this.waits.drop(work.wait);
    else if (!endsAtOnce) call.cancel(this.link.activity.root);
  }
}
