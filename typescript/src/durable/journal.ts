// One attempt of a durable function: replays what is recorded, starts what is new, and decides when to suspend.
// docs/clients/journal-protocol.md describes the algorithm.
import { TaskStoppedError } from "../base/errors.js";
import type * as Api from "../generated/api.js";
import type { Body } from "../reports/reporter.js";
import { BranchErrors } from "./branch_errors.js";
import { unfitSignal } from "./entries.js";
import { Finale } from "./finale.js";
import { Guards } from "./guards.js";
import { History } from "./history.js";
import { Judge } from "./judge.js";
import { Ledger } from "./ledger.js";
import type { End, Link } from "./link.js";
import { Losses } from "./losses.js";
import { awaitingOf, patienceMs } from "./patience.js";
import { Progress } from "./progress.js";
import { Recorder } from "./recorder.js";
import { unscoped } from "./scope.js";
import { Step, Tries } from "./step.js";
import { type Cancelable, Unwinding } from "./unwinding.js";
import { type Awaiting, Single, type Wait, Waits } from "./waits.js";
import { type Origin, Withdrawal, type Work } from "./work.js";

const LOOK_MS_MAX = 60_000;
const OUTSIDE_LOOK_MS = 5;

export class Journal {
  readonly ledger = new Ledger();
  readonly waits = new Waits(this.ledger.closed);
  readonly losses = new Losses(this.waits);
  readonly progress = new Progress();
  readonly recorder: Recorder = new Recorder(this);
  readonly history: History;
  readonly tries: Tries;
  /** The report that ends the attempt, whatever the function does from now on. */
  ending: Body | "stopped" | undefined;
  /** The first canceled result that was handed over, and what else the function was waiting for then. */
  cancel: { wait: Single; roots: Set<Wait> } | undefined;
  /** False once unshielded calls come too late. */
  takesCalls = true;
  hasTakenRequest = false;
  /** How many async functions are running in shields. */
  openShields = 0;
  /** Set once a structured function has ended for good. */
  unwinding: Unwinding | undefined;
  /** The calls of a structured function. */
  readonly calls = new Map<Wait, Cancelable>();
  readonly #judge: Judge;
  readonly #guards: Guards;
  readonly #branchErrors: BranchErrors;
  /** What the function is waiting for. */
  readonly #roots = new Set<Wait>();
  readonly #queue = new Set<Work>();
  /** The shielded steps and children that the finale has not taken yet. */
  readonly #shielded: Work[] = [];
  /** Results above this number are withheld, so that the function is replayed. */
  readonly #horizon: number;
  /** The code before this number's result has run in an earlier attempt. */
  #firstNewNumber: number;
  /** Running steps and unanswered records. */
  #busy = 0;
  #activeAt = performance.now();
  #calledAt = 0;
  #timer: NodeJS.Timeout | undefined;
  #finale: Finale | undefined;
  #onFinished: (() => void) | undefined;
  #isFinishing = false;
  #isScheduled = false;
  #isWithholding = false;
  #hasBegunWork = false;
  #hasTakenWork = false;
  #hasWaits = false;
  #hasNotedCancel: boolean;

  constructor(
    readonly link: Link,
    page: Api.JournalPage | undefined,
  ) {
    if (page) this.ledger.addPage(page);
    const judge = new Judge(link, (message) => this.bug(message));
    this.#judge = judge;
    this.history = new History(page, Boolean(link.assignment.step_key_prefix), (...sign) => judge.mismatch(...sign));
    this.#guards = new Guards(this.history, this.ledger);
    this.#branchErrors = new BranchErrors(link, page?.suspended_position ?? -1);
    this.tries = new Tries(link);
    this.#firstNewNumber = page?.first_new_number ?? 0;
    this.#horizon = link.services.replaysAlways ? this.ledger.knownNumber : Number.POSITIVE_INFINITY;
    this.#hasNotedCancel = this.ledger.canceledNumber > 0;
  }

  // For the function's calls

