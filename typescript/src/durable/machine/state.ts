// The parts of a machine, and the questions that the driver and the extensions may ask of it.
import { Queue } from "../../base/queue.js";
import type { Body } from "../../reports/reporter.js";
import { type Entry, Key } from "../entries.js";
import type { Call, CallSpec, StepEnd, Wait } from "./calls.js";
import { Changes } from "./changes.js";
import type { Closing } from "./closing.js";
import type { Finding } from "./findings.js";
import { type HeldEnd, hasPlainValue, isOnlyOpen } from "./held_end.js";
import { JournalCopy, type Page } from "./journal_copy.js";
import { Matcher } from "./matching.js";
import { hasNode, type Policy } from "./policy.js";
import { Progress } from "./progress.js";
import type { Action, Ending, Fate, Host, Send } from "./protocol.js";
import { Published } from "./published.js";
import { Records } from "./records.js";
import { Signals } from "./signals.js";
import { Waits } from "./waits.js";
import { Work } from "./work.js";

/** Holds the parts of a machine, and answers questions without changing anything. Only Machine uses the parts. */
export abstract class MachineState {
  /** How the attempt ends, in place of the function's own result. It is set in the phase ENDED. */
  ending: Ending | undefined;
  readonly actions = new Queue<Action>();
  /** The function's calls so far. */
  readonly calls: readonly Call[];
  /** What the function is waiting for now, without the members of groups. */
  readonly awaited: ReadonlySet<Wait>;
  protected readonly journal: JournalCopy;
  protected readonly matcher: Matcher;
  protected readonly changes: Changes;
  protected readonly progress: Progress;
  protected readonly signals: Signals;
  protected readonly waits: Waits;
  protected readonly records: Records;
  protected readonly work: Work;
  protected readonly published = new Published();
  /** Set once the function has ended. */
  protected closing: Closing | undefined;
  /** How many async functions are running in shields. */
  protected openShields = 0;
  protected lastHeldEnd: HeldEnd | undefined;

  constructor(
    page: Page,
    readonly policy: Policy,
    now: number,
  ) {
    this.journal = new JournalCopy(page, now);
    this.matcher = new Matcher(policy, page.entries ?? [], (finding) => this.found(finding));
    this.changes = new Changes(policy, this.matcher, page);
    this.progress = new Progress(this.journal);
    this.signals = new Signals(this.journal.closed);
    this.waits = new Waits(policy, this.journal.closed, this.signals, this.progress);
    this.records = new Records(this.journal, this.signals, this.actions);
    this.work = new Work(policy, this.journal, this.changes, this.records, this.actions);
    this.calls = this.matcher.calls;
    this.awaited = this.waits.roots;
  }

  protected abstract found(finding: Finding): void;

  /** See {@link Work.awaitsStray}. */
  get awaitsStray(): boolean {
    return this.work.awaitsStray;
  }

  // The journal. A replay may see more of it, so a decision that rests on it must be recorded.

  /**
   * Names work that the cancel has ended, and that may have been cleanup: it came right after a failure, or came later
   * and was being retried. Work in an undo block that began after the failure does not count.
   */
  cutCleanup(): string | undefined {
    const entries = this.journal.closedEntries();
    const undone = entries.reduce((last, { undo }) => Math.max(last, undo?.after_number ?? 0), 0);
    const failures = entries.filter(({ outcome, number = 0 }) => outcome === "failed" && number > undone);
    for (const cut of entries) {
      const { key, outcome, position = 0, tries } = cut;
      if (outcome !== "canceled" || !["step", "call", "ask"].includes(key.kind)) continue;
      const failed = failures.findLast(({ number = 0 }) => number === position || (number < position && tries));
      if (!failed) continue;
      const problem = `the cancel has ended the ${key.kind} ${Key.of(cut)}, which began after ${Key.of(failed)}`;
      return `${problem} had failed; if that was cleanup, do it by hand, because it needs ctx.undo or ctx.shield`;
    }
    return undefined;
  }

  readonly closedEntries = (): Entry[] => this.journal.closedEntries();
  readonly closedEntry = (key: Key): Entry | undefined => this.journal.closed.get(key.id);
  readonly hasClosed = (key: Key): boolean => this.journal.hasClosed(key);
  readonly isParked = (key: Key): boolean => this.journal.isParked(key);
  readonly isRecorded = (spec: CallSpec): boolean => this.matcher.isRecorded(spec);
  readonly untakenSignals = (): Entry[] => this.signals.untaken();
  readonly isUnasked = (key: Key): boolean => this.matcher.unaskedWork.has(key.id);
  readonly passedBy = (): string[] => this.changes.passedBy();

  get knownNumber(): number {
    return this.journal.knownNumber;
  }

  /** Whether earlier attempts have asked for entries that this one has not. Markers do not count. */
  get hasUnasked(): boolean {
    return this.matcher.unaskedWork.size > 0;
  }

  /** Whether one of the unasked entries is an undo. */
  get hasSkippedUndo(): boolean {
    return this.changes.skippedUndo !== undefined;
  }

  /** Whether an earlier attempt has gone on from where the function stands. */
  get hasGoneFurther(): boolean {
    return this.changes.isInserted(this.progress.position, false);
  }

  /** Whether the replay has not yet passed the place where the function was last suspended. */
  get isBeforeLastSuspension(): boolean {
    return this.progress.position <= this.changes.suspendedPosition;
  }

  // The function. A replay sees the same.

