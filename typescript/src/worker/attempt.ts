import { setTimeout as sleep } from "node:timers/promises";
import { isDeepStrictEqual } from "node:util";
import { Context } from "../authoring/context.js";
import type { Handler } from "../authoring/task.js";
import { HiveError, hasCode, TaskStoppedError } from "../base/errors.js";
import { copyOf, stringify } from "../base/json.js";
import { warnOnce } from "../base/logger.js";
import { inputsOf } from "../base/markers.js";
import { isWorkflow, type TaskRef } from "../base/target.js";
import { encodeResult, type FileRef, roundTrip, type Schema, validate } from "../base/values.js";
import type { RunInput } from "../durable/api/inputs.js";
import { Undos } from "../durable/api/undo.js";
import { UnfitPayload } from "../durable/checks/bugs.js";
import { stallOf } from "../durable/checks/outside.js";
import { failureReport } from "../durable/drivers/function_end.js";
import { Activity, type StepTry } from "../durable/drivers/places.js";
import { Replayer } from "../durable/drivers/replayer.js";
import { hasHistory } from "../durable/entries.js";
import { followJoins } from "../durable/event_loop/joins.js";
import type { Link } from "../durable/links/link.js";
import type { Machine } from "../durable/machine/core.js";
import { type Finding, misuse } from "../durable/machine/findings.js";
import { hasNode, type Policy } from "../durable/machine/policy.js";
import { stepKeyPrefix } from "../durable/old_runs.js";
import { attemptsCeiling, missingOptions, policyFor } from "../durable/rules.js";
import { withFileNames } from "../files/names.js";
import { dueIn, hasUploads } from "../files/renewal.js";
import { Files } from "../files/transfer.js";
import type * as Api from "../generated/api.js";
import type { Query } from "../http/connection.js";
import type { Answer } from "../reports/advice.js";
import { type Failure, failureOf, finalFailure, TaskError } from "../reports/failures.js";
import { type Body, Reporter } from "../reports/reporter.js";
import { callWithin } from "./around.js";
import { completeAssignment, inputOf, isIncomplete, readJournal, sourceHashFor } from "./assignment.js";
import { checkInputs, readChangeMarks } from "./data_stamps.js";
import { shareCaller } from "./executing.js";
import { describe, messageOf } from "./failure_log.js";
import { Folder, withoutData } from "./folder.js";
import type { Listed } from "./held_list.js";
import { pathWarning } from "./path_inputs.js";
import type { Around, Services } from "./services.js";
import { reportOfStop, STOP_MESSAGES, type StopReason } from "./stops.js";
import { TaskPublisher } from "./task_publisher.js";

const CANCEL_CHECK_MS = 250;
const LEASE_CHECK_MS = 20;
const WORKFLOW_ADVICE = "declare it with app.workflow";
const NO_PAYLOAD: RunInput = { stored: undefined, parsed: undefined, schema: undefined };

/** One call of a handler. The attempts of a kept entity share it. */
interface Invocation {
  readonly result: Promise<unknown>;
  readonly adoptCaller: () => void;
  current: Attempt;
}

function refusePayload(error: unknown): never {
  throw hasCode(error, "invalid_argument") ? new UnfitPayload(error.message) : error;
}

