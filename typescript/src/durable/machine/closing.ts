// Which unfinished calls a function's end awaits, and which it cancels.
import type { Entry, Key } from "../entries.js";
import type { Call, Wait } from "./calls.js";
import { type Finding, findingOf } from "./findings.js";
import type { JournalCopy } from "./journal_copy.js";
import type { Matcher } from "./matching.js";
import type { Policy } from "./policy.js";
import type { Progress } from "./progress.js";
import type { Exit } from "./protocol.js";
import { countByName, type Signals } from "./signals.js";
import type { Waits } from "./waits.js";

/** How many cancels a branch may swallow. */
export const REFUSALS_MAX = 1000;
const NAMES_LENGTH_MAX = 1000;
const MISSED_CANCEL =
  "the cancel has reached only work that the function was not awaiting, so the function has run no cleanup for it; " +
  "await that work inside the try block";
const UNAWAITED_CHILDREN =
  "the function has not awaited these children, so their failures are ignored, and unfinished ones are canceled";

/** The parts of the machine that an end looks at. */
interface Parts {
  readonly policy: Policy;
  readonly journal: JournalCopy;
  readonly progress: Progress;
  readonly signals: Signals;
  readonly waits: Waits;
  readonly matcher: Matcher;
  found(finding: Finding): void;
  cancel(call: Call): void;
}

/**
 * Cancels the branches that a function leaves behind, so that they can clean up. Promises do not show which branch they
 * belong to, so every wait that is still watched counts as one.
 */
class Leftovers {
  readonly hasBranches: boolean;
  /** The waits that have not been cut short yet. */
  readonly #fresh: Wait[];
  /** For each wait, how many unshielded waits its branch has begun since the function's end. */
  readonly #depths = new Map<Wait, number>();
  /** The count in `#depths` of the branch that has run last. */
  #depth = 0;

  constructor(private readonly machine: Parts) {
    this.#fresh = [...machine.waits.roots];
    this.hasBranches = this.#fresh.length > 0;
  }

  /** Whether a branch may be on its way from its cancel to its cleanup. One that tries its call again is not. */
  get expectsCleanup(): boolean {
    return this.hasBranches && this.#depth === 0;
  }

  /** Notes that a branch begins to wait, so that {@link cutShort} can cancel that wait. */
  noteWatch(wait: Wait): void {
    this.#depths.set(wait, this.#depth + (wait.isShielded ? 0 : 1));
    this.#fresh.push(wait);
  }

  /** Notes that the branch behind this wait gets its result, and so runs next. */
  noteDelivery(wait: Wait): void {
    this.#depth = this.#depths.get(wait) ?? 0;
  }

  /** Cancels the unshielded calls that branches are awaiting. Gives up on a branch that cannot end. */
  cutShort(): void {
    for (const root of this.#fresh.splice(0)) {
      const calls = this.machine.waits.unfinishedCalls(root);
      for (const call of calls) this.#cutShort(call);
      const isEndless = (this.#depths.get(root) ?? 0) > REFUSALS_MAX || calls.some((call) => !call.isAdmitted);
      if (isEndless) this.machine.waits.unwatch(root);
    }
  }

  #cutShort(call: Call): void {
    const endsAtOnce = call.key.kind === "step" && !call.runsCode; // a marker, a reply, or a message to a child
    if (endsAtOnce || call.isShielded || call.isWithdrawn) return;
    if (call.spec.isDetached) this.machine.waits.drop(call, "end");
    else this.machine.cancel(call);
  }
}

/**
 * Awaits or cancels the work that is unfinished at a function's end.
 *
 * Every end awaits shielded work. A return also awaits the steps that nobody has awaited, and a final end cancels the
 * other steps. An end that is retried leaves them for the next attempt.
 */
export class Closing {
  /** Set if the end cancels the function's other branches. */
  leftovers: Leftovers | undefined;
  /** Whether the function may still be running, because a report has ended it. */
  readonly isImposed: boolean;
  readonly #returnsUncanceled: boolean;
  /** Whether unshielded calls are still admitted. */
  takesCalls = true;
  /** An index into the matcher's calls. {@link takeOver} has handled those before it. */
  #searched = 0;
  /** The calls that must close before the attempt ends. Some of them may have closed already. */
  readonly #duties: Call[] = [];
  readonly #unawaited = new Set<Call>();
  #dropsSignals = false;
  /** The calls that the function itself has canceled. */
  readonly #givenUp: ReadonlySet<Call>;

  constructor(
    private readonly machine: Parts,
    public exit: Exit,
  ) {
    this.#givenUp = new Set(machine.matcher.calls.filter((call) => call.isWithdrawn));
    this.isImposed = exit.report !== undefined;
    this.#returnsUncanceled = !exit.hasThrown && !machine.progress.hasMetCancel;
  }

  /** Turns the exit into a failure: the error of a branch or a step replaces the function's result or restart. */
  fail({ fate, act } = this.exit): void {
    this.exit = { fate, act, hasThrown: true };
  }

  skipCalls(): void {
    this.takesCalls = false;
  }

