// Connects the machine of one attempt with the function's promises, the event loop and a link.
import { setTimeout as sleep } from "node:timers/promises";
import { HiveError, TaskStoppedError } from "../../base/errors.js";
import type { Answer } from "../../reports/advice.js";
import { finalFailure } from "../../reports/failures.js";
import type { Body } from "../../reports/reporter.js";
import { OutsideWork } from "../checks/outside.js";
import { Races } from "../checks/races.js";
import { Strays } from "../checks/strays.js";
import { checkName } from "../entries.js";
import type { Link } from "../links/link.js";
import { type Branch, Call, type CallSpec, type Wait } from "../machine/calls.js";
import { Machine } from "../machine/core.js";
import { type FindingKind, findingOf, isBugKind } from "../machine/findings.js";
import type { Page } from "../machine/journal_copy.js";
import { type Action, type End, type Exit, type Host, type Idle, Phase, type Send } from "../machine/protocol.js";
import { SeenValues } from "../results/seen_values.js";
import type { Thrown } from "../results/values.js";
import { FunctionEnd } from "./function_end.js";
import { promiseClock, type Scope, unscoped } from "./places.js";
import { Restart } from "./restarts.js";
import { Steps } from "./steps.js";

const LOOK_MS_MAX = 60_000;
const POLL_PAUSE_MS = 20;
const STRANDED_MS = 5000; // cleanup may be waiting for something that no hook shows, such as a lock

export class Replayer {
  /** Others may read it, and change it only through {@link tell}. */
  readonly machine: Machine;
  readonly steps: Steps;
  readonly seen: SeenValues;
  readonly functionEnd: FunctionEnd;
  readonly outside: OutsideWork;
  readonly restart = new Restart(this);
  readonly races = new Races(
    (kind, message) => this.findInCode(kind, message),
    (message) => this.noteMisreading(message),
  );
  /** Is called right before the function gets a result. */
  onDelivery: (() => void) | undefined;
  readonly strays = new Strays();
  /** Is called by {@link endStranding}. Returns whether it has made the function go on. */
  onStranded: (() => boolean) | undefined;
  /** Each unfinished `ctx.all` that throws its earliest failure. */
  readonly groups = new Set<{ doomed(replayer: Replayer): Call[] }>();
  /** When the function got its latest result, by the clock of promises. */
  turnBeganAt = 0;
  /** The call of that result. */
  #cause: Call | undefined;
  readonly #firstLink: Link;
  readonly #host: Host;
  /** Resumes the code that awaits each watched wait. */
  readonly #resumers = new Map<Wait, () => void>();
  readonly #foundKinds = new Set<FindingKind>();
  #onEnd: (() => void) | undefined;
  #onSuspension: (() => void) | undefined;
  /** The client calls that wait for the answer to the held end. */
  readonly #confirmations: (() => void)[] = [];
  #calledAt = 0;
  #timer: NodeJS.Timeout | undefined;
  #poll: AbortController | undefined;
  /** Whether the function awaited calls and got no result at the last rest. Only outside work can then resume it. */
  #isWaiting = false;
  #isScheduled = false;
  #isPerforming = false;

