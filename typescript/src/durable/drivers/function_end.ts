// Finds the error, if any, with which a function ends, and decides which report ends its attempt. The error may be one
// that no `await` of the function receives: that of another branch, an unawaited step or a shield.
import { TaskStoppedError } from "../../base/errors.js";
import { isWorkflow } from "../../base/target.js";
import { type Failure, failureOf } from "../../reports/failures.js";
import type { Body } from "../../reports/reporter.js";
import { isBug, isFinalFailure, isMistake } from "../checks/bugs.js";
import { Key } from "../entries.js";
import type { Link } from "../links/link.js";
import type { Machine } from "../machine/core.js";
import type { Exit, Fate } from "../machine/protocol.js";
import { errorOfEntry, failedNumber, isCancel, type Thrown, misfitSignal } from "../results/values.js";
import { Restarting } from "./restarts.js";

const ERRORS_MAX = 20;
const RACE_ADVICE = "unless the code has handled that, use ctx.first, because Promise.race discards its losers' errors";

function parks({ task }: Link, error: unknown): boolean {
  return isWorkflow(task) && isBug(error, task.config.retryIf);
}

function isFinal(link: Link, machine: Machine, error: unknown): boolean {
  return link.hasBegunUndo || machine.forbidsRetry || isFinalFailure(error, link.task.config.retryIf);
}

/**
 * A remark for the message of a bug, if the function has last received a result that an operator has given. A step's
 * type is unknown at run time, so only the code that uses the result can show that it does not fit.
 */
function resolveAdvice(machine: Machine | undefined): string {
  const last = machine?.closedEntries().find(({ number }) => number === machine.seenNumber);
  if (!last?.is_resolved || last.outcome !== "completed" || last.undo) return "";
  return `; to correct the result of the step ${Key.of(last)}, run hivectl task resolve --result again`;
}

/** The last report of a function that has thrown `error`. Only a workflow has a machine. */
export function failureReport(link: Link, machine: Machine | undefined, error: unknown, failed: Failure): Body {
  const signal = misfitSignal(error);
  const note = signal && { rejected_signal: signal.toJSON() };
  if (parks(link, error)) {
    return { parked: { ...failed, message: failed.message + resolveAdvice(machine) }, journal: note };
  }
  if (!machine) return { failed };
  if (isFinal(link, machine, error)) failed.is_retryable = false;
  return { failed, journal: { ...note, failed_number: failedNumber(error, true) || undefined } };
}

/** Chooses the error that ends a function. It may be one that nobody has awaited. */
export class FunctionEnd {
  /** The error that the attempt ends with: the function's own, or one that has replaced its result. */
  thrown: Thrown | undefined;
  /** The promises that had failed by the last suspension, which has logged their errors. */
  readonly #logged = new WeakSet<object>();
  /** The errors that have left shields. All are kept, because only the end shows which are reported elsewhere. */
  readonly #shieldErrors = new Set<unknown>();

  constructor(
    private readonly firstLink: Link,
    private readonly machine: Machine,
    private readonly onHiddenError: (message: string) => void,
  ) {}

  private get link(): Link {
    return this.firstLink.current;
  }

  /**
   * Ends the function if a branch has not handled the error of a signal's schema, so that the signal is rejected.
   * Returns whether it has done so. Call this at each rest.
   */
  raiseMisfit(): boolean {
    const { link, machine } = this;
    if (machine.fate || machine.ending) return false;
    for (const [promise, error] of link.activity.unhandled) {
      if (machine.isBeforeLastSuspension) this.#logged.add(promise);
      if (!misfitSignal(error)) continue;
      link.activity.noteHandled(promise);
      link.raise(error);
      return true;
    }
    return false;
  }