  /** Decides whether the other branches are canceled. Returns whether they still get results. */
  begin(): boolean {
    const { progress } = this.machine;
    const isCanceled = this.exit.fate === "canceled";
    // A cancel that the function has not met may have come during the unwinding, which a replay must repeat.
    const unwinds = isCanceled ? !progress.hasMetCancel : this.exit.act;
    // Promise.all passes a cancel on as soon as one branch has ended, so the others may first finish their cleanup.
    if (!unwinds) return isCanceled;
    this.leftovers = new Leftovers(this.machine);
    this.#takeOverSteps(this.machine.matcher.calls);
    return true;
  }

  /** Once the branches have ended, cancels the calls that must not go on, and notes those that the end must await. */
  takeOver(): void {
    const { policy, matcher } = this.machine;
    const calls = matcher.calls.slice(this.#searched);
    this.#searched = matcher.calls.length;
    this.skipCalls();
    // Without a final cancel, a step that is still unfinished after the cancel may be cleanup.
    const sparesSteps = this.exit.fate === "retried" || (this.exit.fate === "canceled" && !policy.hasFinalCancel);
    if (!this.leftovers && !sparesSteps) this.#takeOverSteps(calls);
    if (policy.ownsChildren && this.exit.act) this.#takeOverChildren(calls);
    for (const call of calls) if (call.isShielded && call.isOwnWork) this.#duties.push(call);
  }

  get hasDuties(): boolean {
    const duties = this.#duties;
    while (duties.length > 0 && this.#entryOf(duties.at(-1) as Call)) duties.pop();
    return duties.length > 0;
  }

  /** The entries that the end is waiting for. */
  awaited(): Key[] {
    return [...new Set(this.#duties)].filter((call) => !this.#entryOf(call)).map(({ key }) => key);
  }

  /** The failed steps and children that nobody has awaited, in order. Their errors become the function's. */
  failedWork(): Entry[] {
    return [...this.#unawaited]
      .filter((call) => !this.machine.waits.wasWatched(call))
      .flatMap((call) => this.#entryOf(call) ?? [])
      .filter(({ outcome }) => outcome === "failed" || outcome === "timed_out")
      .sort((left, right) => left.number - right.number);
  }

  /** Warns of the cancel, the signals or the children that the function has left unhandled at its end. */
  warnOfLosses(hasRestarted: boolean): void {
    const { journal, signals } = this.machine;
    if (this.exit.fate === "retried") return;
    for (const loss of signals.lossesOfBatches()) this.#warn(loss);
    if (!this.#returnsUncanceled) return;
    if (journal.canceledNumber > 0) {
      this.#warn(MISSED_CANCEL);
    } else if (!this.exit.hasThrown && !this.isImposed) {
      this.#dropsSignals = true;
      this.warnOfSignals(hasRestarted);
      this.#warnOfChildren();
    }
  }

  /** Warns of the dropped signals from this number on. Does nothing before {@link warnOfLosses}. */
  warnOfSignals(hasRestarted: boolean, firstNumber = 0): void {
    if (!this.#dropsSignals) return;
    const dropped = this.machine.signals.dropped(hasRestarted).filter(({ number }) => number >= firstNumber);
    const counts = [...countByName(dropped)].map(([name, count]) => `${name} (${count})`);
    const names = counts.sort().join(", ").slice(0, NAMES_LENGTH_MAX);
    if (names) this.#warn(`the function has returned, so its untaken signals are dropped: ${names}`);
  }

  /** Warns of unawaited children. Unlike unawaited steps, they neither hold up nor fail the function. */
  #warnOfChildren(): void {
    const { matcher, waits } = this.machine;
    const children = matcher.calls.filter((call) => call.key.kind === "call" && call.isOwnWork);
    const unawaited = children.filter((call) => !waits.wasWatched(call) && !this.#givenUp.has(call));
    const keys = unawaited.filter((call) => this.#entryOf(call)?.outcome !== "completed").map(({ key }) => key);
    if (keys.length > 0) this.#warn(`${UNAWAITED_CHILDREN}: ${keys.join(", ").slice(0, NAMES_LENGTH_MAX)}`);
  }

  #takeOverSteps(calls: readonly Call[]): void {
    const { journal, waits } = this.machine;
    const hasReturned = this.exit.fate === "returned";
    for (const call of calls) {
      if (!call.needsJoin) continue;
      if (hasReturned && !waits.wasWatched(call)) {
        this.#unawaited.add(call);
        this.#duties.push(call);
      } else if (call.runsCode && !call.isShielded && !journal.hasClosed(call.key)) {
        // A loser of ctx.first is no longer watched. Any other step may have been meant to finish.
        const text = `the step ${call.key} is canceled, because the function has ended before it`;
        if (hasReturned && waits.isWatched(call)) this.#warn(text);
        this.machine.cancel(call);
      }
    }
  }

  /** Cancels and awaits the children, so that their cleanup cannot overlap the next run under the same limits. */
  #takeOverChildren(calls: readonly Call[]): void {
    for (const call of calls) {
      if (call.key.kind !== "call" || !call.isOwnWork || this.#unawaited.has(call)) continue;
      this.machine.cancel(call);
      this.#duties.push(call);
    }
  }

  #entryOf({ key }: Call): Entry | undefined {
    return this.machine.journal.closed.get(key.id);
  }

  #warn(message: string): void {
    this.machine.found(findingOf("leftover", message));
  }
}
