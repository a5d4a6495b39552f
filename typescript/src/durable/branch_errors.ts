// Shows the unhandled errors of a structured function's branches while the function is still waiting.
import { failureOf } from "../reports/failures.js";
import { isMistake } from "./bugs.js";
import { unfitSignal } from "./entries.js";
import type { Link } from "./link.js";

export class BranchErrors {
  /** The promises that had failed by the last suspension, which has logged their errors. */
  readonly #logged = new WeakSet<object>();

  /** `suspendedPosition` is that of the last suspension, or -1. */
  constructor(
    readonly link: Link,
    readonly suspendedPosition: number,
  ) {}

  get #unhandled(): Iterable<[object, unknown]> {
    return this.link.assignment.is_structured ? this.link.activity.unhandled : [];
  }

  /** Call this in each turn. Returns true if the function has ended, because a branch's signal must be rejected. */
  review(position: number): boolean {
    for (const [promise, error] of this.#unhandled) {
      if (position <= this.suspendedPosition) this.#logged.add(promise);
      if (!unfitSignal(error)) continue;
      this.link.activity.unhandled.delete(promise);
      this.link.raise(error);
      return true;
    }
    return false;
  }

  /** Call this before a suspension. Logs new errors. Returns the message of a bug if one is a programming mistake. */
  report(): string | undefined {
    let bug: string | undefined;
    for (const [promise, error] of this.#unhandled) {
      const { message, error: details } = failureOf(error);
      const text = "a branch that nobody is awaiting has thrown";
      if (isMistake(error)) bug ??= `${text} ${message}; if that is expected, catch it inside the branch`;
      if (this.#logged.has(promise)) continue;
      this.link.reporter.log(`hive: ${text} ${details?.traceback ?? message}`, "stderr");
    }
    return bug;
  }
}
