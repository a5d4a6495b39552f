// What is left to do between the end of a function and the report of that end.
import { failureOf } from "../reports/failures.js";
import type { Body } from "../reports/reporter.js";
import { failedNumber, firstOf, type Key, stepOutcome, unfitSignal } from "./entries.js";
import type { Ledger } from "./ledger.js";
import type { End, Link } from "./link.js";
import { Step } from "./step.js";
import type { Cancelable } from "./unwinding.js";
import type { Work } from "./work.js";

export class Finale {
  /** An error that replaces the function's result or restart. */
  raised: { error: unknown } | undefined;
  /** Whether the end has been compared with the journal. */
  isJudged = false;
  isOver = false;
  #hasSettledSteps = false;
  /** The steps that nobody has awaited. */
  readonly #unawaited: Work[] = [];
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

  /** Sorts the unfinished steps of a structured function into those to await and those to cancel. */
  settleSteps(calls: Iterable<Cancelable>): void {
    if (this.#hasSettledSteps || this.how === "retry") return; // the next attempt needs their results
    this.#hasSettledSteps = true;
    for (const call of calls) {
      const { work } = call;
      const { key, wait } = work;
      if (key.kind !== "step" || !work.isNew || wait.isWithdrawn) continue;
      if (this.how === "return" && !wait.isAwaited) {
        this.#unawaited.push(work);
        this.#duties.push(work);
      } else if (work instanceof Step && !wait.isShielded && !this.ledger.hasEnded(key)) {
        // A loser of ctx.first has no listener. Any other step may have been meant to finish.
        const text = `hive: the step ${key} is canceled, because the function has ended before it`;
        if (wait.listeners.size > 0 && this.how === "return") this.link.reporter.log(text, "stderr");
        call.cancel(this.link.activity.root);
      }
    }
  }

  /** A run that keeps limits cancels and awaits its children, so that the next run cannot overlap their cleanup. */
  settleChildren(calls: Iterable<Cancelable>): void {
    const { activity, assignment, task } = this.link;
    if (!task.config.keepLimits || !assignment.spec.limits?.length || !this.finalAct) return;
    for (const call of calls) {
      if (call.work.key.kind !== "call" || call.work.isDetached) continue;
      call.cancel(activity.root);
      this.#duties.push(call.work);
    }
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
