// One attempt of a durable function: replays what is recorded, starts what is new, and decides how the attempt ends.
//
// Nothing in this folder has a clock, timer, promise, socket or user object. docs/internals/workflow-runtime.md
// explains the design.
import type * as Api from "../../generated/api.js";
import type { Answer } from "../../reports/advice.js";
import { finalFailure } from "../../reports/failures.js";
import type { Body } from "../../reports/reporter.js";
import { Branch, Call, needsNews, type Place, reaches, type StepEnd, type Wait } from "./calls.js";
import { Closing } from "./closing.js";
import { type Finding, type FindingKind, findingOf, isRemark, misuse, YIELD_TO_CANCEL } from "./findings.js";
import { GuardOrder } from "./guards.js";
import { HeldEnd } from "./held_end.js";
import type { Page } from "./journal_copy.js";
import { hasNode, type Policy } from "./policy.js";
import type { Decision, Deliver, Ending, Exit, Host, Idle, Send, Verdict } from "./protocol.js";
import { Phase, TAKE_BRANCH_ERROR, WAKE } from "./protocol.js";
import { Refusals } from "./refusals.js";
import type { BatchEnd, Claim } from "./signals.js";
import { MachineState } from "./state.js";
import { Pause, type PausePoint, Suspension } from "./suspension.js";
import { type EqualBlocks, UndoBlocks } from "./undo_blocks.js";
import type { Job } from "./work.js";

const TURN_MS = 1000;
const TURN_OVER = -1; // a horizon below all entries
const WARNINGS_MAX = 20; // of one kind, because changed arguments can affect every call
const UNTIL_WOKEN: Idle = { type: "idle", ms: Number.POSITIVE_INFINITY };

/** The exit of a function that restarts with this report. */
export function restartExit(report: Body): Exit {
  return { fate: "returned", act: "restarts", report };
}

/**
 * Makes the decisions of one attempt. A driver tells it what the function, the steps and the node have done, and then
 * carries out {@link actions}. Whenever the function's code cannot go on, the driver asks {@link atRest} what is next.
 *
 * `now` is in milliseconds, on any clock that never goes back.
 */
export class Machine extends MachineState {
  readonly #guards = new GuardOrder();
  readonly #blocks: UndoBlocks;
  readonly #refusals = new Refusals(this, () => this.#endInPlace({ fate: "final", report: { canceled: {} } }));

  #phase = Phase.RUNNING;
  /** Whether a result or a step is held back for the next attempt. A suspension then ends at once. */
  #isWithholding = false;
  #page: Page;
  #pausePoint: PausePoint | undefined;
  #pause: Pause | undefined;
  #isResumed = false;
  /** Results above this number are withheld. */
  #horizon: number;
  #turn: { readonly firstKnownNumber: number; beganAt: number };
  #activeAt: number;
  readonly #warnings = new Map<FindingKind, number>();
  /** What `ctx.request` has given the function. */
  #served: "nothing" | "signals" | "requests" = "nothing";

  constructor(page: Page, policy: Policy, now: number) {
    super(page, policy, now);
    this.#page = page;
    // A repeated undo lies before the recorded blocks, and its success may lead past them.
    this.#blocks = new UndoBlocks(this.journal, !page.repeated_undo_number);
    this.#horizon = policy.mode === "replay_always" ? this.journal.knownNumber : Number.POSITIVE_INFINITY;
    this.#turn = { firstKnownNumber: this.journal.knownNumber, beganAt: now };
    this.#activeAt = now;
  }

  // What the function does

