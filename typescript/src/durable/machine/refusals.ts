// Which calls come too late to start anything, and what a function that keeps making them is told.
import type { Branch, Call, DropCause } from "./calls.js";
import { type Closing, REFUSALS_MAX } from "./closing.js";
import { type Finding, misuse } from "./findings.js";
import type { Policy } from "./policy.js";
import { type Action, Phase } from "./protocol.js";

export const SIGNAL_ADVICE = "after ctx.restart, only waits inside ctx.shield take signals";

const WHY = { cancel: "the task was canceled", end: "the function has ended", branch: "its branch was canceled" };

/** What a refusal needs of the machine. */
interface Owner {
  readonly policy: Policy;
  readonly metCancel: object | undefined;
  readonly phase: Phase;
  readonly isReplaying: boolean;
  readonly actions: { push(action: Action): void };
  found(finding: Finding): void;
}

function warningOf(call: Call, cause: DropCause): string {
  if (cause === "restart") return `the wait for ${call.title} was canceled by the function; ${SIGNAL_ADVICE}`;
  return `${call.title} does not start, because ${WHY[cause]}; cleanup needs ctx.undo or ctx.shield`;
}

/**
 * Refuses the calls that come too late. Such a call is either dropped, which gives the function an error, or skipped,
 * so that its result never comes.
 */
export class Refusals {
  /** The message about the first work that the task's cancel has refused. That may have been meant as cleanup. */
  skippedCleanup: string | undefined;
  readonly #counts = new Map<DropCause | Branch, number>();

  /** `onIgnoredCancel` must end a function that goes on for ever after the task's cancel. */
  constructor(
    private readonly machine: Owner,
    private readonly onIgnoredCancel: () => void,
  ) {}

  /** Returns true if the call may go ahead. Otherwise it drops or skips the call. */
  admit(call: Call, shield: number, branches: readonly Branch[], closing: Closing | undefined): boolean {
    const { policy, metCancel, phase } = this.machine;
    const isExposed = shield === 0;
    const canceledBranch = branches.find((branch) => branch.refuses(shield));
    if (isExposed && closing && !closing.takesCalls) return false;
    if (isExposed && policy.hasFinalCancel && metCancel) this.#drop(call, "cancel");
    else if (isExposed && closing?.leftovers) this.#drop(call, "end");
    else if (canceledBranch) this.#drop(call, "branch", canceledBranch);
    else if (isExposed && phase === Phase.RESTARTING && call.isSignal) this.#drop(call, "restart");
    else return true;
    return false;
  }

  #drop(call: Call, cause: DropCause, branch?: Branch): void {
    const { machine } = this;
    const count = this.#count(branch ?? cause);
    const isWork = ["step", "call", "ask"].includes(call.key.kind) && !call.spec.isAnswer;
    if (cause === "cancel" && isWork) this.skippedCleanup ??= warningOf(call, cause);
    if (count === 1 && !machine.isReplaying) {
      machine.actions.push({ type: "warn", message: warningOf(call, cause) });
    }
    if (count <= REFUSALS_MAX || cause === "end") {
      call.drop(cause); // the unwinding limits each branch by itself
    } else if (cause === "cancel") {
      this.onIgnoredCancel();
    } else if (cause === "restart") {
      machine.found(misuse(`a loop around ${call.title} must not catch TaskCanceledError; ${SIGNAL_ADVICE}`));
    } else {
      const problem = `a canceled branch has made ${REFUSALS_MAX} more calls`;
      machine.found(misuse(`${problem}; it must not catch TaskCanceledError`));
    }
  }

  #count(cause: DropCause | Branch): number {
    const count = (this.#counts.get(cause) ?? 0) + 1;
    this.#counts.set(cause, count);
    return count;
  }
}
