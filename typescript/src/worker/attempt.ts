import { setTimeout as sleep } from "node:timers/promises";
import { failedNumber } from "../durable/entries.js";
import { hasHistory, Journal } from "../durable/journal.js";
import type { Link } from "../durable/link.js";
import { hasCode, TaskStoppedError } from "../base/errors.js";
import { dueIn, hasUploads, isUpload } from "../files/renewal.js";
import { Files } from "../files/transfer.js";
import type * as Api from "../generated/api.js";
import type { Connection, Query } from "../http/connection.js";
import { stringify } from "../base/json.js";
import { checkStdout, inputsOf, withValues } from "../base/markers.js";
import type { Handler } from "../authoring/task.js";
import type { TaskRef } from "../base/target.js";
import { decode, encodeResult, type FileRef, roundTrip, validate } from "../base/values.js";
import { Context } from "../authoring/context.js";
import { type Failure, failureOf, finalFailure, TaskError } from "../reports/failures.js";
import { describe, type FailureLog } from "./failure_log.js";
import { Folder } from "./folder.js";
import type { Answer } from "../reports/advice.js";
import type { Outbox } from "../reports/outbox.js";
import { type Body, Reporter } from "../reports/reporter.js";

const CANCEL_CHECK_MS = 250;
const LEASE_CHECK_MS = 20;

/**
 * Wraps each attempt, for tracing or metrics, and returns what `next` returns. `next` also resolves when a durable
 * function suspends. The hook must make no journal calls. If it swallows an error, the task completes, with a warning.
 */
export type Around = (ctx: Context, next: () => Promise<unknown>) => Promise<unknown>;

/** What a worker does for all its attempts. */
export interface Services {
  readonly connection: Connection;
  readonly outbox: Outbox;
  readonly around: Around | undefined;
  readonly failures: FailureLog;
  readonly replaysAlways: boolean;
  isDraining(): boolean;
  isFull(): boolean;
  /** False after a silence in which the node may have taken the tasks back. */
  holdsLeases(): boolean;
}

const STOP_MESSAGES = {
  canceled: "the task was canceled, or has timed out",
  timed_out: "the task exceeded its run timeout",
  shut_down: "the worker is stopping",
};

/** One attempt of a task at a worker. */
export class Attempt implements Link {
  readonly reporter: Reporter;
  readonly spec: Api.TaskSpec;
  arrivedAt = performance.now();
  beganAt = 0;
  phase: "waiting" | "running" | "ended" = "waiting";
  /** Whether it had ended when a new session did not keep it. */
  isLost = false;
  stopReason: keyof typeof STOP_MESSAGES | undefined;
  readonly #uploaded: FileRef[] = [];
  #abort: AbortController | undefined;
  #isInterrupted = false;
  #journal: Journal | undefined;
  #folder: Folder | undefined;
  #inputs: Record<string, unknown> | undefined;
  #context: Context | undefined;
  /** How many attempts may still fail, with this one. Older nodes do not say. */
  #attemptsLeft: number | undefined;
  /** What has failed the attempt, if something was thrown. */
  #thrown: { error: unknown } | undefined;
  #hasFailedForGood = false;
  #checksCancelAt = 0;
  #abandon: ((value: undefined) => void) | undefined;

  constructor(
    readonly name: string,
    readonly assignment: Api.TaskAssignment,
    readonly task: TaskRef,
    readonly services: Services,
  ) {
    this.spec = assignment.spec;
    this.#attemptsLeft = assignment.attempts_left;
    this.reporter = new Reporter(name, services.outbox, () => this.stop("canceled"));
  }

  /** Until the run timeout; negative after it. */
  get timeLeftMs(): number {
    return (this.assignment.run_limit_ms || Number.POSITIVE_INFINITY) - (performance.now() - this.arrivedAt);
  }

