// The parts of a machine, and the questions that the driver and the extensions may ask of it.
import { Queue } from "../../base/queue.js";
import { type Entry, Key } from "../entries.js";
import type { Call, CallSpec, Wait } from "./calls.js";
import { Changes } from "./changes.js";
import type { Closing } from "./closing.js";
import type { Finding } from "./findings.js";
import { JournalCopy, type Page } from "./journal_copy.js";
import { Matcher } from "./matching.js";
import type { Policy } from "./policy.js";
import { Progress } from "./progress.js";
import type { Action, Fate } from "./protocol.js";
import { Published } from "./published.js";
import { Records } from "./records.js";
import { Signals } from "./signals.js";
import { Waits } from "./waits.js";
import { Work } from "./work.js";

/** Holds the parts of a machine, and answers questions without changing anything. Only Machine uses the parts. */
export abstract class MachineState {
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
    return this.policy.isStructured && this.isCanceled;
  }

  /** The first canceled entry that the function has received. */
  get metCancel(): Entry | undefined {
    return this.progress.cancel;
  }

  /** Whether a cancel must abort the function's signal, because no call of the function could receive it. */
  get needsAbortForCancel(): boolean {
    return this.calls.length === 0 && (this.policy.isStructured || this.published.isUsed);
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
}
