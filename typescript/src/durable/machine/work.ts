// The work that calls need, from the queue to the node's answer.
//
// A job is queued, and then sends one record. The job of a step may first open its entry, then runs, and then sends its
// outcome. It is queued again if the entry stays open for another try, as does a message whose receiver is not ready.
import type * as Api from "../../generated/api.js";
import { finalFailure } from "../../reports/failures.js";
import type { Entry } from "../entries.js";
import { type Call, MARK, type Origin, type RecordBody, RUN, type StepEnd } from "./calls.js";
import type { Changes } from "./changes.js";
import type { JournalCopy } from "./journal_copy.js";
import type { Policy } from "./policy.js";
import type { Action, Send } from "./protocol.js";
import type { Records } from "./records.js";

const OPEN: RecordBody = { open: {} };
const WITHDRAW: RecordBody = { withdraw: {} };
const OUTCOME_UNKNOWN: StepEnd = {
  outcome: "failed",
  is_retryable: false,
  error: { type: "OutcomeUnknown" },
  message:
    "OutcomeUnknown: an earlier attempt began this step, which has only one try, and did not record its end; " +
    "if it had its effect, record that with hivectl task resolve --result, and retry the task only if it had none",
};

/** One record about a call, or the tries of a step. */
export class Job {
  /** Whether an earlier attempt has got past its position. This is decided when the job first starts. */
  isInserted: boolean | undefined;
  /** The body of its latest record. */
  sent: RecordBody | undefined;
  beganAt = 0;
  isInterrupted = false;
  wasRefused = false;

  constructor(
    readonly call: Call,
    readonly body: RecordBody,
    readonly origin: Origin,
  ) {}

  get isMarker(): boolean {
    return this.body === MARK;
  }

  get hasTries(): boolean {
    return this.call.hasTries && this.body === this.call.spec.body;
  }

  get runsCode(): boolean {
    return this.body === RUN;
  }
}

/** The jobs of one attempt. The machine decides when they start. */
export class Work {
  /** Whether a step's body has run, and so may have used its key. */
  hasRun = false;
  /** The step of each try in an undo block that was recorded as timed out, but still runs. */
  readonly strays: Call[] = [];
  #hasStarted = false;
  readonly #queue = new Set<Job>();
  readonly #running = new Map<Call, Job>();
  /** The jobs whose records are unanswered, by the id of the Send. */
  readonly #recording = new Map<number, Job>();
  /** The calls whose jobs are running or recording. */
  readonly #busy = new Set<Call>();
  readonly #withdrawals = new Map<Call, Job>();
  /** The children whose entries other steps need, even if the function cancels them. */
  readonly #needed = new Set<Call>();
  /** The queued or unanswered markers that may be false. */
  #newMarkers: Job[] = [];

  constructor(
    private readonly policy: Policy,
    private readonly journal: JournalCopy,
    private readonly changes: Changes,
    private readonly records: Records,
    private readonly actions: { push(action: Action): void },
  ) {}

  // The queue

  get queue(): ReadonlySet<Job> {
    return this.#queue;
  }

  get isRunning(): boolean {
    return this.#running.size > 0;
  }

  /** Whether a step is running, or a record is unanswered. */
  get isBusy(): boolean {
    return this.records.unanswered > 0 || this.isRunning;
  }

  /** Whether a stray try could overtake an undo. Once a later try has completed, it can only repeat that effect. */
  get awaitsStray(): boolean {
    return this.strays.some(({ key }) => this.journal.closed.get(key.id)?.outcome !== "completed");
  }