  /** Created on first use. So its existence tells whether the function can have noticed a stop. */
  get abortSignal(): AbortSignal {
    this.#abort ??= new AbortController();
    if (this.#isInterrupted) this.#abort.abort(new TaskStoppedError(STOP_MESSAGES[this.stopReason ?? "canceled"]));
    return this.#abort.signal;
  }

  get hasSeenStop(): boolean {
    return this.#isInterrupted && this.#abort !== undefined;
  }

  get inputs(): Record<string, unknown> {
    this.#inputs ??= inputsOf(this.assignment.inputs);
    return this.#inputs;
  }

  get files(): Files {
    const { task_id: taskId, attempt } = this.assignment;
    const report = (message: string) => {
      if (this.phase === "running") this.reporter.progress(0, message);
    };
    return new Files(this.services.connection, { taskId, attempt, uploaded: this.#uploaded, signal: () => this.abortSignal, report });
  }

  get folder(): Folder {
    this.#folder ??= new Folder(this.spec, this.files);
    return this.#folder;
  }

  get journal(): Journal {
    if (!this.#journal) {
      this.#journal = new Journal(this, this.assignment.journal);
      if (this.stopReason) this.#journal.stop();
    }
    return this.#journal;
  }

  get isReplaying(): boolean {
    return this.#journal?.isReplaying ?? false;
  }

  get isDurable(): boolean {
    return this.#journal !== undefined || hasHistory(this.assignment.journal);
  }

  get context(): Context {
    this.#context ??= new Context(this);
    return this.#context;
  }

  /** Whether the task has no retry left. */
  get isLast(): boolean {
    if (this.#attemptsLeft && !this.#journal?.willResetFailures) return this.#attemptsLeft === 1;
    const most = this.spec.retry?.max_attempts || 1;
    return this.isDurable ? most === 1 : this.assignment.attempt % most === 0; // a suspension also takes a number
  }

  begin(): void {
    this.phase = "running";
    this.beganAt = performance.now();
  }

  /** Asks the function to stop. The first reason counts. */
  stop(reason: keyof typeof STOP_MESSAGES): void {
    if (this.stopReason || this.phase === "ended") return;
    this.stopReason = reason;
    this.#journal?.stop();
    this.interrupt();
  }

  /** Takes the node's notice of a cancel. A durable function may get time to undo its steps, so the node is asked. */
  noteCancel(): void {
    if (!this.isDurable) this.stop("canceled");
    if (this.stopReason || this.phase === "ended" || performance.now() < this.#checksCancelAt) return;
    this.#checksCancelAt = performance.now() + CANCEL_CHECK_MS;
    this.ask({ record: { known_number: 2 ** 32 - 1 } }, (answer) => {
      if (answer.status) this.stop("canceled");
      else if (answer.journal?.is_cancel_pending) this.#journal?.noteCancel(answer.journal.last_number);
    });
  }

  /** Runs the function, and returns the report of its end. Does not throw. */
  async execute(): Promise<Body> {
    let report: Body;
    try {
      if (this.#needsPreparation()) await this.#prepare();
      // The wait for inputs or resources may have outlasted the lease.
      while (!this.stopReason && !this.services.holdsLeases()) await sleep(LEASE_CHECK_MS);
      const { around } = this.services;
      const value = await (around ? this.#callWithin(around) : this.#call(this.context));
      const { output } = this.task.config;
      const isEnded = this.#journal?.ending || (value === undefined && this.hasSeenStop);
      report = isEnded ? this.#ended() : this.#completed(value);
      if (output && report.completed) {
        report = await validate(output, roundTrip(value, "result"), "result").then(
          () => report,
          (error) => this.#unfit(error),
        );
      }
    } catch (error) {
      report = this.#isCancel(error) || this.#journal?.ending ? this.#ended() : this.#failed(error);
    }
    if (report.completed?.files) report.completed.files = await this.#withoutData(report.completed.files);
    if (this.#folder) report = await this.#withOutputs(report, this.#folder);
    else if (hasUploads()) report = await this.#withRenewedFiles(report);
    if (this.#journal) report = this.#journal.close(report);
    const isFinal = report.failed && !this.stopReason && (!report.failed.is_retryable || this.#attemptsLeft === 1);
    if (isFinal) this.#logFinalFailure(report);
    if (this.#folder) await this.#folder.remove().catch((error) => this.services.connection.logger.warn(error.message));
    return report;
  }

  /** Logs a `failed` report, unless it was logged as the task's last failure. */
  warnOfFailure({ failed }: Body): void {
    if (!this.#hasFailedForGood) this.services.failures.warn(this.context, failed?.message ?? "");
  }

  /** The node has failed the task. The hook runs only now, so that it cannot change the outcome. Does not throw. */
  noteFinalFailure(report: Body): void {
    if (!this.#hasFailedForGood) this.#logFinalFailure(report);
    void this.services.failures.callHook(this.context, this.#errorOf(report));
  }

  #logFinalFailure(report: Body): void {
    this.#hasFailedForGood = true;
    this.services.failures.final(this.context, messageOf(report), this.#errorOf(report));
  }

  #errorOf(report: Body): unknown {
    return this.#thrown ? this.#thrown.error : new TaskError(messageOf(report));
  }

  /** The report of a function that has ended because it was asked to. */
  stoppedReport(): Body {
    if (this.stopReason === "shut_down") return { returned: { why: "the worker stopped", is_workers_cause: true } };
    if (this.stopReason !== "timed_out") return { canceled: {} };
    return { failed: { message: STOP_MESSAGES.timed_out, is_retryable: true, is_time_over: true } };
  }

  // The rest of Link

  ask(body: Body, onAnswer: (answer: Answer) => void): void {
    this.reporter.put("record", body, (answer) => {
      this.#attemptsLeft = answer.journal?.attempts_left || this.#attemptsLeft;
      onAnswer(answer);
    });
  }

  renewFiles(value: unknown): Promise<void> | undefined {
    const due = value !== undefined && hasUploads() ? dueIn(stringify(value, "result")) : [];
    if (due.length === 0) return undefined;
    return Files.renew(this.files, due).catch((cause: Error) => {
      throw new TaskError(cause.message, { cause }); // a retry can store the files anew
    });
  }

  async readJournal(query: Query, signal?: AbortSignal): Promise<Api.JournalPage> {
    const path = `/tasks/${this.assignment.task_id}/journal`;
    return (await this.services.connection.json<Api.GetJournalResponse>("GET", path, { query, signal }))
      .journal as Api.JournalPage;
  }

  interrupt(): void {
    this.#isInterrupted = true;
    if (this.#abort) void this.abortSignal;
  }

  renewAbortSignal(): void {
    this.#isInterrupted = false;
    this.#abort = undefined;
  }

  abandon(): void {
    this.#abandon?.(undefined);
  }

  #needsPreparation(): boolean {
    const { journal } = this.assignment;
    return Boolean(
      this.#lacksInputs() || journal?.next_page_token || this.spec.input_files?.length || this.spec.outputs?.length,
    );
  }

  #lacksInputs(): boolean {
    return this.assignment.inputs_omitted > 0 || this.assignment.inputs.some((input) => input.is_truncated);
  }

  /** Fetches what was too large to come with the assignment, and puts the input files in place. */
  async #prepare(): Promise<void> {
    const { assignment, spec } = this;
    if (this.#lacksInputs()) assignment.inputs = await this.#readInputs();
    while (assignment.journal?.next_page_token) {
      const page = await this.readJournal({ page_token: assignment.journal.next_page_token });
      const entries = assignment.journal.entries.concat(page.entries);
      assignment.journal = { ...assignment.journal, ...page, next_page_token: page.next_page_token, entries };
    }
    if (spec.input_files?.length || spec.outputs?.length) await this.folder.stageInputs();
    if (!this.#isInterrupted) this.renewAbortSignal(); // the downloads have used it, but the function has not
  }

  async #readInputs(): Promise<Api.StepInput[]> {
    const inputs: Api.StepInput[] = [];
    const path = `/tasks/${this.assignment.task_id}/inputs`;
    let query = { attempt: this.assignment.attempt, first: 0, first_item: 0 };
    do {
      const page = await this.services.connection.json<Api.GetStepInputsResponse>("GET", path, { query });
      const unfinished = query.first_item > 0 && inputs.at(-1)?.result; // an array that did not fit one response
      if (unfinished) unfinished.payload = `${unfinished.payload}${page.inputs.shift()?.result?.payload ?? ""}`;
      for (const input of page.inputs) inputs.push(input);
      query = { ...query, first: page.next, first_item: page.next_item };
    } while (query.first || query.first_item);
    return inputs;
  }

  async #callWithin(around: Around): Promise<unknown> {
    let thrown: { error: unknown } | undefined;
    const value = await around(this.context, () => {
      thrown = undefined;
      return this.#call(this.context).catch((error) => {
        thrown = { error };
        throw error;
      });
    });
    if (thrown && !this.#journal?.ending && !(value === undefined && this.hasSeenStop)) {
      const text = `the around hook swallowed an error, so the task completes ${describe(this.context)}`;
      const { message } = failureOf(thrown.error);
      this.services.connection.logger.warn(`${text}: ${message}; throw it again to fail the task`);
    }
    return value;
  }

  /** Resolves with the function's result, or with undefined when its journal ends the attempt. */
  async #call(context: Context): Promise<unknown> {
    let isCanceled = false;
    try {
      return await new Promise((resolve, reject) => {
        this.#abandon = resolve;
        this.#invoke(context).then(resolve, reject);
      });
    } catch (error) {
      isCanceled = this.#isCancel(error);
      throw error;
    } finally {
      if (this.#journal) await this.#journal.finish(isCanceled);
    }
  }

  /** Whether a durable function has let its cancel pass. */
  #isCancel(error: unknown): boolean {
    return error instanceof TaskStoppedError && (this.#journal?.ledger.canceledNumber ?? 0) > 0;
  }

  async #invoke(context: Context): Promise<unknown> {
    const { assignment, spec, task } = this;
    let input = decode(spec.payload, spec.content_type);
    try {
      const isItem = assignment.item_count > 0;
      if ((isItem || assignment.inputs.length > 0) && !assignment.is_payload_resolved) {
        checkStdout(input, assignment.inputs, this.inputs);
        input = withValues(input, this.inputs, isItem ? [assignment.item] : []);
      }
      if (task.config.input) input = await validate(task.config.input, input, "payload");
    } catch (error) {
      throw hasCode(error, "invalid_argument") ? new TaskError(error.message, { isRetryable: false }) : error;
    }
    if (this.stopReason) this.abortSignal.throwIfAborted();
    if (this.isDurable) void this.journal; // it silences the log from the first line on
    return (task.handler as Handler<unknown, unknown>)(input, context);
  }

  #ended(): Body {
    const ending = this.#journal?.ending;
    return ending && ending !== "stopped" ? ending : this.stoppedReport();
  }

  #completed(value: unknown): Body {
    try {
      const { value: result, contentType, files } = encodeResult(value);
      return { completed: { result, content_type: contentType, files: files?.map((file) => ({ file })) } };
    } catch (error) {
      return this.#unfit(error);
    }
  }

  #unfit(error: unknown): Body {
    this.#thrown = { error };
    return { failed: finalFailure(error instanceof Error ? error.message : "the result cannot be stored") };
  }

  #failed(error: unknown): Body {
    if (this.hasSeenStop || this.stopReason === "timed_out") return this.stoppedReport();
    this.#thrown = { error };
    const failed: Failure = failureOf(error, this.task.config.retryIf);
    const isExpected = error instanceof TaskError && error.cause === undefined;
    if (!isExpected && failed.error) this.reporter.log(failed.error.traceback, "stderr");
    if (!this.#journal) return { failed };
    if (failedNumber(error, false)) failed.is_retryable = false; // a replay would meet the same entry
    return { failed, journal: { failed_number: failedNumber(error, true) || undefined } };
  }

  /** Leaves out what only looks like a file, because the node refuses a listed file that it lacks. */
  async #withoutData(named: Api.NamedFile[]): Promise<Api.NamedFile[]> {
    const data = new Set<Api.NamedFile>();
    for (const one of named) {
      const { tree = "", bytes = 0 } = one.file ?? {};
      try {
        if (!isUpload(tree)) await this.files.list({ $file: tree, bytes });
      } catch (error) {
        if (hasCode(error, "not_found")) data.add(one);
        else if (!hasCode(error, "permission_denied")) break;
      }
    }
    return named.filter((one) => !data.has(one));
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

/** Why a task has failed after this last report. */
function messageOf({ failed, returned }: Body): string {
  return failed?.message ?? (returned ? "the node failed the task after this attempt" : "the task timed out");
}