  /** Finds the entry of a new call and queues its work, unless the call comes too late. */
  call(call: Call, { shields, branches }: Place): void {
    this.#pause?.disturb();
    const shield = shields.at(-1) ?? 0;
    if (!this.#refusals.admit(call, shield, branches, this.closing)) return;
    call.place({ shields, branches }, this.progress.origin);
    for (const branch of branches) branch.add(call);
    if (call.spec.child) this.work.need(call.spec.child);
    this.matcher.match(call);
    if (call.isMarker) this.changes.noteGuard(call, this.journal.closed.get(call.key.id));
    if (this.#guards.isOvertaken(call)) {
      const problem = `ctx.changed has put one branch behind another, which swaps the results of ${call.title}`;
      this.found(findingOf("order", `${problem}; await the guard in every branch`));
    }
    if (!call.isDeferred) this.work.add(call);
    this.actions.push(WAKE);
  }

  /** Notes that the function waits for this result, which can then be delivered. */
  watch(wait: Wait): void {
    this.#pause?.disturb();
    this.closing?.leftovers?.noteWatch(wait);
    this.waits.watch(wait);
    this.actions.push(WAKE);
  }

  /** Notes that the function no longer waits for this result. The work goes on. */
  unwatch(wait: Wait): void {
    this.waits.unwatch(wait);
  }

  /**
   * Withdraws the target's calls on behalf of code inside `shields`, except those in another shield. An entry closes
   * when its work has ended, so the result may still be a value.
   */
  cancel(target: Wait | Branch, shields: readonly number[] = []): void {
    if (target instanceof Call) {
      if (reaches(shields, target.shield)) this.#withdraw(target);
      return;
    }
    for (const part of target instanceof Branch ? target.cancel(shields) : target.members) this.cancel(part, shields);
  }

  /** Counts the async functions that are running in shields. The function's end waits for what they await. */
  countShield(change: 1 | -1): void {
    this.openShields += change;
  }

  /** Notes that the function has entered an undo block. Pass the result to {@link leaveBlock}. */
  enterBlock(name: string, fingerprint: string): EqualBlocks {
    return this.#blocks.enter(name, fingerprint);
  }

  /** Notes that an undo block has ended, with its undo if that was due. */
  leaveBlock(blocks: EqualBlocks): void {
    this.#blocks.leave(blocks, this.hasGoneFurther);
  }

  /** Takes a value's JSON, to be sent at the next rest. Throws beyond the limits. */
  publish(name: string, text: string): void {
    this.#pause?.disturb();
    this.published.set(name, text);
    this.actions.push(WAKE);
  }

  /**
   * Notes that the function serves messages. With `call`, this also closes the timeout of that wait, or a loop would
   * pile up open timeouts, which every waking has to carry.
   */
  noteServing({ expectsReply, call }: { expectsReply?: boolean; call?: Call } = {}): void {
    if (this.#served !== "requests") this.#served = expectsReply ? "requests" : "signals";
    if (!call || !(this.work.isBusyWith(call) || this.journal.has(call.key))) return;
    this.work.withdraw(call, this.progress.origin);
    this.actions.push(WAKE);
  }

  /** Lets the function be suspended at once, and stay in memory, while `point.wait` is its only wait. */
  allowPause(point: PausePoint): void {
    if (this.policy.mode === "worker") this.#pausePoint = point;
  }

  /**
   * Frees an entity's slot if its turn is over and the worker is full, by withholding all further results for the next
   * attempt. Call this after each message.
   */
  offerSlot(now: number, isFull: boolean): void {
    if (this.progress.position <= this.#turn.firstKnownNumber) {
      this.#turn.beganAt = now; // a replay does not count
    } else if (now - this.#turn.beganAt >= TURN_MS && !this.work.isRunning && !this.journal.hasCancel) {
      this.#turn.beganAt = now;
      if (this.policy.mode === "worker" && isFull) this.#horizon = TURN_OVER;
    }
  }

  /** Records a memo ahead of all later calls. Nothing awaits it, so it moves no position. */
  recordMemo(key: Api.JournalKey, value: unknown): void {
    if (this.ending || this.policy.mode === "dry") return;
    const record: Api.JournalRecord = { key, is_marker: true, is_memo: true, step: { outcome: "completed", value } };
    this.records.send(record, undefined, false, { hasNote: false }); // the node cannot reject a taken signal
  }

  /** Makes the call a part of the batch that owns `claim`. */
  claim(call: Call, claim: Claim): void {
    this.signals.claim(call, claim);
  }

  /** Ends a batch. Unless it has returned, the next waits get its signals again. */
  endBatch(claim: Claim, end: BatchEnd): void {
    this.waits.endBatch(claim, end);
    if (end !== "returned") this.actions.push(WAKE);
  }

  /** Begins a restart. The function may clean up first. */
  restart(): void {
    this.#pause?.disturb();
    this.#enter(Phase.RESTARTING);
    // The next payload is fixed, so a signal that these waits took would be lost.
    for (const call of this.matcher.calls) {
      if (!call.isSignal || call.number || call.isShielded || call.isWithdrawn) continue;
      // An open timeout would use up a cancel that nobody receives.
      if (!call.isEndless && this.waits.isWatched(call)) this.#withdraw(call);
      this.waits.drop(call, "restart");
    }
  }

  /** Notes how the function has ended. Only the first exit counts. */
  functionEnded(exit: Exit): void {
    this.actions.push(WAKE);
    if (exit.misfit) this.signals.noteMisfit(exit.misfit);
    if (this.closing) return;
    this.closing = this.#newClosing(exit);
    this.#enter(Phase.EXITED);
  }

  /** Moves on from EXITED, once the function's other branches are at rest. Does nothing in other phases. */
  beginClosing(host: Host): void {
    if (this.#phase !== Phase.EXITED) return;
    const closing = this.closing as Closing;
    this.#takeBranchError(closing, host);
    if (this.#phase < Phase.PARKING) this.#enter(closing.begin() ? Phase.UNWINDING : Phase.CLOSING);
  }

  /** Ends the closing, after the verdict `settled`. `hasFailed`: an unawaited step's error is now the function's. */
  conclude(hasFailed: boolean, host: Host): void {
    const closing = this.closing as Closing;
    if (hasFailed) closing.fail();
    const act = this.prematureAct(closing);
    if (act) this.#diverge(act, host);
    else closing.warnOfLosses(Boolean(this.#page.generation));
    this.#judgeBlocks();
    this.#enter(Phase.FINISHING);
  }

  /** Returns to RUNNING, because a hook calls the function again within this attempt. */
  reopen(): void {
    this.closing = undefined;
    if (this.#phase < Phase.ENDED) this.#phase = Phase.RUNNING;
  }

  // What the steps, the node and the worker do

  /**
   * Takes the end of a try: completed, failed, or canceled because it was asked to stop. A completed step is always
   * recorded, because its effect has happened. With `mayHold`, its record may become the {@link heldEnd}.
   */
  stepEnded(call: Call, end: StepEnd, now: number, { mayHold = false } = {}): void {
    const isWithdrawn = call.isWithdrawn && end.outcome === "canceled";
    if (end.outcome === "completed" || !(this.ending || isWithdrawn)) {
      this.work.recordTry(call, end, now);
      const isLive = this.#phase === Phase.RUNNING && this.#horizon === Number.POSITIVE_INFINITY;
      const isEntity = this.#served !== "nothing"; // it reads its waiting messages, which must be known
      if (mayHold && isLive && !isEntity && this.canHold(call, end)) this.#hold(call, end);
      return;
    }
    const withdrawal = this.work.dropTry(call);
    if (withdrawal && this.#phase < Phase.PARKING) this.work.start([withdrawal], now);
    this.actions.push(WAKE);
  }

  /**
   * A try in an undo block runs on beyond its record, or has ended at last. Meanwhile the step is retried, but no undo
   * starts, and the function is not suspended, because only this worker learns of that end.
   */
  noteStray(call: Call, { isRunning }: { isRunning: boolean }): void {
    if (isRunning) this.work.strays.push(call);
    else this.work.strays.splice(this.work.strays.indexOf(call), 1);
    this.actions.push(WAKE);
  }

  /** The record with which a running try would end at that time. Changes nothing. */
  previewStepEnd(call: Call, end: StepEnd, now: number): Api.JournalRecord | undefined {
    return this.work.previewTry(call, end, now);
  }

  /** Takes the node's answer to a record. */
  answered(send: Send, answer: Answer, now: number): void {
    this.#activeAt = now;
    this.records.answered(send, Boolean(answer.status));
    const held = this.heldEnd;
    if (held && send.call === held.call) {
      held.settle(answer, now);
      if (held.state === "false") {
        this.#dropFalseResult(held, send, answer, now);
        return;
      }
    }
    if (answer.status) {
      this.#heedRefusal(send, answer, now);
      return;
    }
    this.#heed(this.journal.addAnswer(answer.journal ?? {}, now, Boolean(send.record.is_quiet)));
    if (held?.state === "confirmed") this.closing?.warnOfSignals(Boolean(this.#page.generation), held.number);
    this.work.accepted(send);
    // An opened step need not wait for the next rest, unless a result may come first and make the function cancel it.
    const isAlone = send.record.open && this.records.unanswered === 0 && !this.#nextNumber();
    const runsStep = isAlone && this.#phase < Phase.PARKING && this.work.runOpened(now);
    // Code that waits beside a step must now watch the node.
    if (!runsStep || this.matcher.hasWaits) this.actions.push(WAKE);
  }

  /** Takes news that no record has asked for. The page may only say that a cancel is pending. */
  heard(page: Page, now: number): void {
    this.#heed(this.journal.addPage(page, now));
    this.actions.push(WAKE);
  }

  /** Begins the next attempt of a paused function, with the entries that are new. Returns false if it must replay. */
  resume(page: Page, now: number): boolean {
    if (!this.#pause?.canEndWith(page) || this.work.isBusy || this.journal.hasCancel) return false;
    this.#pause = undefined;
    this.ending = undefined;
    this.#phase = Phase.RUNNING;
    this.#isResumed = true;
    this.#page = page;
    this.#activeAt = now;
    this.#warnings.clear();
    this.changes.resume(page);
    this.heard(page, now);
    this.#isWithholding = false;
    this.#horizon = Number.POSITIVE_INFINITY;
    this.#turn = { firstKnownNumber: this.journal.knownNumber, beganAt: now };
    return true;
  }

  /** Warns, or ends the attempt for a bug. No cleanup runs then, as in a suspension. */
  found(given: Finding): void {
    const finding = this.journal.hasCancel && YIELD_TO_CANCEL.includes(given.kind) ? { ...given, isBug: false } : given;
    if (finding.isBug && this.ending) return;
    const count = this.#warnings.get(finding.kind) ?? 0;
    if (!finding.isBug && count >= WARNINGS_MAX) return;
    this.#warnings.set(finding.kind, count + 1);
    this.actions.push(isRemark(finding) ? { type: "warn", message: finding.message } : { type: "found", finding });
    if (finding.isBug) this.end({ parked: finalFailure(finding.message) });
  }

  /**
   * Decides how the attempt ends; the first decision counts. Only `stopped` stops the running steps, even shielded
   * ones: the attempt is over for the node, or for the worker.
   */
  end(ending: Ending): void {
    this.ending ??= ending;
    this.#enter(Phase.ENDED);
    if (ending === "stopped") this.work.interrupt({ sparesShields: false });
    this.actions.push(WAKE);
  }

  /** Ends the attempt, and returns the note for its last report. */
  lastNote(report: Body): Api.JournalNote | undefined {
    this.end(report);
    // The node fails a run that has recorded nothing, instead of parking it. An entity would then give up its key.
    if (report.parked && this.#served !== "nothing") this.records.tell({ is_quiet: true });
    // Code that has left the recorded path has wrong values.
    const hasDiverged = report.parked && this.hasUnasked;
    if (!report.returned && !hasDiverged) this.#stagePublished();
    // Any note tells the node that step keys may be in use.
    return this.records.lastNote() ?? (this.work.hasRun && this.policy.hasDigests ? {} : undefined);
  }

  // What happens next

  /** None of the function's code can run. Delivers one result, or else starts new work, and then waits or suspends. */
  atRest(now: number, host: Host): Verdict {
    const pause = this.closing && this.#followBranches(this.closing, host);
    const verdict = this.#phase < Phase.PARKING ? this.#advance(now, host) : UNTIL_WOKEN;
    if (this.#phase >= Phase.PARKING) return this.isBusy(host) ? UNTIL_WOKEN : this.#finish();
    return pause && verdict.type === "idle" ? pause : verdict;
  }

  #advance(now: number, host: Host): Verdict {
    const earlier = this.#beforeWork(now, host);
    if (earlier) return earlier;
    if (this.closing && this.#phase >= Phase.CLOSING) return this.#close(this.closing, now, host);
    const pause = this.#startWork(now, host) ?? this.#pauseEntity(host);
    if (pause) return pause;
    if (this.work.isBusy || this.work.awaitsStray || this.waits.roots.size === 0) return this.#waitInPlace(now);
    let retries = this.work.retries().map(({ call }) => call.key);
    if (retries.some(this.isParked)) {
      const watched = [...this.waits.roots].flatMap(this.unfinishedCalls); // any sibling's failure may end the step
      retries = retries.concat(watched.map(({ key }) => key).filter(({ id }) => this.journal.open.has(id)));
    }
    return this.#lingerOrSuspend(Suspension.of(this.waits, this.journal, [...this.waits.roots], retries), now, host);
  }

  // Questions beyond those of MachineState

  get phase(): Phase {
    return this.#phase;
  }

  /** Whether the function is suspended in a way that {@link resume} may end. */
  get isPaused(): boolean {
    return this.#pause !== undefined;
  }

  /** Whether this attempt continues the function of an earlier one. */
  get isResumed(): boolean {
    return this.#isResumed;
  }

  /** Whether the code that runs now has run before. */
  get isReplaying(): boolean {
    if (this.changes.isJudged || (this.closing && this.#phase >= Phase.CLOSING)) return false;
    return this.changes.hasEntriesAhead || this.progress.seenNumber < (this.#page.first_new_number ?? 0);
  }

  /**
   * The failure to report in place of `canceled` if the cancel has dropped work that may have been cleanup. The node
   * then lists the run among its failures.
   */
  get failedCleanup(): Body | undefined {
    const skipped = this.#refusals.skippedCleanup;
    const message = skipped || this.cutCleanup();
    const type = skipped ? "SkippedCleanup" : "CutCleanup"; // no retry can repeat the latter as cleanup
    return message ? { failed: { ...finalFailure(message), error: { type } } } : undefined;
  }

  // Delivering. These methods return a verdict to end this rest, and undefined to go on.

  /** Handles all that goes before new work, in order: outside timers, false guards, deferred calls and results. */
  #beforeWork(now: number, host: Host): Verdict | undefined {
    const pause = this.#phase < Phase.CLOSING && this.isInCall ? this.#putOff("proceed", host) : undefined;
    return pause ?? this.#passGuards(now, host) ?? this.#matchDeferred(now, host) ?? this.#deliver(now, host);
  }

  /** Records and delivers the markers of false guards. */
  #passGuards(now: number, host: Host): Verdict | undefined {
    const markers = this.work.falseMarkers();
    if (markers.length > 0) {
      const unsent = markers.filter((marker) => this.work.queue.has(marker));
      const pause = unsent.length > 0 && this.#putOff("guard", host);
      if (pause) return pause;
      this.work.start(unsent, now);
      if (this.work.isBusy) return UNTIL_WOKEN;
    }
    return this.#nextNumber() && this.waits.isGuardNext ? this.#deliver(now, host) : undefined;
  }

  #matchDeferred(now: number, host: Host): Verdict | undefined {
    if (!this.matcher.hasDeferred) return undefined;
    const earlier = (!this.policy.acceptsChangedArguments && this.#deliver(now, host)) || this.#putOff("match", host);
    if (earlier) return earlier;
    for (const [call, interimKey] of this.matcher.decide()) {
      this.waits.review(interimKey.id);
      this.work.add(call);
      if (call.withdrawnAt) this.work.withdraw(call, call.withdrawnAt);
    }
    return this.ending && UNTIL_WOKEN;
  }

  /** Delivers results until one resumes the function. A result that only reaches an unfinished group does not. */
  #deliver(now: number, host: Host): Deliver | Idle | undefined {
    // A running step prevents a suspension, and the function may need a new result to cancel that step.
    const horizon = this.work.isRunning ? Number.POSITIVE_INFINITY : this.#horizon;
    for (let number = this.#nextNumber(); number; number = this.#nextNumber()) {
      if (this.lastHeldEnd?.isOrderUnknown) return UNTIL_WOKEN;
      if (number > horizon && !this.waits.isGuardNext) {
        this.#isWithholding = true;
        break;
      }
      const pause = !this.waits.isGuardNext && this.changes.isOvertaking(number) && this.#putOff("deliver", host);
      if (pause) return pause;
      const refusal = this.#checkWithdrawal(host);
      if (refusal) return refusal;
      this.#activeAt = now;
      const waits = this.waits.deliver();
      const last = waits.at(-1);
      if (!last) continue;
      this.#guards.noteDelivery(last);
      this.closing?.leftovers?.noteDelivery(last);
      if (this.#phase >= Phase.CLOSING) this.closing?.skipCalls(); // the code after the shield must start nothing
      return { type: "deliver", waits };
    }
    return undefined;
  }

  /**
   * Reports a finding if only an earlier attempt has canceled the next result's call. It first waits for outside work,
   * which may be about to cancel that call again.
   */
  #checkWithdrawal(host: Host): Idle | undefined {
    const entry = this.waits.staleWithdrawal;
    if (!entry || this.closing) return undefined;
    const pause = this.#putOff("deliver", host);
    if (!pause) this.found(this.changes.judgeWithdrawal(entry));
    return this.ending ? UNTIL_WOKEN : pause;
  }

  #nextNumber(): number {
    return this.waits.nextNumber(this.#phase >= Phase.CLOSING);
  }

  #putOff(decision: Decision, host: Host): Idle | undefined {
    const objection = host.objection(decision);
    if (objection?.finding) this.found(objection.finding);
    if (this.ending) return UNTIL_WOKEN;
    return objection?.ms ? { type: "idle", ms: objection.ms } : undefined;
  }

  // Starting work

  #startWork(now: number, host: Host): Idle | undefined {
    const due = this.#dueJobs(now, host);
    if (due.length === 0) return undefined;
    const markers = due.filter((job) => job.isMarker);
    const { hasEntriesAhead } = this.changes;
    const mayCatchUp = hasEntriesAhead || this.#blocks.missing;
    const pause = mayCatchUp && this.#putOff(markers.length > 0 ? "guard" : "judge", host);
    if (pause) return pause;
    // The code behind a marker, or behind a result that is still to come, may yet ask for the entries.
    const mayStillAsk = hasEntriesAhead && (markers.length > 0 || this.work.isBusy || this.#isWithholding);
    if (mayStillAsk || markers.length === due.length) {
      this.work.start(markers, now);
      return undefined;
    }
    if (!this.changes.areRepeatedUndos(due.map(({ call }) => call))) this.#judge(host, due);
    this.#recordBlocks({ awaitsAnswers: true });
    if (this.policy.mode === "dry") this.#suspend(new Suspension(due.map(({ call }) => call.key)));
    if (this.ending) return UNTIL_WOKEN;
    this.#stagePublished();
    this.work.start(due, now);
    this.records.sendStaged();
    return undefined;
  }

  /** The jobs to start now. A worker that wants to stop leaves new steps to the next attempt. */
  #dueJobs(now: number, host: Host): Job[] {
    if (this.journal.hasParked) {
      for (const call of host.doomed()) this.work.giveUp(call, this.progress.origin);
    }
    let due = this.work.due(now);
    if (this.work.awaitsStray) due = due.filter(({ call }) => call.undoAfter === undefined);
    const mustFinish = this.#phase >= Phase.CLOSING || this.journal.isCancelPending;
    if (due.length === 0 || mustFinish || !host.isDraining()) return due;
    const brief = due.filter((job) => !job.runsCode || this.work.hasUsedOnlyTry(job));
    this.#isWithholding ||= brief.length < due.length;
    return brief;
  }

  /** Compares the code with its journal, before new work. */
  #judge(host: Host, due: readonly Job[]): void {
    const { changes, closing } = this;
    if (changes.hasEntriesAhead) this.#diverge((closing?.leftovers && closing.exit.act) ?? "starts new work", host);
    // Only the first new work can have been left out by a guard, and a cancel must get through.
    const jobs = changes.isJudged || this.journal.hasCancel ? [] : due;
    const fresh = jobs.filter(({ call, isMarker }) => !isMarker && !this.journal.open.has(call.key.id));
    const finding = changes.judge(this.progress.position, fresh);
    if (finding) this.found(finding);
  }

  #judgeBlocks(): void {
    const finding = this.#blocks.judge();
    if (finding) this.found(finding);
  }

  /**
   * Judges the open undo blocks, and records them. Call this right before work or a suspension is sent, so that the
   * memos share its commit, and the journal never goes on without them.
   */
  #recordBlocks({ awaitsAnswers }: { awaitsAnswers: boolean }): void {
    this.#judgeBlocks();
    if (!this.#blocks.hasUnsent || this.ending || !hasNode(this.policy.mode)) return;
    if (this.changes.isInserted(this.progress.position + 1, false)) return;
    for (const record of this.#blocks.takeRecords()) {
      if (awaitsAnswers) this.records.send(record, undefined, true, { hasNote: false });
      else this.records.tell({ ...record, is_quiet: true });
    }
  }

  #diverge(act: string, host: Host): void {
    this.records.tell({ known_number: this.journal.knownNumber, passed_by: this.changes.passedBy() });
    this.found(this.changes.divergence(act, this.progress.position, host.rivalTimers()));
  }

  /**
   * Stages the changes of published values, for the next record to carry. The function must have had all recorded
   * results, because the node ignores values from the middle of a replay.
   */
  #stagePublished(): void {
    const { policy, progress, published } = this;
    if (!published.hasChanges || policy.mode === "dry") return;
    this.records.stage(published.take(policy.hasDigests ? progress.position : progress.seenNumber));
  }

  #sendPublished(): void {
    this.#stagePublished();
    this.records.sendStaged();
  }

  // Holding a step's end

  #hold(step: Call, end: StepEnd): void {
    this.lastHeldEnd = new HeldEnd(this.journal, this.progress, step, end);
    this.waits.review(step.key.id);
    this.actions.push(WAKE);
  }

  /** Ends the attempt for a replay. A refusal is dealt with first, or the replay would only meet it again. */
  #dropFalseResult({ replay }: HeldEnd, send: Send, answer: Answer, now: number): void {
    if (this.ending !== "stopped") this.ending = undefined;
    if (answer.status) this.#heedRefusal(send, answer, now);
    this.end(replay);
  }

  // Waiting

  /** Waits without suspending, because work is under way, or the function awaits something outside its journal. */
  #waitInPlace(now: number): Idle {
    const isRunning = this.work.isRunning || this.work.awaitsStray;
    const waitsBesideStep = isRunning && this.matcher.hasWaits && this.#phase < Phase.CLOSING;
    const ms = this.#isWithholding ? Number.POSITIVE_INFINITY : this.work.nextRetryAt - now;
    return this.#idle(ms, waitsBesideStep && [...this.waits.roots].some(needsNews));
  }

  /** Lingers for a moment, and then suspends a function that only waits for entries that others close. */
  #lingerOrSuspend(awaited: Suspension, now: number, host: Host): Verdict {
    const suspension = this.#isWithholding ? new Suspension() : awaited;
    const suspendsAt = this.#activeAt + this.#patienceMs(suspension, host);
    if (suspendsAt > now) return this.#idle(Math.min(suspendsAt, this.work.nextRetryAt) - now, true);
    const pause = this.#phase < Phase.CLOSING && this.#putOff("suspend", host);
    if (pause) return this.#idle(pause.ms, !this.#isWithholding);
    const mistake = !this.closing && host.reportBranchErrors();
    // A withheld result may still lead to a handler, and a cancel must get to its cleanup.
    if (mistake && !this.#isWithholding && !this.journal.hasCancel) {
      this.found(misuse(mistake));
    } else if (this.policy.mode !== "local") {
      this.#suspend(suspension);
    } else {
      this.#sendPublished();
      if (!this.work.isBusy) return { type: "stuck", keys: suspension.keys };
    }
    return UNTIL_WOKEN;
  }

  #patienceMs(suspension: Suspension, host: Host): number {
    if (!this.policy.lingers || this.journal.isCancelPending || host.isFull() || host.isDraining()) return 0;
    return suspension.patienceMs(this.journal, this.#activeAt, this.#served === "requests");
  }

  /**
   * Returns an idle verdict. Outside a replay, it first sends the published changes. They gather instead while earlier
   * ones are on their way.
   */
  #idle(ms: number, polls: boolean): Idle {
    if (!this.isReplaying && !this.records.isPublishing) this.#sendPublished();
    return { type: "idle", ms, polls };
  }

  #suspend(suspension: Suspension): void {
    if (suspension.keys.length > 0) this.#recordBlocks({ awaitsAnswers: false });
    const suspended = suspension.report(this.progress, this.policy.hasDigests);
    // After a turn, a replay must end at the last result, because the next message may be older.
    if (this.#isWithholding && this.#horizon === TURN_OVER && suspended.seen_number) suspended.seen_number--;
    this.end({ suspended });
  }

  /** Suspends an entity that has nothing to do before its next message. */
  #pauseEntity(host: Host): Idle | undefined {
    const { waits, work, journal } = this;
    const point = this.#pausePoint;
    if (!point || waits.roots.size > 1 || !waits.roots.has(point.wait)) return undefined;
    if (this.#phase !== Phase.RUNNING || journal.hasCancel || work.awaitsStray) return undefined;
    if (work.isRunning || work.queue.size > 0 || this.hasUnasked || this.#blocks.missing) return undefined;
    const suspension = this.#suspensionAt(point);
    if (!suspension || !host.canKeep()) return undefined;
    const delay = this.#putOff("suspend", host);
    if (delay) return delay;
    this.#pause = new Pause(this.records.forget());
    work.forgetRecords();
    this.#suspend(this.#isWithholding ? new Suspension() : suspension);
    return UNTIL_WOKEN;
  }

  /**
   * The suspension of an entity at this pause point, or undefined if it cannot pause there now.
   *
   * A suspension that travels with a reply also awaits that request, which the node ignores once it has the reply. If
   * the node refuses the reply, the task so wakes at once. The replay is not resumed, and waits for the refusal.
   */
  #suspensionAt({ wait, reply }: PausePoint): Suspension | undefined {
    const { policy, journal } = this;
    if (!reply) return this.work.isBusy ? undefined : Suspension.of(this.waits, journal, [wait], []);
    if (!policy.isGuarded || !this.#isResumed || !this.records.hasOnlyAnswers) return undefined;
    const next = reply.names.map((name) => this.signals.next(name));
    return next.some((key) => journal.hasClosed(key)) ? undefined : new Suspension([...next, reply.request]);
  }

  // News and cancels

  /** Reacts to a change in the journal's copy. `closed` has the ids of the entries that have just closed. */
  #heed(closed: readonly string[]): void {
    if (this.journal.takeCancel()) this.work.interrupt({ sparesShields: true });
    for (const id of closed) this.waits.review(id);
    if (this.#phase < Phase.CLOSING || (this.#phase < Phase.PARKING && this.hasDuties)) this.records.catchUp();
  }

  #heedRefusal(send: Send, { status, advice }: Answer, now: number): void {
    if (advice?.action === "fail_step" && this.work.refused(send, advice.message ?? "", now)) return;
    const what = send.call ? `the ${send.call.key.kind} ${send.call.key}` : "the journal";
    const failure = finalFailure(`the node refused ${what}: ${status?.message}`);
    if (advice?.action === "stop_attempt") this.end("stopped");
    else if (advice?.action === "replay") this.end(this.replayEnding);
    else this.end({ failed: { ...failure, is_retryable: advice?.is_retryable ?? false } });
  }

  #withdraw(call: Call): void {
    if (!call.isAdmitted || call.entry || call.isWithdrawn) return;
    const { origin } = this.progress;
    this.#pause?.disturb();
    call.withdraw(origin);
    const claim = call.isSignal && this.signals.claimOf(call);
    if (claim) this.waits.giveBack(claim);
    if (!call.isDeferred) this.work.withdraw(call, origin);
    this.actions.push(WAKE);
  }