  constructor(link: Link) {
    this.#firstLink = link;
    this.machine = new Machine(link.assignment.journal ?? {}, link.policy, performance.now());
    this.steps = new Steps(this);
    this.seen = new SeenValues(link, {
      read: (key) => this.machine.closedEntry(key)?.value,
      write: (key, value) => unscoped(() => this.tell((machine) => machine.recordMemo(key.toJSON(), value))),
    });
    this.functionEnd = new FunctionEnd(link, this.machine, (message) => this.find("hidden_error", message));
    this.outside = new OutsideWork(link, (kind, message) => this.findOnce(kind, message));
    this.#host = {
      isDraining: () => link.services.isDraining(),
      isFull: () => link.services.isFull(),
      canKeep: () => this.link.canKeep && link.activity.isIdle,
      doomed: () => this.doomed(),
      reportsResultAtOnce: () => !link.services.around,
      objection: (decision) => this.outside.objection(decision),
      rivalTimers: () => this.outside.rivalTimers(),
      reportBranchErrors: () => this.functionEnd.reportBranches(),
      branchExit: () => this.functionEnd.branchExit(),
    };
  }

  get link(): Link {
    return this.#firstLink.current;
  }

  /** Gives the machine an input, and carries out the actions that follow. */
  tell<Result>(input: (machine: Machine) => Result): Result {
    const result = input(this.machine);
    if (!this.#isPerforming) this.#perform();
    return result;
  }

  // For the function's calls

  /** The scope of the code that makes the call `what`. Throws in a step's body, which a replay would skip. */
  scopeFor(what: string): Scope {
    const { activity } = this.link;
    const { scope } = activity;
    if (!scope.step?.isRunning) return scope.step ? activity.root : scope;
    const advice = scope.step.call.undoAfter === undefined ? "" : "; write the undo as { calls: () => ... }";
    return this.refuse(`the step ${scope.step.name} calls ${what}, but a step cannot use the journal${advice}`);
  }

  /** See {@link Host.doomed}. */
  doomed(): Call[] {
    return [...this.groups].flatMap((group) => group.doomed(this));
  }

  get callCount(): number {
    return this.machine.calls.length;
  }

  call(spec: CallSpec): Call {
    checkName(spec.name);
    const call = new Call(spec);
    call.madeAt = promiseClock();
    call.cause = this.#cause;
    const scope = this.scopeFor(call.title);
    this.#calledAt = performance.now();
    if (this.#isSuspended) this.outside.noteLateCall(call.title);
    this.restart.checkCall(call.title);
    this.tell((machine) => machine.call(call, scope));
    this.races.noteCall(call);
    this.strays.noteWait(call, scope.branches);
    if (call.isAdmitted) this.outside.noteCall(call, { followsOutsideWork: this.#isWaiting });
    return call;
  }

  /** Calls `resume` when the result has its turn. After a suspension or a bug, that never happens. */
  watch(wait: Wait, resume: () => void): void {
    this.#resumers.set(wait, resume);
    this.races.noteWatch(wait);
    this.strays.noteWait(wait, this.link.activity.scope.branches);
    this.tell((machine) => machine.watch(wait));
  }

  unwatch(wait: Wait): void {
    this.#resumers.delete(wait);
    this.tell((machine) => machine.unwatch(wait));
  }

  cancel(target: Wait | Branch): void {
    const { shields } = this.scopeFor("cancel()");
    this.races.noteAction();
    this.tell((machine) => machine.cancel(target, shields));
  }

  /** The wait behind `confirmHeldEnd` of base/held_end.ts. */
  confirmHeldEnd(): Promise<void> | undefined {
    const { machine, link } = this;
    // A scope can outlive its attempt in a shared socket or timer.
    if (!machine.heldEnd && !(machine.hasFalseResult && link.activity.isFollowed)) return undefined;
    link.reporter.release();
    const answered = new Promise<void>((resolve) => (machine.heldEnd ? this.#confirmations.push(resolve) : resolve()));
    return answered.then(() => {
      if (machine.hasFalseResult) throw new TaskStoppedError("the call was not made, because the workflow must replay");
    });
  }

  bug(message: string): void {
    this.find("usage", message);
  }

  /** Ends the attempt with a bug, and throws, for a call that must not return. */
  refuse(message: string): never {
    this.bug(message);
    throw new HiveError("failed_precondition", message);
  }

  /** Warns, or ends the attempt if this kind is a bug. */
  find(kind: FindingKind, message: string): void {
    this.tell((machine) => machine.found(findingOf(kind, message)));
  }

  /** Like {@link find}, but only once for each kind in an attempt. */
  findOnce(kind: FindingKind, message: string): void {
    if (this.#foundKinds.has(kind)) return;
    this.#foundKinds.add(kind);
    this.find(kind, message);
  }

  /** Like {@link find}, for a mistake that every attempt makes. A replay repeats the bug, but not the warning. */
  findInCode(kind: FindingKind, message: string): void {
    if (!this.machine.isReplaying || isBugKind(kind)) this.find(kind, message);
  }

  /** Reports a wrong idea of a signal or a state, unless an earlier attempt has gone on with it. */
  noteMisreading(message: string): void {
    if (this.machine.hasGoneFurther) return;
    // Without this, a run that has recorded nothing would fail instead of being parked.
    this.tell((machine) => machine.noteServing());
    this.find("misread", message);
  }

  /** Sets the one listener that is called if the function is suspended with nothing left to do. */
  onSuspension(listener: (() => void) | undefined): void {
    this.#onSuspension = listener;
  }

  /** Tells the machine that the function has ended. In a restart, its code may still be running. */
  noteExit(exit: Exit): void {
    this.tell((machine) => machine.functionEnded(exit));
  }

  // For the attempt

  /** Since when the function has neither made nor awaited a call. 0 if it has made none. */
  get idleSince(): number {
    const { awaited, fate, ending } = this.machine;
    return awaited.size > 0 || fate || ending ? Number.POSITIVE_INFINITY : this.#calledAt;
  }

  /** Aborts the undo blocks of a canceled function that awaits no call and no outside work. False if there are none. */
  endStranding(): boolean {
    if (!this.#isStranded || this.link.activity.outsideWaits.pending().length > 0 || !this.onStranded?.()) return false;
    this.#calledAt = performance.now();
    return true;
  }

  heard(page: Page): void {
    this.tell((machine) => machine.heard(page, performance.now()));
  }

  /** Tells the machine that a cancel is pending. Aborts the function's signal if no call could receive the cancel. */
  noteCancel(lastNumber: number): void {
    const { needsAbortForCancel } = this.machine;
    this.heard({ last_number: lastNumber, is_cancel_pending: true });
    if (needsAbortForCancel) this.link.interrupt();
  }

  /** Stops the attempt and its steps, because it is over for the node, or for the worker. */
  stop(reason = new TaskStoppedError("the task was canceled, or has timed out")): void {
    this.tell((machine) => {
      machine.end("stopped");
      this.steps.noteStop(reason);
    });
  }

  /** After the function's end, waits for the work that it has left behind. Resolves with the attempt's error. */
  async finish(ownError: Thrown | undefined): Promise<Thrown | undefined> {
    const thrown = this.restart.conclude(ownError);
    this.noteExit(this.functionEnd.noteEnd(thrown));
    await new Promise<void>((resolve) => {
      this.#onEnd = resolve;
    });
    return this.functionEnd.thrown;
  }

  /** Prepares for another call of the function, by a hook that retries it. */
  reopen(): void {
    this.#onEnd = undefined;
    this.functionEnd.reopen();
    this.tell((machine) => machine.reopen());
  }

  /** Lets a paused function go on with these new entries, from the next turn. Returns false if it must replay. */
  resume(page: Page): boolean {
    this.steps.listening.clear(); // a stop reaches only the steps of its own attempt
    return this.tell((machine) => machine.resume(page, performance.now()));
  }

  /** Ends the attempt, and returns its last report with the journal's note added. */
  close(report: Body): Body {
    const note = this.tell((machine) => machine.lastNote(report));
    return note ? { ...report, journal: { ...report.journal, ...note } } : report;
  }

  // Actions

  /** Carries out the queued actions in order. An action can run user code, whose inputs then only add to the queue. */
  #perform(): void {
    const { actions } = this.machine;
    this.#isPerforming = true;
    try {
      for (let action = actions.shift(); action; action = actions.shift()) this.#carryOut(action);
    } finally {
      this.#isPerforming = false;
    }
  }

  #carryOut(action: Action): void {
    switch (action.type) {
      case "wake":
        this.#wake();
        break;
      case "send":
        this.#send(action);
        break;
      case "runStep":
        void this.steps.run(action);
        break;
      case "stopStep":
        this.steps.stop(action);
        break;
      case "takeBranchError":
        this.functionEnd.takeBranchError();
        break;
      case "found":
        this.link.noteFinding(action.finding);
        break;
      case "warn":
        this.link.log(action.message);
        break;
    }
  }

  /** Sends a record. It first renews the files that the record names, which must still be stored when it arrives. */
  #send(send: Send): void {
    const { link } = this;
    const { record, note, call } = send;
    const onAnswer = (answer: Answer) => this.#answered(send, answer);
    const renewal = link.renewFiles(record.call ?? record.send?.value ?? record.deliver);
    if (!renewal) {
      const held = this.machine.heldEnd;
      const mark = held && held.call === call ? { key: held.call.key.toJSON(), number: held.number } : undefined;
      link.ask({ record, journal: note }, onAnswer, mark);
      return;
    }
    if (note) link.ask({ record: { is_quiet: true }, journal: note }, () => {}); // later notes must not overtake it
    const onFailure = ({ message }: Error) => {
      this.tell((machine) => machine.end({ failed: finalFailure(`the ${call?.key.kind} ${call?.key}: ${message}`) }));
      onAnswer({});
    };
    renewal.then(() => link.ask({ record }, onAnswer), onFailure);
  }

  #answered(send: Send, answer: Answer): void {
    if (!this.machine.awaitsAnswer(send)) return;
    if (answer.advice?.action === "stop_attempt") this.stop();
    this.tell((machine) => machine.answered(send, answer, performance.now()));
    if (send.call) this.steps.release(send.call);
    if (!this.machine.heldEnd) for (const resolve of this.#confirmations.splice(0)) resolve();
  }

  // Verdicts

  /** Schedules a turn. That comes after the function's promise callbacks have run, so it finds the function at rest. */
  #wake(): void {
    if (this.#isScheduled || this.machine.isPaused) return;
    this.#isScheduled = true;
    unscoped(() => setImmediate(() => this.#turn()));
  }

  #turn(): void {
    this.#isScheduled = false;
    clearTimeout(this.#timer);
    if (this.machine.isPaused) return;
    if (this.#onEnd && this.machine.phase === Phase.EXITED) this.#checkReturn();
    this.tell((machine) => machine.beginClosing(this.#host));
    if (!this.functionEnd.raiseMisfit()) this.#rest();
  }

  /**
   * Checks a return for lost signals and stray branches, unless there is an error or a cancel. This comes before the
   * end cancels anything, so that fixed code can go on.
   */
  #checkReturn(): void {
    const hasReturned = this.machine.hasReturnedUncanceled && !this.functionEnd.branchExit();
    if (!hasReturned) return;
    this.races.check("return");
    const finding = this.strays.judge(this.machine, this.races.losers);
    if (finding) this.tell((machine) => machine.found(finding));
  }

  #rest(): void {
    if (!this.machine.fate) this.races.check("rest");
    const verdict = this.tell((machine) => machine.atRest(performance.now(), this.#host));
    this.#isWaiting = verdict.type === "idle" && this.machine.awaited.size > 0;
    switch (verdict.type) {
      case "deliver":
        this.#deliver(verdict.waits);
        break;
      case "idle":
        this.link.reporter.release(); // no report follows soon
        this.#idle(verdict);
        break;
      case "stuck":
        this.link.waitInPlace?.(verdict.keys);
        break;
      case "settled":
        this.tell((machine) => machine.conclude(this.functionEnd.conclude(), this.#host));
        this.#rest();
        break;
      case "end":
        this.#end(verdict);
        break;
    }
  }

  #deliver(waits: readonly Wait[]): void {
    let last = waits[0];
    while (last && !(last instanceof Call)) last = last.winner;
    this.#cause = last ?? this.#cause; // an empty group only continues the turn before it
    this.turnBeganAt = promiseClock();
    this.races.noteDelivery(waits);
    this.onDelivery?.();
    for (const wait of waits) {
      this.#resumers.get(wait)?.();
      this.#resumers.delete(wait);
    }
    this.#calledAt = performance.now();
    this.outside.noteProgress();
    this.#wake();
  }

  #idle({ ms, polls }: Idle): void {
    if (Number.isFinite(ms)) this.#timer = setTimeout(() => this.#wake(), Math.min(Math.max(ms, 0), LOOK_MS_MAX));
    else if (this.onStranded && this.#isStranded) {
      this.#timer = setTimeout(() => this.endStranding() || this.#wake(), STRANDED_MS);
    }
    if (polls && !this.#poll) void this.#readNews();
  }

  /** Whether the cancel has ended all calls, but not the function. It may await a promise of a canceled branch. */
  get #isStranded(): boolean {
    const { policy, metCancel, fate, ending, isInCall, hasBusyBranch } = this.machine;
    return policy.hasFinalCancel && metCancel !== undefined && !(fate || ending || isInCall || hasBusyBranch);
  }

  async #readNews(): Promise<void> {
    const { machine } = this;
    this.#poll = new AbortController();
    const query = { after: machine.knownNumber, only_closed: true, wait_ms: 1000 };
    // After a failure, the suspension or the next record finds out what is wrong.
    const page = await this.link.readJournal(query, this.#poll.signal).catch(() => ({}));
    const { knownNumber } = machine;
    this.heard(page);
    if (machine.knownNumber === knownNumber) await sleep(POLL_PAUSE_MS);
    this.#poll = undefined;
    this.#wake();
  }

  /** Whether the function is suspended with nothing left to do. */
  get #isSuspended(): boolean {
    const { ending } = this.machine;
    return ending !== "stopped" && Boolean(ending?.suspended?.awaited?.length);
  }

  #end({ abandonsFunction }: End): void {
    this.#poll?.abort();
    if (this.#isSuspended) this.#onSuspension?.();
    if (!this.machine.isPaused) this.#onSuspension = undefined;
    if (abandonsFunction) this.link.abandon();
    this.#onEnd?.();
  }
}