  /** Whether work is under way whose record resets the task's count of failures. */
  get willResetFailures(): boolean {
    if (this.journal.hasCancel) return false;
    return (this.isBusy && this.#hasStarted) || [...this.#queue].some((job) => !this.#isObsolete(job));
  }

  /** Queues the job of a call that has its key, unless the entry needs none. */
  add(call: Call): void {
    const { body } = call.spec;
    if (!body || !this.#needsJob(call)) return;
    const job = new Job(call, body, call.origin);
    this.#queue.add(job);
    if (job.isMarker && this.policy.hasDigests) this.#newMarkers.push(job);
  }

  need(child: Call): void {
    this.#needed.add(child);
  }

  /** Closes the call's entry as withdrawn, once its own job has ended. */
  withdraw(call: Call, origin: Origin): void {
    if (this.#running.has(call)) this.actions.push({ type: "stopStep", call, isWithdrawal: true });
    const job = new Job(call, WITHDRAW, origin);
    if (this.#isObsolete(job)) return;
    this.#queue.add(job);
    this.#withdrawals.set(call, job);
  }

  /**
   * Ends the tries of a call if it is parked, and no try is under way here. A step fails with its last error. A child
   * or an ask is withdrawn, and the function gets that as a failure.
   */
  giveUp(call: Call, origin: Origin): void {
    const { journal } = this;
    if (call.isGivenUp || call.isWithdrawn || this.isBusyWith(call) || !journal.isParked(call.key)) return;
    call.isGivenUp = true;
    const { message, error } = journal.open.get(call.key.id) as Entry;
    const step: StepEnd = { outcome: "failed", message, error, try_number: journal.nextTry(call.key) };
    this.#queue.add(new Job(call, call.key.kind === "step" ? { step } : WITHDRAW, origin));
  }

  /** The jobs that could start now. */
  due(now: number): Job[] {
    const due = [];
    for (const job of this.#queue) {
      if (this.#isObsolete(job)) this.#queue.delete(job);
      else if (this.#isReady(job) && (this.#retryAt(job) ?? now) <= now) due.push(job);
    }
    return due;
  }

  /** The queued steps that have a time for their next try. */
  retries(): Job[] {
    return [...this.#queue].filter((job) => this.#retryAt(job) !== undefined);
  }

  /** The earliest time at which a queued step is due for its next try, or Infinity. */
  get nextRetryAt(): number {
    let first = Number.POSITIVE_INFINITY;
    for (const job of this.#queue) first = Math.min(first, this.#retryAt(job) ?? first);
    return first;
  }

  #isObsolete({ call, body }: Job): boolean {
    if (body === call.spec.body) return !this.#needsJob(call);
    return this.journal.hasClosed(call.key) || Boolean(this.journal.open.get(call.key.id)?.is_withdrawing);
  }

  /** Whether this attempt has opened a step that no later attempt could run. */
  hasUsedOnlyTry(job: Job): boolean {
    return job.sent === OPEN && this.#runsOnce(job.call);
  }

  #runsOnce(call: Call): boolean {
    return Boolean(call.spec.isSingle);
  }

  isBusyWith(call: Call): boolean {
    return this.#busy.has(call);
  }

  /** The false markers that have not closed. The old code did not pause there, so nothing overtakes them. */
  falseMarkers(): readonly Job[] {
    if (this.#newMarkers.length === 0) return this.#newMarkers;
    const isFalse = (job: Job) =>
      job.isInserted ?? (!this.#isObsolete(job) && this.changes.isInserted(job.origin.position, true));
    this.#newMarkers = this.#newMarkers.filter((job) => isFalse(job) && !this.journal.closed.has(job.call.key.id));
    return this.#newMarkers;
  }

  /** Whether the call still has something to run or record. A timeout is needless once its signal has come. */
  #needsJob(call: Call): boolean {
    if (call.isGivenUp || (call.isWithdrawn && !this.#needed.has(call))) return false;
    return call.hasTries ? this.journal.needsTry(call.key) : !call.entry && !this.journal.has(call.key);
  }

  /** Whether the work that must come first is done. */
  #isReady({ call, body }: Job): boolean {
    if (body === WITHDRAW) return !this.isBusyWith(call) && !this.#needsJob(call);
    return !call.spec.child || this.journal.has(call.spec.child.key);
  }

  /** When the job's next try is due. Undefined if it need not wait, as after a cancel, which skips the backoff. */
  #retryAt({ call, hasTries, runsCode }: Job): number | undefined {
    if (!hasTries) return undefined;
    const isCanceled = this.#isReachedByCancel(call) && (runsCode || this.journal.isCancelPending);
    return isCanceled ? undefined : this.journal.due.get(call.key.id);
  }

  // Starting

  /** Starts the jobs. Markers go first, or an attempt that is lost now could leave an entry that makes them false. */
  start(jobs: readonly Job[], now: number): void {
    for (const job of jobs) if (job.isMarker) this.#start(job, now);
    for (const job of jobs) if (!job.isMarker) this.#start(job, now);
  }

  /** Runs the steps whose entries have just been opened, if nothing else is queued. Returns whether it has. */
  runOpened(now: number): boolean {
    const jobs = [...this.#queue];
    if (jobs.length === 0 || jobs.some((job) => job.sent !== OPEN || this.#isObsolete(job))) return false;
    this.start(jobs, now);
    return true;
  }

  #start(job: Job, now: number): void {
    const { call, body } = job;
    this.#queue.delete(job);
    this.#busy.add(call);
    this.#hasStarted = true;
    job.isInserted ??= this.changes.isInserted(job.origin.position, job.isMarker);
    const value = job.isMarker && this.changes.answer(call, job.isInserted);
    if (job.runsCode) this.#beginTry(job, now);
    else if (job.isMarker) this.#send(job, { step: { outcome: "completed", value } });
    else if (body.send) this.#send(job, { send: { ...body.send, call: call.spec.child?.key.toJSON() } });
    else if (body.deliver && call.key.kind === "ask" && this.journal.isParked(call.key)) {
      this.#send(job, { deliver: { ...body.deliver, is_persistent: true } }); // also after a rollback
    } else this.#send(job, body);
  }

  /**
   * Runs a try of a step, unless its entry must be opened first, or it must end without running. The open entry keeps
   * changed code from overlooking a lost step, and tells the node of a shield or a taken request before any effect.
   */
  #beginTry(job: Job, now: number): void {
    const { call } = job;
    job.beganAt = now;
    job.isInterrupted = false;
    if (this.#isReachedByCancel(call)) {
      this.#sendEnd(job, { outcome: "canceled" }, now);
    } else if (!this.journal.has(call.key)) {
      this.#send(job, OPEN);
    } else if (this.#runsOnce(call) && job.sent !== OPEN) {
      this.#sendEnd(job, OUTCOME_UNKNOWN, now);
    } else {
      this.hasRun = true;
      this.#running.set(call, job);
      this.actions.push({ type: "runStep", call, tryNumber: this.journal.nextTry(call.key) });
    }
  }

  /**
   * Whether the task's cancel applies to this call. It spares shielded calls. Unless a new cancel is pending, it also
   * spares the cleanup of a run without a final cancel, which is any call that it has made after it met the cancel.
   */
  #isReachedByCancel(call: Call): boolean {
    const { journal } = this;
    if (call.isShielded || !journal.hasCancel) return false;
    const isCleanup = call.origin.seenNumber >= journal.firstCanceledNumber && !this.policy.hasFinalCancel;
    return journal.isCancelPending || !isCleanup;
  }

  // Ending

  /** Asks the running steps to stop, each only once. */
  interrupt({ sparesShields }: { sparesShields: boolean }): void {
    for (const [call, job] of this.#running) {
      if (job.isInterrupted || (sparesShields && call.isShielded)) continue;
      job.isInterrupted = true;
      this.actions.push({ type: "stopStep", call, isWithdrawal: false });
    }
  }

  /** Sends the outcome of a try that has ended. */
  recordTry(call: Call, end: StepEnd, now: number): void {
    this.#sendEnd(this.#running.get(call) as Job, end, now);
    this.#running.delete(call);
  }

  /** The record that {@link recordTry} would send. Changes nothing. Undefined if no try of the call is running. */
  previewTry(call: Call, end: StepEnd, now: number): Api.JournalRecord | undefined {
    const job = this.#running.get(call);
    return job && { ...this.#recordOf(job, this.#endOf(job, end, now)), is_quiet: true };
  }

  /** Forgets a try that has ended without a result to record. Returns the withdrawal that has waited for that. */
  dropTry(call: Call): Job | undefined {
    this.#running.delete(call);
    this.#busy.delete(call);
    const withdrawal = this.#withdrawals.get(call);
    return withdrawal && !this.#isObsolete(withdrawal) ? withdrawal : undefined;
  }

  /** Ends the job of an accepted record, or queues it for a try. The journal's copy must have the answer already. */
  accepted(send: Send): void {
    const job = this.#takeRecording(send);
    if (!job) return;
    this.#busy.delete(job.call);
    if (job.hasTries && !this.#isObsolete(job)) this.#queue.add(job);
  }

  /** Handles a record that the node has refused. Returns whether its step now records the refusal as a failure. */
  refused(send: Send, message: string, now: number): boolean {
    const job = this.#takeRecording(send);
    if (!job?.runsCode || job.wasRefused) return false;
    job.wasRefused = true;
    this.#sendEnd(job, { outcome: "failed", ...finalFailure(message) }, now);
    return true;
  }

  /** Forgets the jobs of the unanswered records, whose answers will not come. No step may be running. */
  forgetRecords(): void {
    this.#recording.clear();
    this.#busy.clear();
  }

  #takeRecording({ id }: Send): Job | undefined {
    const job = this.#recording.get(id);
    this.#recording.delete(id);
    return job;
  }

  #endOf(job: Job, end: StepEnd, now: number): RecordBody {
    return { step: { try_number: this.journal.nextTry(job.call.key), ran_ms: Math.round(now - job.beganAt), ...end } };
  }

  #sendEnd(job: Job, end: StepEnd, now: number): void {
    this.#send(job, this.#endOf(job, end, now));
  }

  #send(job: Job, body: RecordBody): void {
    const { call } = job;
    const record = this.#recordOf(job, body);
    job.sent = body;
    const isQuiet = body === OPEN || body === WITHDRAW || Boolean(call.spec.isQuiet);
    this.#recording.set(this.records.send(record, call, isQuiet), job);
  }

  #recordOf(job: Job, body: RecordBody): Api.JournalRecord {
    const { call, origin } = job;
    const record: Api.JournalRecord = { key: call.key.toJSON(), seen_number: origin.seenNumber, ...body };
    if (call.isShielded) record.is_shielded = true;
    if (call.undoAfter !== undefined && (job.runsCode || body.call || body.deliver)) {
      record.undo = { after_number: call.undoAfter };
    }
    if (this.policy.hasDigests) {
      record.digest = call.digest;
      record.position = origin.position;
      if (job.isInserted) record.is_inserted = true;
      if (job.isMarker) record.is_marker = true;
    }
    return record;
  }
}