  // The end

  #enter(phase: Phase): void {
    this.#phase = Math.max(this.#phase, phase);
  }

  #newClosing(exit: Exit): Closing {
    const { policy, journal, progress, signals, waits, matcher } = this;
    const inputs = { found: this.found.bind(this), cancel: this.cancel.bind(this) };
    return new Closing({ policy, journal, progress, signals, waits, matcher, ...inputs }, exit);
  }

  /** Ends the function where it stands. Work that it has asked for, such as a detached child, still starts. */
  #endInPlace(exit: Exit): void {
    if (!this.closing || this.#phase === Phase.EXITED) this.closing = this.#newClosing(exit);
    this.closing.skipCalls();
    this.#enter(Phase.CLOSING);
    this.actions.push(WAKE);
  }

  /** Cancels the branches before any gets another result, and enters CLOSING once they have ended. */
  #followBranches(closing: Closing, host: Host): Idle | undefined {
    if (this.#phase === Phase.UNWINDING) {
      const { leftovers } = closing;
      leftovers?.cutShort();
      if (this.waits.roots.size > 0) return undefined;
      const pause = leftovers && (leftovers.expectsCleanup || this.openShields > 0) && this.#putOff("close", host);
      if (pause) return pause;
      this.#enter(Phase.CLOSING);
    }
    if (this.#phase === Phase.CLOSING) this.#takeBranchError(closing, host);
    return undefined;
  }

  #takeBranchError(closing: Closing, host: Host): void {
    const exit = closing.exit.fate === "returned" && host.branchExit();
    if (exit) {
      closing.fail(exit);
      this.actions.push(TAKE_BRANCH_ERROR);
    }
    if (closing.exit.fate === "parked") this.#enter(Phase.PARKING);
  }

  /** The verdict in CLOSING or FINISHING, once no result is left to deliver. */
  #close(closing: Closing, now: number, host: Host): Verdict {
    if (this.prematureAct(closing)) return this.#putOff("close", host) ?? { type: "settled" };
    closing.takeOver();
    const hasDuties = this.hasDuties;
    if (hasDuties) this.records.catchUp();
    const pause = this.#startWork(now, host);
    if (pause) return pause;
    if (this.isBusy(host) || (this.work.awaitsStray && this.work.queue.size > 0)) {
      // The steps of a function that is retried cannot change its end.
      const isSettled = !hasDuties && this.#phase === Phase.CLOSING && closing.exit.fate === "retried";
      return isSettled ? { type: "settled" } : this.#waitInPlace(now);
    }
    if (!hasDuties) return this.#settle(closing, host);
    const suspension = Suspension.of(this.waits, this.journal, this.shieldedRoots(), closing.awaited());
    return this.#lingerOrSuspend(suspension, now, host);
  }

  /** Settles or finishes the end once no work is left. It first waits for shielded code that may make more calls. */
  #settle(closing: Closing, host: Host): Verdict {
    const pause = this.openShields > 0 && this.#putOff("close", host);
    if (pause) return pause;
    if (this.#phase === Phase.CLOSING) return { type: "settled" };
    if (closing.exit.report) this.end(closing.exit.report);
    this.#enter(Phase.FINISHED);
    return UNTIL_WOKEN;
  }

  #finish(): Verdict {
    this.#enter(Phase.FINISHED);
    const waitsInVain = this.ending !== undefined && this.waits.roots.size > 0;
    return { type: "end", abandonsFunction: waitsInVain || Boolean(this.closing?.isImposed) };
  }
}
