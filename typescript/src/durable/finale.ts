// What is left to do between the end of a function and the report of that end.
import { failureOf } from "../reports/failures.js";
import type { Body } from "../reports/reporter.js";
import { failedNumber, firstOf, type Key, stepOutcome, unfitSignal } from "./entries.js";
import type { Ledger } from "./ledger.js";
import type { End, Link } from "./link.js";
import { Step } from "./step.js";
import type { Work } from "./work.js";

export class Finale {
  /** An error that replaces the function's result or restart. */
  raised: { error: unknown } | undefined;
  /** Whether the unfinished steps have been sorted into those to await and those to cancel. */
  hasBegun = false;
  isOver = false;
  /** The steps that nobody has awaited. */
  #unawaited: Work[] = [];
  /** The work that must end first. Some of it may have ended. */
  readonly #duties: Work[] = [];

  /** `report` is given if the function does not end by itself, as in a restart. */
  constructor(
    public how: End,
    readonly link: Link,
    readonly ledger: Ledger,
    readonly report?: Body,
    readonly thrown?: { error: unknown },
  ) {}

  /** What the function does, if strict code may do that only after it has asked for all entries. */
  get finalAct(): string | undefined {
    if (this.how === "return") return this.report ? "restarts" : "returns";
    const thrown = this.how === "failure" ? (this.raised ?? this.thrown) : undefined;
    return thrown && !unfitSignal(thrown.error) ? `throws ${failureOf(thrown.error).message}` : undefined;
  }

  /** Makes the error of an unawaited branch the function's own, if the function is structured. */
  raiseBranchError(): void {
    const { activity, assignment } = this.link;
    if (this.how !== "return" || !assignment.is_structured) return;
    for (const [promise, error] of activity.unhandled) {
      activity.unhandled.delete(promise);
      this.raised = { error };
      this.how = this.link.endAfter(error);
      return;
    }
  }

  /** Takes the steps of a structured function. Returns those to cancel. */
  begin(steps: readonly Work[]): Work[] {
    this.hasBegun = true;
    if (this.how === "retry") return []; // the next attempt needs their results
    const isKept = ({ wait }: Work) => this.how === "return" && !wait.isAwaited;
    const live = steps.filter(({ wait }) => !wait.isWithdrawn);
    this.#unawaited = live.filter(isKept);
    for (const work of this.#unawaited) this.#duties.push(work);
    const unfinished = live.filter((work) => work instanceof Step && !this.ledger.hasEnded(work.key));
    return unfinished.filter((work) => !isKept(work) && !work.wait.isShielded);
  }

  addDuties(shielded: readonly Work[]): void {
    for (const work of shielded) this.#duties.push(work);
  }

  get hasDuties(): boolean {
    const duties = this.#duties;
    while (duties.length > 0 && this.ledger.closed.has((duties.at(-1) as Work).key.id)) duties.pop();
    return duties.length > 0;
  }

  get awaited(): Key[] {
    return this.#duties.map(({ key }) => key).filter(({ id }) => !this.ledger.closed.has(id));
  }

  /** Raises the failures of unawaited steps. */
  conclude(): void {
    this.isOver = true;
    const errors = this.#unawaited.flatMap(({ key, wait }) => {
      const entry = this.ledger.closed.get(key.id);
      try {
        if (entry && !wait.isAwaited) stepOutcome(entry);
        return [];
      } catch (error) {
        return [error];
      }
    });
    errors.sort((left, right) => failedNumber(left, false) - failedNumber(right, false));
    if (errors.length > 0) this.raised ??= { error: firstOf(errors) };
  }
}