  readonly isWatched = (wait: Wait): boolean => this.waits.isWatched(wait);
  readonly wasWatched = (wait: Wait): boolean => this.waits.wasWatched(wait);
  readonly unfinishedCalls = (wait: Wait): Call[] => this.waits.unfinishedCalls(wait);
  readonly isOvertakenByCancel = (wait: Wait): boolean => this.waits.isOvertakenByCancel(wait);
  readonly takenSignals = (name: string): number => this.signals.taken(name);
  readonly shouldRestart = (results = 0, bytes = 0): boolean => this.progress.shouldRestart(results, bytes);

  /** The highest number of a result that the function has received. */
  get seenNumber(): number {
    return this.progress.seenNumber;
  }

  /** How many results the function has received. A whole batch is one. */
  get resultCount(): number {
    return this.waits.resultCount;
  }

  /** Rises whenever the function makes a call or begins to wait. */
  get actionCount(): number {
    return this.calls.length + this.waits.turns;
  }

  /** Whether any code awaits a call or runs in a shield. */
  get hasBusyBranch(): boolean {
    return this.awaited.size > 0 || this.openShields > 0;
  }

  /** Whether a call is awaited, queued or running. */
  get isInCall(): boolean {
    return this.awaited.size > 0 || this.work.queue.size > 0 || this.work.isRunning;
  }

  // Cancels

  /** Whether the task's cancel has closed an entry. The function may not have received that entry. */
  get isCanceled(): boolean {
    return this.journal.canceledNumber > 0;
  }

  /** Whether the task ends as canceled, whatever its function returns. */
  get isCanceledForGood(): boolean {
    return this.policy.hasFinalCancel && this.isCanceled;
  }

  /** The first canceled entry that the function has received. */
  get metCancel(): Entry | undefined {
    return this.progress.cancel;
  }

  /** Whether a cancel must abort the function's signal, because no call of the function could receive it. */
  get needsAbortForCancel(): boolean {
    return this.calls.length === 0;
  }

  // The end

  readonly willResetFailures = (): boolean => this.work.willResetFailures;
  readonly failedWork = (): Entry[] => this.closing?.failedWork() ?? [];

  /** What the function's end means for the task. Undefined until the function has ended. */
  get fate(): Fate | undefined {
    return this.closing?.exit.fate;
  }

  /** Whether the function has returned or restarted, and the task has no cancel. */
  get hasReturnedUncanceled(): boolean {
    return this.fate === "returned" && !this.journal.hasCancel;
  }

  /** Whether the function's end cancels its other branches. */
  get cancelsBranches(): boolean {
    return this.closing?.leftovers !== undefined;
  }

  /** Whether a retry would have to resume branches that the end has canceled, or redo what is undone. */
  get forbidsRetry(): boolean {
    return this.changes.hasUndo || Boolean(this.closing?.leftovers?.hasBranches);
  }

  // Held ends, and what the attempt's end waits for

  /** The end of a step whose value the function gets before the node has answered. It goes with the next report. */
  get heldEnd(): HeldEnd | undefined {
    return this.lastHeldEnd?.state === "unanswered" ? this.lastHeldEnd : undefined;
  }

  /** Whether the node has not stored a held end's value. The `ending` then replaces all that the function did. */
  get hasFalseResult(): boolean {
    return this.lastHeldEnd?.state === "false";
  }

  /** The ending for an attempt with a report that the node has refused, because it depends on a held end. */
  get replayEnding(): Body {
    return (this.lastHeldEnd as HeldEnd).replay;
  }

  /** Whether `answered` must get the answer to this record. */
  awaitsAnswer(send: Send): boolean {
    return this.records.awaits(send);
  }

  /** Whether the function awaits only this step, whose end is the only unanswered record. */
  protected canHold(step: Call, end: StepEnd): boolean {
    const { policy, work, waits, matcher } = this;
    if (!hasNode(policy.mode)) return false;
    // A step with one try would be in doubt if its end were lost.
    if (step.spec.isSingle || step.isWithdrawn) return false;
    if (waits.roots.size > 1 || !waits.roots.has(step) || this.hasUnasked || matcher.hasDeferred) return false;
    if (this.records.unanswered > 1 || work.isRunning || work.queue.size > 0 || work.strays.length > 0) return false;
    return isOnlyOpen(this.journal, step) && hasPlainValue(end);
  }

  /** Whether the attempt's end must wait for work. It need not for a held end, which can travel with a result. */
  protected isBusy(host: Host): boolean {
    const { closing, work } = this;
    if (!this.heldEnd || this.records.unanswered > 1 || this.ending) return work.isBusy;
    const hasResult = closing?.exit.fate === "returned" && !closing.exit.report && !this.hasDuties;
    return !(hasResult && host.reportsResultAtOnce?.());
  }

  /** The exit's `act` if ending now counts as a divergence, because entries are still unasked. Otherwise undefined. */
  protected prematureAct({ exit }: Closing): string | undefined {
    const { policy, changes } = this;
    const isChecked = !(policy.acceptsChangedArguments || changes.areUnaskedObsolete) || changes.skippedUndo;
    return isChecked && this.hasUnasked ? exit.act : undefined;
  }

  protected get hasDuties(): boolean {
    return this.closing?.hasDuties || this.shieldedRoots().length > 0;
  }

  /** What shielded code is waiting for. */
  protected shieldedRoots(): Wait[] {
    return this.openShields > 0 ? [...this.waits.roots].filter((wait) => wait.isShielded) : [];
  }
}