/** One attempt of a task at a worker. */
export class Attempt implements Link, Listed {
  readonly reporter: Reporter;
  readonly spec: Api.TaskSpec;
  arrivedAt = performance.now();
  beganAt = 0;
  phase: "waiting" | "running" | "ended" = "waiting";
  stopReason: StopReason | undefined;
  payload: RunInput = NO_PAYLOAD;
  place: number | undefined;
  mark: number | undefined;
  /** The function that awaits the handler. */
  awaiter: (() => unknown) | undefined;
  readonly #uploaded: FileRef[] = [];
  #abort: AbortController | undefined;
  #isInterrupted = false;
  #invocation: Invocation | undefined;
  /** Whether code outside steps may hold `files`, which has the rights of this attempt only. */
  #hasSharedFiles = false;
  #policy: Policy | undefined;
  #replayer: Replayer | undefined;
  #publisher: TaskPublisher | undefined;
  /** The report that ends a task, whatever its handler does. A workflow's machine decides that itself. */
  #imposed: Body | undefined;
  #undos: Undos | undefined;
  #activity: Activity | undefined;
  /** When the handler was called. 0 before that, and after its end. */
  #invokedAt = 0;
  /** The journal's last number when the node said that a cancel is pending. */
  #cancelNumber: number | undefined;
  #folder: Folder | undefined;
  #inputs: Record<string, unknown> | undefined;
  #context: Context | undefined;
  /** How many attempts may still fail, with this one. A direct call and a dry run do not know. */
  #attemptsLeft: number | undefined;
  /** What has failed the attempt, if something was thrown. */
  protected thrown: { error: unknown } | undefined;
  /** Whether the inputs and input files are at hand. */
  protected isPrepared = false;
  #cacheWarning: string | undefined;
  #changeMarks: Map<string, string> | undefined;
  #hasFailedForGood = false;
  #hasStalled = false;
  #checksCancelAt = 0;
  #endCall: { resolve(value: undefined): void; reject(error: unknown): void } | undefined;