  /** Logs new errors before a suspension. Returns the message of a bug if one is a programming mistake. */
  reportBranches(): string | undefined {
    let bug: string | undefined;
    for (const [promise, error] of this.link.activity.unhandled) {
      const { message, error: details } = failureOf(error);
      const text = "a branch that nobody is awaiting has thrown";
      if (isMistake(error)) bug ??= `${text} ${message}; if that is expected, catch it inside the branch`;
      if (!this.#logged.has(promise)) this.link.log(`${text} ${details?.traceback ?? message}`);
    }
    return bug;
  }

  /**
   * Keeps an error that has left a shield, to log it at the end. Promises do not show whether a `catch` receives it, or
   * a finished race that discards it.
   */
  noteShieldError(error: unknown): void {
    if (!isCancel(error) && !(error instanceof Restarting)) this.#shieldErrors.add(error);
  }

  /** Whether the function has ended, and a branch has then failed in its cleanup, not in the work that it awaited. */
  isFailedCleanup(error: unknown): boolean {
    if (!this.machine.cancelsBranches || isCancel(error)) return false;
    const number = failedNumber(error, true);
    const failed = number ? this.machine.calls.find((call) => call.number === number) : undefined;
    return failed?.isShielded ?? true;
  }

  /**
   * Takes the function's own return or error, and returns its exit. If a restart elsewhere has canceled the function
   * like a branch, its error counts only if its cleanup has failed.
   */
  noteEnd(thrown: Thrown | undefined): Exit {
    if (!this.machine.cancelsBranches) this.thrown ??= thrown;
    else if (thrown && this.isFailedCleanup(thrown.error)) this.link.activity.noteRejection(thrown, thrown.error);
    return { ...this.#exitOf(thrown), misfit: misfitSignal(thrown?.error) };
  }

  branchExit(): Exit | undefined {
    for (const error of this.link.activity.unhandled.values()) return this.#exitOf({ error });
    return undefined;
  }

  takeBranchError(): void {
    const { activity } = this.link;
    const [first] = activity.unhandled;
    const [promise, error] = first as [object, unknown];
    activity.noteHandled(promise);
    this.thrown = { error };
  }

  /** Takes over the first failure of unawaited work, once the end has settled. Returns whether there is one. */
  conclude(): boolean {
    const { fate } = this.machine;
    const [failed] = this.machine.failedWork();
    if (failed) this.thrown ??= { error: errorOfEntry(failed) };
    if (fate !== "retried") this.#logHiddenErrors();
    return failed !== undefined;
  }

  reopen(): void {
    this.thrown = undefined;
  }

  /** Whether this error is the task's cancel, which the function has let pass. `Promise.any` may have wrapped it. */
  passesCancel(error: unknown): boolean {
    const isWrapped = error instanceof AggregateError && !isBug(error, undefined);
    const parts: unknown[] = isWrapped ? error.errors : [error];
    return parts.some((part) => part instanceof TaskStoppedError) && this.machine.isCanceled;
  }

  /** What the node will do with the task after this error. */
  #fateAfter(error: unknown): Fate {
    if (this.link.policy.mode === "local") return "final"; // no attempt follows a direct call, so it must clean up
    if (this.passesCancel(error)) return "canceled";
    if (parks(this.link, error)) return "parked";
    if (this.machine.isCanceledForGood) return "canceled";
    return this.link.isLast || isFinal(this.link, this.machine, error) ? "final" : "retried";
  }

  /** The report that takes the place of the function's result. Undefined if the attempt was only stopped. */
  get imposedReport(): Body | undefined {
    const { ending } = this.machine;
    return ending === "stopped" ? undefined : (ending ?? this.machine.failedCleanup);
  }

  #exitOf(thrown: Thrown | undefined): Exit {
    if (!thrown) return this.machine.isCanceledForGood ? { fate: "canceled" } : { fate: "returned", act: "returns" };
    const fate = this.#fateAfter(thrown.error);
    const isOwnAct = fate === "final" && !misfitSignal(thrown.error);
    return { fate, act: isOwnAct ? `throws ${failureOf(thrown.error).message}` : undefined, hasThrown: true };
  }

  #logHiddenErrors(): void {
    const shown = new Set([this.thrown?.error, ...this.link.activity.unhandled.values()]);
    const hidden = [...this.#shieldErrors].filter((error) => !shown.has(error));
    for (const error of hidden.slice(-ERRORS_MAX)) {
      this.onHiddenError(`shielded work has failed with ${failureOf(error).message}; ${RACE_ADVICE}`);
    }
    if (hidden.length > ERRORS_MAX) this.link.log(`these are the last ${ERRORS_MAX} of ${hidden.length} such errors`);
  }
}