  /** Whether the code that runs now has run before. */
  get isReplaying(): boolean {
    if (this.#isFinishing) return false;
    return (this.history.unasked.size > 0 && !this.#hasBegunWork) || this.progress.seenNumber < this.#firstNewNumber;
  }

  /** Whether work is under way whose record resets the task's count of failures. */
  get willResetFailures(): boolean {
    if (this.ledger.isCancelPending || this.ledger.canceledNumber > 0) return false;
    return (this.#busy > 0 && this.#hasTakenWork) || [...this.#queue].some((work) => !work.isObsolete);
  }

  /** Since when the function has neither made nor awaited a call. 0 if it has made none. */
  get idleSince(): number {
    return this.#roots.size > 0 || this.#finale || this.ending ? Number.POSITIVE_INFINITY : this.#calledAt;
  }

  /** Where the function stands. */
  get origin(): Origin {
    return this.progress.origin(this.cancel ? 0 : this.ledger.firstCanceledNumber);
  }

  /** The function has made a call, which may not have its entry yet. */
  noteCall(call: Cancelable): void {
    const { work } = call;
    const { key, wait } = work;
    this.#calledAt = performance.now();
    this.#hasWaits ||= key.kind !== "step";
    if (!work.isNew) this.#guards.add(work);
    if (this.link.assignment.is_structured) this.calls.set(wait, call);
    if (wait.isShielded && (key.kind === "step" || (key.kind === "call" && !work.isDetached)))
      this.#shielded.push(work);
    this.#wake();
  }

  publish(name: string, value: unknown): void {
    this.recorder.published.set(name, value);
    this.#wake();
  }

  /** Queues work. It starts when the function has no recorded result left to receive. */
  addWork(work: Work): void {
    if (!work.isObsolete) this.#queue.add(work);
    this.#wake();
  }

  /** Cancels the entry of this work. */
  withdraw(work: Work, origin: Origin): void {
    work.wait.isWithdrawn = true;
    work.withdraw();
    this.addWork(new Withdrawal(work, origin));
  }

  /**
   * The function begins to wait. `onResult` gets the wait that has the result. That is the cancel, if another branch
   * meets it first: this branch would otherwise go on, and its later calls would count as cleanup.
   *
   * Returns a function that ends the waiting.
   */
  addRoot(wait: Wait, onResult: (result: Wait) => void): () => void {
    const listener = () => {
      this.#roots.delete(wait);
      this.unwinding?.noteResult(wait);
      onResult(this.cancel?.roots.has(wait) && !wait.isShielded ? this.cancel.wait : wait);
    };
    this.#roots.add(wait);
    this.unwinding?.noteRoot(wait);
    this.waits.listen(wait, listener);
    this.#wake();
    return () => {
      this.#roots.delete(wait);
      this.waits.unlisten(wait, listener);
    };
  }

  noteHiddenTimer(): void {
    if (this.#roots.size + this.#queue.size + this.tries.size === 0) return;
    this.#judge.warnOfUncertainWork("a timer outside steps has fired during a journal call, and may not in a replay");
  }

  // Endings

  /** Decides how the attempt ends. The first decision counts. */
  end(ending: Body | "stopped"): void {
    this.ending ??= ending;
    unscoped(() => this.recorder.stopPolling());
    this.#wake();
  }

  /** Ends the attempt as a suspension does, so that no cleanup runs. */
  bug(message: string): void {
    if (!this.ending) this.end(this.link.bugReport(message));
  }

  /** Ends the function where it stands. Work that was asked for, such as a detached child, starts first. */
  leave(how: End, report: Body): void {
    if (how !== "return" || !this.link.assignment.is_structured) {
      this.takesCalls = false;
      this.#isFinishing = true;
    }
    this.#endFunction(how, report);
  }

  /** The attempt is over for the node, or for the worker. */
  stop(reason = new TaskStoppedError("the task was canceled, or has timed out")): void {
    this.end("stopped");
    this.tries.stop(reason);
  }

  /** The node has said that a cancel is pending. */
  noteCancel(lastNumber: number): void {
    this.ledger.noteCancel(lastNumber);
    const hasNoCall = this.#calledAt === 0; // so only its abort signal can tell the function
    if (hasNoCall && (this.link.assignment.is_structured || this.recorder.published.isUsed)) this.link.interrupt();
    this.heed();
  }

  /**
   * After the function's end, waits for the work that it has left behind. Resolves with the error that the
   * attempt ends with, if there is one.
   */
  async finish(how: End, thrown?: { error: unknown }): Promise<{ error: unknown } | undefined> {
    const signal = unfitSignal(thrown?.error);
    if (signal) this.recorder.untake(signal);
    const { unwinding } = this; // a restart elsewhere has canceled the function like a branch
    if (thrown && unwinding?.isFailedCleanup(thrown.error)) this.link.activity.noteRejection(thrown, thrown.error);
    this.#endFunction(how, undefined, thrown);
    await new Promise<void>((resolve) => {
      this.#onFinished = resolve;
    });
    return this.#finale?.raised ?? (unwinding ? undefined : thrown);
  }

  /** The function is called again, by a hook that retries it. */
  reopen(): void {
    this.#finale = this.unwinding = this.#onFinished = this.losses.returnsUncanceled = undefined;
    this.#isFinishing = this.waits.isOnlyForShields = false;
    this.takesCalls = true;
  }

  /** Adds the journal's note to the attempt's last report. */
  close(report: Body): Body {
    this.end("stopped");
    this.tries.close();
    return this.recorder.withLastNote(report, this.tries.hasBegunAny && this.history.hasDigests);
  }

  /** `Promise.all` passes a cancel on as soon as one branch has ended, so the others may first finish their cleanup. */
  #endFunction(how: End, report?: Body, thrown?: { error: unknown }): void {
    if (!this.#finale) this.losses.returnsUncanceled = !thrown && !this.cancel;
    this.#finale ??= new Finale(how, this.link, this.ledger, report, thrown);
    this.#isFinishing ||= this.#finale.how !== "cancel" && !this.link.assignment.is_structured;
    this.#wake();
  }

  // For work and the recorder

  hold(): void {
    this.#busy++;
  }

  /** Busy work has ended. */
  release(work?: Work): void {
    this.#busy--;
    this.#activeAt = performance.now();
    if (work) work.isBusy = false;
    if (work instanceof Step && !work.isObsolete) this.#queue.add(work); // it is open, and gets another try
    this.heed();
  }

  /** The ledger may have changed. */
  heed(): void {
    const { ledger } = this;
    if (ledger.isCancelPending || (ledger.canceledNumber > 0 && !this.#hasNotedCancel)) {
      this.#hasNotedCancel = ledger.canceledNumber > 0;
      this.tries.cancel();
    }
    this.#catchUp();
    this.#wake();
  }

  /** What shielded code is waiting for. */
  get #shieldedRoots(): Wait[] {
    return this.openShields > 0 ? [...this.#roots].filter((wait) => wait.isShielded) : [];
  }

  get #hasDuties(): boolean {
    const finale = this.#finale;
    return finale !== undefined && finale.how !== "park" && (finale.hasDuties || this.#shieldedRoots.length > 0);
  }

  #catchUp(): void {
    if (this.recorder.isBehind && !this.ending && (!this.#isFinishing || this.#hasDuties)) this.recorder.catchUp();
  }

  // The loop: hand over a result, else start work, else idle

  /** Each turn comes after the function's promise callbacks have run, so it finds the function at rest. */
  #wake(): void {
    if (this.#isScheduled) return;
    this.#isScheduled = true;
    unscoped(() => setImmediate(() => this.#turn()));
  }

  #turn(): void {
    this.#isScheduled = false;
    clearTimeout(this.#timer);
    if (!this.#finale && !this.ending && this.#branchErrors.review(this.progress.position)) return;
    if (this.#finale) this.#isFinishing ||= this.ending !== undefined || !this.#awaitsBranches(this.#finale);
    const finale = this.#isFinishing ? this.#finale : undefined;
    if (!this.ending && !finale?.isOver) this.#advance(finale);
    if (this.#busy > 0) return;
    if ((this.ending && this.#roots.size > 0) || (finale?.isOver && finale.report) || (this.ending && this.unwinding)) this.link.abandon();
    if (this.ending || finale?.isOver) this.#onFinished?.();
  }

  /** Whether branches go on after the function's end. They are canceled before any of them gets another result. */
  #awaitsBranches(finale: Finale): boolean {
    if (!this.unwinding) {
      finale.raiseBranchError();
      // A cancel that the function has not met may have come during the unwinding, which a replay must repeat.
      const unwinds = this.link.assignment.is_structured && (finale.how === "cancel" ? !this.cancel : finale.finalAct);
      if (!unwinds) return finale.how === "cancel" && this.#roots.size > 0;
      this.unwinding = new Unwinding(this.link, this.waits, this.#roots, this.calls);
      finale.settleSteps(this.calls.values());
    }
    this.unwinding.cancelWaits();
    if (this.#roots.size > 0) return true;
    return (this.unwinding.expectsCleanup || this.openShields > 0) && this.#waitsForOutsideWork();
  }

  #advance(finale: Finale | undefined): void {
    finale?.raiseBranchError();
    if (finale?.how !== "park") {
      if (!finale && this.#roots.size + this.#queue.size + this.tries.size > 0) this.#judge.checkTimers();
      if (this.ending || this.#passesGuards() || (this.history.hasUndecided && !this.#decide())) return;
      if (this.ending || this.#handOver()) return;
      if (finale && !this.#prepareEnd(finale)) return;
      if (!this.#startWork() || this.ending) return;
    }
    if (finale && this.#busy === 0 && !this.#hasDuties) {
      if (this.openShields > 0 && finale.how !== "park" && this.#waitsForOutsideWork()) return;
      finale.conclude();
      this.losses.report(finale);
      if (finale.report && !finale.raised) this.end(finale.report);
    } else if (!this.#isScheduled && finale?.how !== "park") {
      this.#idle(finale);
    }
  }

  /** Records and hands over the markers of false guards. Returns true if all else must wait for that. */
  #passesGuards(): boolean {
    const markers = this.#guards.unrecorded();
    const unsent = markers.filter((marker) => this.#queue.has(marker));
    if (unsent.length > 0 && (this.#waitsForOutsideWork({ delaysCalls: true }) || this.ending)) return true;
    this.#start(unsent);
    return (markers.length > 0 && this.#busy > 0) || (this.waits.isGuardNext && this.#handOver());
  }

  /** Matches the calls whose digests no entry has, or returns false. Strict code first gets all recorded results. */
  #decide(): boolean {
    if ((this.#judge.isStrict && this.#handOver()) || this.#waitsForOutsideWork({ delaysCalls: true })) return false;
    this.history.decide();
    return true;
  }

  /** Hands over results until one reaches the function. The members of a group do not. */
  #handOver(): boolean {
    const roots = this.#roots.size;
    // A structured function may have to cancel the running step, which would otherwise put off the replay for ever.
    const horizon =
      this.link.assignment.is_structured && this.tries.size > 0 ? Number.POSITIVE_INFINITY : this.#horizon;
    this.waits.isOnlyForShields = this.#isFinishing;
    for (let number = this.waits.nextNumber(); number; number = this.waits.nextNumber()) {
      const isWithheld = number > horizon && !this.waits.isGuardNext;
      this.#isWithholding ||= isWithheld;
      if (isWithheld) break;
      const wait = this.waits.handOver();
      this.progress.note(wait);
      if (wait instanceof Single && wait.entry?.outcome === "canceled")
        this.cancel ??= { wait, roots: new Set(this.#roots) };
      this.#activeAt = this.#calledAt = performance.now();
      if (this.#roots.size === roots) continue;
      if (this.#isFinishing) this.takesCalls = false;
      this.#judge.noteProgress();
      this.#wake();
      return true;
    }
    return false;
  }

  /** Returns false if the end has to wait, or is a bug. */
  #prepareEnd(finale: Finale): boolean {
    if (!finale.isJudged) {
      const act = this.#judge.isStrict && this.history.unasked.size > 0 && finale.finalAct;
      if (act) {
        if (!this.#waitsForOutsideWork()) this.#diverge(act);
        return false;
      }
      if (this.link.assignment.is_structured) this.takesCalls = false;
      finale.isJudged = true;
      finale.settleSteps(this.calls.values());
      finale.settleChildren(this.calls.values());
    }
    finale.addDuties(this.#shielded.splice(0));
    this.#catchUp();
    return true;
  }

  #waitsForOutsideWork({ delaysCalls = false } = {}): boolean {
    const waits = this.#judge.waitsForOutsideWork(delaysCalls);
    if (waits) this.#lookAgainAt(performance.now() + OUTSIDE_LOOK_MS);
    return waits;
  }

  /** Returns false if work is held back until the next turn. */
  #startWork(): boolean {
    if (this.#queue.size === 0) return true;
    const isDraining = !this.#isFinishing && !this.ledger.isCancelPending && this.link.services.isDraining();
    const now = performance.now();
    const due = [];
    for (const work of this.#queue) {
      if (work.isObsolete) this.#queue.delete(work);
      else if (work.dueAt > now || !work.isReady) continue;
      else if (isDraining && work instanceof Step) this.#isWithholding = true;
      else due.push(work);
    }
    const taken = due.length > 0 ? this.#admit(due) : due;
    if (!taken || this.ending) return false;
    if (taken.some((work) => work.isNew)) this.recorder.publishWith(() => this.#start(taken));
    else this.#start(taken);
    return true;
  }

  /** Markers go first, or an attempt that is lost now could leave an entry that makes them false. */
  #start(taken: Work[]): void {
    this.#busy += taken.length;
    this.#hasTakenWork ||= taken.length > 0;
    for (const work of taken) {
      this.#queue.delete(work);
      work.isBusy = true;
      work.isInserted ??= this.history.liesAhead(work.origin.position, !work.isNew);
    }
    for (const work of taken) if (!work.isNew) work.start();
    for (const work of taken) if (work.isNew) work.start();
  }

  /** The part of the due work that may start now, after the code was compared with the journal. Undefined: wait. */
  #admit(due: Work[]): Work[] | undefined {
    const { history } = this;
    const markers = due.filter((work) => !work.isNew);
    const isDiverging = history.unasked.size > 0 && !this.#hasBegunWork;
    if (isDiverging) {
      if (markers.length === 0) this.#judge.suspectDivergence();
      if (this.#waitsForOutsideWork({ delaysCalls: true })) return undefined;
    }
    // The code behind a marker may still ask for the entries.
    if (markers.length === due.length || (isDiverging && markers.length > 0)) return markers;
    if (isDiverging && (this.#busy > 0 || this.#isWithholding)) return [];
    const lostGuard = history.skippedLostGuard(this.progress.position);
    if (isDiverging) this.#diverge((this.unwinding && this.#finale?.finalAct) ?? "starts new work");
    else if (lostGuard) this.#judge.lostGuard(lostGuard);
    if (lostGuard) history.forgetLostGuards();
    this.#hasBegunWork = true;
    this.#firstNewNumber = 0;
    if (this.link.isRehearsal) this.#suspend({ keys: due.map(({ key }) => key), needsAll: false });
    return due;
  }

  #diverge(doing: string): void {
    const record = { known_number: this.ledger.knownNumber, passed_by: this.history.passedBy() };
    this.link.ask({ record }, () => {});
    this.#judge.divergence(this.history, this.progress.position, doing);
  }

  /** Nothing can be handed over or started. Suspends the function, or waits in place. */
  #idle(finale: Finale | undefined): void {
    const retries = [...this.#queue].filter((work) => work.dueAt > 0);
    const dueAt = retries.reduce((first, work) => Math.min(first, work.dueAt), Number.POSITIVE_INFINITY);
    if (this.#busy > 0 || (this.#roots.size === 0 && !finale)) {
      const isStep = (wait: Wait) => wait instanceof Single && wait.key.kind === "step";
      if (this.tries.size && this.#hasWaits && !finale && ![...this.#roots].every(isStep)) void this.recorder.poll();
      if (!this.#isWithholding) this.#lookAgainAt(dueAt);
      if (!this.isReplaying) this.recorder.publish();
      return;
    }
    const roots = finale ? this.#shieldedRoots : [...this.#roots];
    const entries = finale?.awaited ?? retries.map(({ key }) => key);
    const awaiting = this.#isWithholding ? { keys: [], needsAll: false } : awaitingOf(this, roots, entries);
    const suspendsAt = this.#activeAt + patienceMs(this, awaiting, this.#activeAt);
    const isPatient = suspendsAt > performance.now();
    if (!isPatient && (finale || !this.#waitsForOutsideWork())) {
      const bug = this.#finale ? undefined : this.#branchErrors.report();
      // A withheld result may still lead to a handler, and a cancel must get to its cleanup.
      if (bug && !this.#isWithholding && !this.ledger.cancels(0)) this.bug(bug);
      else if (this.link.waitInPlace) this.recorder.publishWith(() => this.link.waitInPlace?.(awaiting.keys));
      else this.#suspend(awaiting);
      return;
    }
    if (!this.isReplaying) this.recorder.publish();
    if (isPatient) this.#lookAgainAt(Math.min(suspendsAt, dueAt));
    if (!this.#isWithholding) void this.recorder.poll();
  }

  #suspend(awaiting: Awaiting): void {
    if (!this.#isWithholding) this.losses.warnOfUnhandled(this.link);
    this.end({ suspended: this.progress.suspension(awaiting, this.history.hasDigests) });
  }

  #lookAgainAt(time: number): void {
    if (Number.isFinite(time))
      this.#timer = setTimeout(() => this.#wake(), Math.min(time - performance.now(), LOOK_MS_MAX));
  }
}