  constructor(
    readonly name: string,
    readonly assignment: Api.TaskAssignment,
    readonly task: TaskRef,
    readonly services: Services,
    reporter?: Reporter,
  ) {
    this.spec = assignment.spec;
    this.#attemptsLeft = assignment.attempts_left;
    this.reporter =
      reporter ??
      new Reporter(
        name,
        services.outbox,
        () => this.stop("canceled"),
        sourceHashFor(this.spec, task, (message) => this.#warnOnce(message)),
      );
  }

  get current(): Attempt {
    return this.#invocation?.current ?? this;
  }

  get asksForResources(): boolean {
    const { resources = {}, resource_variants = [] } = this.spec;
    return Boolean(this.assignment.grant) || Object.keys(resources).length + resource_variants.length > 0;
  }

  get canKeep(): boolean {
    const { services, assignment } = this;
    if (!services.keepsEntities || services.isDraining() || assignment.is_version_draining) return false;
    if (this.stopReason || this.#cancelNumber !== undefined) return false;
    if (this.reporter.hasMoves) return false; // only this reporter can correct the function's numbers
    return !this.#folder && !this.#hasSharedFiles && !this.asksForResources;
  }

  /** Until the run timeout; negative after it. */
  get timeLeftMs(): number {
    const { run_limit_ms } = this.assignment;
    return run_limit_ms ? run_limit_ms - (performance.now() - this.arrivedAt) : Number.POSITIVE_INFINITY;
  }

  /** Created on first use. So its existence tells whether the function can have noticed a stop. */
  get abortSignal(): AbortSignal {
    const { stepTry } = this;
    if (stepTry?.isRunning) return stepTry.abortSignal;
    this.#abort ??= new AbortController();
    if (this.#isInterrupted) this.interrupt();
    return this.#abort.signal;
  }

  get stepTry(): StepTry | undefined {
    return this.#activity?.scope.step;
  }

  get hasSeenStop(): boolean {
    return this.#isInterrupted && this.#abort !== undefined;
  }

  get inputs(): Record<string, unknown> {
    this.#inputs ??= inputsOf(this.assignment.inputs);
    return this.#inputs;
  }

  get files(): Files {
    this.#hasSharedFiles ||= !this.stepTry;
    const { task_id: taskId, attempt } = this.assignment;
    const report = (message: string) => {
      if (this.phase === "running") this.reporter.progress(0, message);
    };
    return new Files(this.services.connection, {
      taskId,
      attempt,
      uploaded: this.#uploaded,
      signal: () => this.abortSignal,
      report,
    });
  }

  get folder(): Folder {
    this.#folder ??= new Folder(this.spec, this.files);
    return this.#folder;
  }

  get policy(): Policy {
    this.#policy ??= policyFor(this.task, this.assignment, this.services.mode);
    return this.#policy;
  }

  /** Only a workflow has one. For a task, this ends the attempt and throws. */
  get replayer(): Replayer {
    if (!this.#replayer) {
      if (!this.isWorkflow) this.#refuse("the task makes a journal call, but only a workflow can use the journal");
      this.#replayer = new Replayer(this);
      if (this.stopReason) this.#replayer.stop();
      else if (this.#cancelNumber !== undefined) this.#replayer.noteCancel(this.#cancelNumber);
    }
    return this.#replayer;
  }

  get #machine(): Machine | undefined {
    return this.#replayer?.machine;
  }

  /** Whether something other than the handler has decided how the attempt ends. */
  get #isEndImposed(): boolean {
    return Boolean(this.#imposed ?? this.#machine?.ending);
  }

  get undos(): Undos {
    this.#undos ??= new Undos(this.replayer);
    return this.#undos;
  }

  get activity(): Activity {
    this.#activity ??= new Activity(this);
    return this.#activity;
  }

  get isReplaying(): boolean {
    return this.#machine?.isReplaying ?? false;
  }

  get isWorkflow(): boolean {
    return isWorkflow(this.task);
  }

  get context(): Context {
    this.#context ??= new Context(this);
    return this.#context;
  }

  get isLast(): boolean {
    const sent = this.spec.retry?.max_attempts || 1;
    const most = Math.min(sent, attemptsCeiling(this));
    if (this.#attemptsLeft && !this.#machine?.willResetFailures()) return this.#attemptsLeft <= 1 + sent - most;
    return this.isWorkflow ? most === 1 : this.assignment.attempt % most === 0; // a suspension also takes a number
  }

  taskKey(): string {
    return stepKeyPrefix(this.assignment);
  }

  /** Takes the JSON of a published value. */
  publish(name: string, text: string): void {
    if (this.isWorkflow) {
      this.replayer.races.noteAction();
      this.replayer.tell((machine) => machine.publish(name, text));
      return;
    }
    this.#publisher ??= new TaskPublisher(async (body) => {
      const { status, advice } = await new Promise<Answer>((resolve) => this.ask(body, resolve));
      if (advice?.action === "stop_attempt") this.stop("canceled");
      else if (status) {
        const failure = finalFailure(`the node refused the published values: ${status.message}`);
        this.#imposed ??= { failed: { ...failure, is_retryable: advice?.is_retryable ?? false } };
      }
    });
    this.#publisher.set(name, text);
  }

  /** The node has confirmed the start, from which the run timeout counts. */
  noteConfirmed(): void {
    this.arrivedAt = performance.now();
  }

  end(): void {
    this.phase = "ended";
  }

  begin(): void {
    this.phase = "running";
    this.beganAt = performance.now();
  }

  /** Asks the function to stop. The first reason counts. */
  stop(reason: StopReason): void {
    if (this.stopReason || this.phase === "ended") return;
    this.stopReason = reason;
    this.#replayer?.stop(new TaskStoppedError(STOP_MESSAGES[reason]));
    this.interrupt();
  }

  /** Call this regularly. It finds a workflow that is stuck outside its journal. */
  checkProgress(now: number): void {
    const replayer = this.#replayer;
    if (!replayer || this.#invokedAt === 0 || this.#hasStalled) return;
    const idleMs = now - Math.max(this.#invokedAt, replayer.idleSince);
    const stall = stallOf(this, idleMs, Boolean(replayer.machine.metCancel));
    if (!stall || replayer.endStranding()) return;
    this.#hasStalled = true;
    replayer.bug(stall);
    this.abandon();
  }

  /** Takes the node's notice of a cancel. A run may get time to undo its steps, so the node is asked. */
  noteCancel(): void {
    if (!this.isWorkflow && !hasHistory(this.assignment.journal)) this.stop("canceled");
    if (this.stopReason || this.phase === "ended" || performance.now() < this.#checksCancelAt) return;
    this.#checksCancelAt = performance.now() + CANCEL_CHECK_MS;
    this.ask({ record: { known_number: 2 ** 32 - 1 } }, (answer) => {
      if (answer.status && answer.advice?.action !== "replay") this.stop("canceled");
      if (!answer.journal?.is_cancel_pending) return;
      this.#cancelNumber = answer.journal.last_number;
      this.#replayer?.noteCancel(answer.journal.last_number);
    });
  }

  /** Runs the function, and returns the report of its end. Does not throw. `kept` is an attempt that has paused it. */
  async execute(kept?: Attempt): Promise<Body> {
    let report: Body;
    try {
      if (this.#needsPreparation()) await this.#prepare();
      if (this.spec.cache && this.spec.checked_inputs)
        this.#changeMarks = await readChangeMarks(this.spec.checked_inputs);
      this.isPrepared = true;
      this.#warnOfMissingOptions();
      // The wait for inputs or resources may have outlasted the lease.
      while (!this.stopReason && !this.services.claimStart(this)) await sleep(LEASE_CHECK_MS);
      if (kept) this.#tryToContinue(kept);
      const { around } = this.services;
      const value = await (around ? this.#callWithin(around) : this.#call(this.context));
      const { output } = this.task.config;
      const isEnded = this.#isEndImposed || this.isResultCanceled() || (value === undefined && this.hasSeenStop);
      report = isEnded ? this.#ended() : this.#completed(value);
      if (output && report.completed) {
        report = await validate(output, roundTrip(value, "result"), "result").then(
          () => report,
          (error) => this.#unfit(error),
        );
      }
    } catch (error) {
      const isEnded = this.#replayer?.functionEnd.passesCancel(error) || this.#isEndImposed;
      const cause = error instanceof UnfitPayload ? await this.#misfitError(error) : error;
      report = isEnded ? this.#ended() : this.#failed(cause);
    }
    this.#activity?.end(Boolean(report.suspended));
    const settled = this.settle(report);
    report = "then" in settled ? await settled : settled;
    if (this.#folder) await this.#folder.remove().catch((error) => this.services.connection.logger.warn(error.message));
    return report;
  }

  /** Adds the files and the journal's note to the last report. Without files, it saves the cost of a promise. */
  protected settle(report: Body): Body | Promise<Body> {
    const hasFiles = report.completed?.files || this.#folder || hasUploads() || this.spec.checked_inputs;
    return hasFiles ? this.#settleWithFiles(report) : this.#close(report);
  }

  async #settleWithFiles(outcome: Body): Promise<Body> {
    let report = outcome;
    if (report.completed?.files) report.completed.files = await withoutData(this.files, report.completed.files);
    if (this.#folder) report = await this.#withOutputs(report, this.#folder);
    else if (hasUploads()) report = await this.#withRenewedFiles(report);
    if (report.completed && this.spec.cache && this.spec.checked_inputs)
      Object.assign(report.completed, await checkInputs(this.spec.checked_inputs, this.#changeMarks));
    return this.#close(report);
  }

  /** Ends the use of the journal, and adds what is still unsent to the last report. */
  protected withJournalNote(report: Body): Body {
    return (this.#replayer ?? this.#publisher)?.close(report) ?? report;
  }

  #close(outcome: Body): Body {
    if (outcome.completed && this.#cacheWarning) outcome.completed.cache_warning = this.#cacheWarning;
    const report = this.withJournalNote(outcome);
    const isFinal = report.failed && !this.stopReason && (!report.failed.is_retryable || this.#attemptsLeft === 1);
    if (isFinal && !this.#machine?.isCanceledForGood) this.#logFinalFailure(report);
    return report;
  }

  /** Logs a failure, unless it was logged as the task's last one. */
  warnOfFailure(report: Body): void {
    if (this.#hasFailedForGood) return;
    this.services.failures.warn(this.context, report);
  }

  /** The node has failed the task. The hook runs only now, so that it cannot change the outcome. Does not throw. */
  noteFinalFailure(report: Body): void {
    if (!this.#hasFailedForGood) this.#logFinalFailure(report);
    void this.services.failures.callHook(this.context, this.#errorOf(report));
  }

  #logFinalFailure(report: Body): void {
    this.#hasFailedForGood = true;
    this.services.failures.final(this.context, report, this.#errorOf(report));
  }

  #errorOf(report: Body): unknown {
    return this.thrown ? this.thrown.error : new TaskError(messageOf(report));
  }

  /** The report of a function that has ended because it was asked to. */
  stoppedReport(): Body {
    return reportOfStop(this.stopReason);
  }

  /** Whether the function has gone on from a step's result that the journal does not have. */
  get hasFalseResult(): boolean {
    return this.#machine?.hasFalseResult ?? false;
  }

  /** The last report in place of one that depends on a held end, whose value the node does not have. */
  replayReport(): Body {
    return this.hasFalseResult ? this.#ended() : this.replayer.machine.replayEnding;
  }

  // The rest of Link

  ask(body: Body, onAnswer: (answer: Answer) => void, mark?: Api.HeldEnd): void {
    const take = (answer: Answer) => {
      this.#attemptsLeft = answer.journal?.attempts_left || this.#attemptsLeft;
      if (answer.warning) this.log(answer.warning);
      onAnswer(answer);
    };
    const report = mark ? this.reporter.hold(body, mark, take) : this.reporter.put("record", body, take);
    if (mark) this.services.watchHeldEnd?.(report);
  }

  log(message: string): void {
    this.reporter.log(`hive: ${message}`, "stderr");
  }

  warn(message: string): void {
    this.log(message);
  }

  #warnOnce(message: string): void {
    if (hasNode(this.services.mode)) warnOnce(this.services.connection.logger, message);
  }

  warnLate(message: string): void {
    if (hasNode(this.services.mode)) this.services.connection.logger.warn(`${message} ${describe(this.context)}`);
  }

  logBranchError(error: unknown): void {
    const text = "an error in an unawaited branch was not handled";
    const { message, error: details } = failureOf(error);
    if (this.phase === "running") this.warn(`${text}\n${details?.traceback ?? message}`);
    this.services.connection.logger.warn(`${text} ${describe(this.context)}: ${message}`);
  }

  isFailedCleanup(error: unknown): boolean {
    return this.#replayer?.functionEnd.isFailedCleanup(error) ?? false;
  }

  noteHiddenTimer(): void {
    if (this.#machine?.isInCall) this.replayer.outside.noteHiddenTimer();
  }

  noteStrayRestart(): void {
    if (this.#invokedAt > 0) this.#replayer?.restart.force("ctx.restart has ended a branch that nobody awaits");
  }

  noteFinding(finding: Finding): void {
    if (!finding.isBug) this.warn(finding.message);
  }

  get hasBegunUndo(): boolean {
    return this.#undos?.hasBegun ?? false;
  }

  renewFiles(value: unknown): Promise<void> | undefined {
    if (value === undefined || !hasUploads()) return undefined;
    const due = dueIn(stringify(value, "result"), this.services.connection);
    if (due.length === 0) return undefined;
    return Files.renew(this.files, due).catch((cause: Error) => {
      throw new TaskError(cause.message, { cause }); // a retry can store the files anew
    });
  }

  readJournal(query: Query, signal: AbortSignal): Promise<Api.JournalPage> {
    return readJournal(this.services.connection, this.assignment.task_id, query, signal);
  }

  interrupt(): void {
    this.#isInterrupted = true;
    if (this.#abort?.signal.aborted) return;
    this.#abort?.abort(new TaskStoppedError(STOP_MESSAGES[this.stopReason ?? "canceled"]));
  }

  renewAbortSignal(): void {
    this.#isInterrupted = false;
    this.#abort = undefined;
  }

  abandon(): void {
    this.#endCall?.resolve(undefined);
  }

  raise(error: unknown): void {
    this.#endCall?.reject(error);
  }

  #warnOfMissingOptions(): void {
    if (this.assignment.attempt !== 1 || Object.keys(this.task.options).length === 0) return;
    for (const text of missingOptions(this)) if (hasNode(this.services.mode)) this.log(text);
  }

  #needsPreparation(): boolean {
    return Boolean(isIncomplete(this.assignment) || this.spec.input_files?.length || this.spec.outputs?.length);
  }

  /** Fetches what was too large to come with the assignment, and puts the input files in place. */
  async #prepare(): Promise<void> {
    const { assignment, spec } = this;
    await completeAssignment(this.services.connection, assignment, this.services.journalCache);
    if (spec.input_files?.length || spec.outputs?.length) await this.folder.stageInputs();
    if (!this.#isInterrupted) this.renewAbortSignal(); // the downloads have used it, but the function has not
  }

  /** Takes over the function that an earlier attempt has paused, if a replay would arrive at the same place. */
  #tryToContinue(kept: Attempt): void {
    const { attempt, journal: page } = this.assignment;
    const { replayer } = kept;
    // The node sends this number only to the session that has suspended the task, and only if no entry has changed.
    if (page?.cached_number !== replayer.machine.knownNumber || attempt !== kept.assignment.attempt + 1) return;
    if (!this.canKeep || !kept.canKeep || !isDeepStrictEqual(this.policy, kept.policy)) return;
    const entries = page.entries.filter(({ number }) => !number || number > page.cached_number);
    if (!replayer.resume({ ...page, entries })) return;
    this.#invocation = kept.#invocation as Invocation;
    this.#invocation.current = this;
    this.#invocation.adoptCaller();
    this.#replayer = replayer;
    this.#context = kept.#context;
    this.#undos = kept.#undos;
    this.#abort = kept.#abort; // the function may have read its signal before `serve`
    this.#cacheWarning = kept.#cacheWarning;
    this.payload = kept.payload;
    this.awaiter = kept.awaiter;
    this.#activity = kept.activity;
    this.#activity.resume(this);
    this.#invokedAt = performance.now();
  }

  #callWithin(around: Around): Promise<unknown> {
    const { context } = this;
    const call = () => this.#call(context);
    const completesWith = (value: unknown) => !this.#isEndImposed && !(value === undefined && this.hasSeenStop);
    return callWithin(around, { context, call, completesWith });
  }

  /** Resolves with the function's result, or with undefined when its journal ends the attempt. */
  async #call(context: Context): Promise<unknown> {
    let value: unknown;
    let thrown: { error: unknown } | undefined;
    this.#replayer?.reopen();
    try {
      value = await new Promise((resolve, reject) => {
        this.#endCall = { resolve, reject };
        if (!this.#invocation || !this.#machine?.isResumed) {
          this.#invocation = { result: this.#invoke(context), adoptCaller: shareCaller(), current: this };
        }
        this.#invocation.result.then(resolve, reject);
      });
    } catch (error) {
      thrown = { error };
    }
    this.#invokedAt = 0;
    if (this.#replayer && !this.#machine?.isPaused) thrown = await this.#replayer.finish(thrown);
    if (thrown) throw thrown.error;
    return value;
  }

  /** Whether a cancel takes the place of the value that the function has returned. */
  protected isResultCanceled(): boolean {
    return this.#machine?.isCanceledForGood ?? false;
  }

  /** May throw at once. It is not `async`, because each promise costs time while an async hook is on. */
  #invoke(context: Context): Promise<unknown> {
    // A task's code would repeat the run's effects, or end it without its cleanup.
    if (hasHistory(this.assignment.journal) && !this.isWorkflow)
      this.#refuse("the run has a journal, but its function is a task");
    const schema = this.task.config.input;
    let stored: unknown;
    const callWith = (input: unknown) => this.#callHandler(context, stored, input);
    try {
      stored = inputOf(this);
      if (schema) return this.#parseInput(schema, stored).then(callWith, refusePayload);
    } catch (error) {
      refusePayload(error);
    }
    return callWith(stored);
  }

  #callHandler(context: Context, stored: unknown, input: unknown): Promise<unknown> {
    const { task } = this;
    if (this.spec.cache) this.#cacheWarning = pathWarning([stored, this.assignment.item], this.spec);
    if (this.stopReason) this.abortSignal.throwIfAborted();
    const handler = task.handler as Handler<unknown, unknown>;
    if (this.isWorkflow) {
      this.activity.follow();
      // An entity restarts with the input as it was, even if the function changes it.
      this.payload = { stored: copyOf(stored), parsed: input, schema: task.config.input };
      followJoins(this.replayer); // the replayer also silences the log from the first line on
    }
    this.#invokedAt = performance.now();
    // The function's scope must also cover the wait for a journal call that it returns. Without the `await`, the stack
    // would not show at once who awaits the handler, so a block right after its first `await` would only be presumed.
    const call = () =>
      this.isWorkflow ? this.activity.root.run(async () => await handler(input, context)) : handler(input, context);
    return this.services.blockers ? this.services.blockers.runHandler(this, call) : (async () => call())();
  }

  #parseInput(schema: Schema, stored: unknown): Promise<unknown> {
    if (!this.isWorkflow) return validate(schema, stored, "payload");
    return this.replayer.seen.parse(schema, stored, { id: "input", field: "payload" });
  }

  /**
   * The error to report for a payload that does not fit. A persistent child waits for fixed code, or its parent would
   * undo its work. Only the node knows whether this is one; in doubt, a retry does no harm.
   */
  async #misfitError(error: UnfitPayload): Promise<Error> {
    if (!hasNode(this.services.mode) || this.isWorkflow) return error;
    const path = `/tasks/${this.assignment.task_id}`;
    const task = await this.services.connection.json<Api.Task>("GET", path).catch(() => undefined);
    if (task && !task.status.parent?.is_persistent) return error;
    return new TaskError(`the deployed code does not take this call: ${error.message}`);
  }

  /** Ends a task that should be a workflow. If a workflow may have begun it, it parks until one is deployed again. */
  #refuse(problem: string): never {
    const { journal } = this.assignment;
    const error = new HiveError("failed_precondition", problem, { nextStep: WORKFLOW_ADVICE });
    const failure = { ...finalFailure(error.message), error: failureOf(error).error };
    // A restart leaves no trace but the journal's generation.
    this.#imposed ??= hasHistory(journal) || journal?.generation ? { parked: failure } : { failed: failure };
    this.noteFinding(misuse(error.message));
    throw error;
  }

  #ended(): Body {
    return this.#imposed ?? this.#replayer?.functionEnd.imposedReport ?? this.stoppedReport();
  }

  #completed(value: unknown): Body {
    try {
      const isStep = Boolean(this.assignment.step_name);
      const { value: result, contentType, files } = encodeResult(isStep ? withFileNames(value) : value);
      return { completed: { result, content_type: contentType, files: files?.map((file) => ({ file })) } };
    } catch (error) {
      return this.#unfit(error);
    }
  }

  #unfit(error: unknown): Body {
    this.thrown = { error };
    const message = error instanceof Error ? error.message : "the result cannot be stored";
    this.noteFinding(misuse(message));
    return this.isWorkflow ? { parked: finalFailure(message) } : { failed: finalFailure(message) };
  }

  #failed(error: unknown): Body {
    if (this.hasSeenStop || this.stopReason === "timed_out") return this.stoppedReport();
    this.thrown = { error };
    const failed: Failure = failureOf(error, this.task.config.retryIf);
    if (attemptsCeiling(this) < (this.spec.retry?.max_attempts ?? 0) && this.isLast) failed.is_retryable = false;
    const nodeGoesOn = !this.isWorkflow && (this.assignment.attempts_left ?? 0) > 1; // as for a persistent child
    if (nodeGoesOn && (this.assignment.failures ?? 0) + 1 >= attemptsCeiling(this)) failed.is_retryable = false;
    const isExpected = error instanceof TaskError && error.cause === undefined;
    if (!isExpected && failed.error) this.reporter.log(failed.error.traceback, "stderr");
    return failureReport(this, this.#machine, error, failed);
  }

  async #withRenewedFiles(report: Body): Promise<Body> {
    try {
      await this.renewFiles(report.completed?.files ?? report.restarted);
      return report;
    } catch (error) {
      return this.#failed(error);
    }
  }

  async #withOutputs(report: Body, folder: Folder): Promise<Body> {
    try {
      const end = report.completed ?? report.failed;
      const outputs = end ? await folder.storeOutputs(end === report.completed) : [];
      if (end && outputs.length > 0) end.files = [...outputs, ...(end.files ?? [])];
      return await this.#withRenewedFiles(report);
    } catch (error) {
      return await this.#withOutputs(this.#failed(error), folder);
    }
  }
}
