// The bodies of steps: their tries, timeouts and interruptions.
import { startTimer } from "../base/duration.js";
import { TaskStoppedError } from "../base/errors.js";
import { encodeResult } from "../base/values.js";
import type * as Api from "../generated/api.js";
import type { Answer } from "../reports/advice.js";
import { failureOf, finalFailure, TaskError } from "../reports/failures.js";
import { BIND_ADVICE, Emitter, StreamBudget } from "./emitter.js";
import { type Key, withdrawal } from "./entries.js";
import { JOURNAL_LEVEL, type Link } from "./link.js";
import { type ErrorClass, errorFields } from "./raises.js";
import { captureContext, holdScopes, releaseScopes, Scope, type StepTry, unscoped } from "./scope.js";
import type { Single } from "./waits.js";
import { type Origin, type RecordBody, Work, type WorkJournal } from "./work.js";

const ABANDON_MS = 5000;

type StepEnd = NonNullable<RecordBody["step"]>;

export interface StepBody {
  run: () => unknown;
  retry: Api.RetryPolicy | undefined;
  /** Of each try. 0: none. */
  timeoutMs: number;
  /** The classes whose errors are recorded with their fields, by name. */
  raises: ReadonlyMap<string, ErrorClass> | undefined;
}

/** The reason of `ctx.abortSignal` in a step that has exceeded its timeout. */
class StepTimeout extends Error {
  override name = "StepTimeout";
}

/** One run of a step's body. */
class Try implements StepTry {
  isRunning = true;
  /** Why the body was asked to stop. The first reason counts. */
  reason: Error | undefined;
  /** Whether the task's cancel or the attempt's end has reached it. */
  isStopped = false;
  /** The error of a try whose values have not all reached the stream. Such a try must not complete. */
  streamError: Error | undefined;
  emitter: Emitter | undefined;
  readonly name: string;
  #isOver = false;
  #hasWarned = false;
  #abort: AbortController | undefined;
  #onAbandon = () => {};
  #abandonTimer: NodeJS.Timeout | undefined;

  constructor(
    readonly key: Key,
    readonly number: number,
    readonly stepKey: string,
    readonly isShielded: boolean,
    readonly tries: Tries,
  ) {
    this.name = String(key);
  }

  /** Created on first use. So its existence tells whether the body can have noticed an interruption. */
  get abortSignal(): AbortSignal {
    if (!this.#abort) this.tries.listening.add(this);
    this.#abort ??= new AbortController();
    if (this.reason) this.#abort.abort(this.reason);
    return this.#abort.signal;
  }

  get hasNoticed(): boolean {
    return this.reason !== undefined && (this.#abort !== undefined || (this.isStopped && this.tries.link.hasSeenStop));
  }

  /** A late value is dropped and not thrown at, because an error in a stream's callback would end the process. */
  emit(value: unknown): void {
    const { link, streamBudget } = this.tries;
    if (this.#isOver) {
      const problem = `the step ${this.name} emits after its try has ended; those values are dropped`;
      if (!this.#hasWarned) link.warn(`${problem}. If they belong to another step: ${BIND_ADVICE}`);
      this.#hasWarned = true;
    } else if (this.reason instanceof StepTimeout) {
      this.streamError ??= this.reason;
    } else {
      this.emitter ??= new Emitter(link, this.key, this.number, (answer) => this.#onRefusal(answer));
      this.emitter.add(streamBudget.admit(value));
    }
  }

  #onRefusal({ status, advice }: Answer): void {
    if (advice?.action === "stop_attempt") this.tries.link.reporter.onLost();
    const isRetryable = advice?.is_retryable ?? false;
    this.streamError = new TaskError(`the node refused the emitted values: ${status?.message}`, { isRetryable });
    if (!this.#isOver) this.interruptFirmly(this.streamError);
  }

  interrupt(reason: Error): void {
    this.reason ??= reason;
    if (this.#abort) unscoped(() => this.abortSignal);
  }

  /** Also gives up on a body that goes on. */
  interruptFirmly(reason: Error): void {
    this.#abandonTimer ??= unscoped(() => setTimeout(() => this.#onAbandon(), ABANDON_MS));
    this.interrupt(reason);
  }

  /** Resolves with undefined if the body is abandoned. It then keeps its scope, and so its key. */
  run(body: () => unknown): Promise<{ value: unknown } | { error: unknown } | undefined> {
    holdScopes();
    return new Promise((resolve) => {
      const end = (outcome: { value: unknown } | { error: unknown }) => {
        this.isRunning = false;
        this.#isOver = true;
        clearTimeout(this.#abandonTimer);
        releaseScopes();
        resolve(outcome);
      };
      this.#onAbandon = () => {
        this.#isOver = true;
        resolve(undefined);
      };
      const { activity } = this.tries.link;
      new Scope(activity, undefined, { step: this })
        .run(async () => body())
        .then(
          (value) => end({ value }),
          (error) => end({ error }),
        );
    });
  }
}

/** The tries of one attempt's steps. */
export class Tries {
  readonly #running = new Set<Try>();
  /** The ones that have read their signal. What they have left behind may still listen to it. */
  readonly listening = new Set<Try>();
  readonly streamBudget: StreamBudget;
  hasBegunAny = false;
  #stopped = 0;
  #cancelReason: Error | undefined;

  constructor(readonly link: Link) {
    this.streamBudget = new StreamBudget(Number(link.assignment.journal?.stream_bytes ?? 0));
  }

  get size(): number {
    return this.#running.size;
  }

  add(one: Try): void {
    this.hasBegunAny = true;
    this.#running.add(one);
  }

  /** Returns whether it was the last of those that a cancel has stopped. */
  delete(one: Try): boolean {
    this.#running.delete(one);
    return one.isStopped && --this.#stopped === 0;
  }

  /** Interrupts the unshielded steps. */
  cancel(): void {
    const reached = [...this.#running].filter((one) => !one.isShielded && !one.isStopped);
    if (reached.length === 0) return;
    this.#cancelReason = new TaskStoppedError("the task was canceled, or has timed out");
    this.#stop(reached, this.#cancelReason);
  }

  /** The cleanup is over, so a plain task's cancel now reaches whatever its earlier steps have left running. */
  close(): void {
    if (!this.#cancelReason || this.link.assignment.is_structured) return;
    for (const one of this.listening) if (!one.isShielded) one.interrupt(this.#cancelReason);
  }

  /** Interrupts all steps. */
  stop(reason: Error): void {
    this.#stop([...this.#running], reason);
    for (const one of this.listening) one.interrupt(reason);
  }

  #stop(tries: Try[], reason: Error): void {
    for (const one of tries) {
      if (!one.isStopped) this.#stopped++;
      one.isStopped = true;
      one.interrupt(reason);
    }
    if (tries.length > 0) this.link.interrupt();
  }
}

/** Runs the tries of a step, and records how each has ended. */
export class Step extends Work {
  readonly #body: StepBody;
  readonly #tries: Tries;
  readonly #context = captureContext();
  #try: Try | undefined;
  #beganAt = 0;

  constructor(journal: WorkJournal & { readonly tries: Tries }, wait: Single, origin: Origin, body: StepBody) {
    super(journal, wait, origin);
    this.#tries = journal.tries;
    this.#body = body;
  }

  override get isObsolete(): boolean {
    return this.journal.ledger.hasEnded(this.key) || this.wait.isWithdrawn;
  }

  override get dueAt(): number {
    return this.#isCanceled ? 0 : (this.journal.ledger.due.get(this.key.id) ?? 0);
  }

  get #isCanceled(): boolean {
    const { ledger, link } = this.journal;
    return !this.wait.isShielded && ledger.cancels(link.assignment.is_structured ? 0 : this.origin.seenNumber);
  }

  /**
   * Whether the node must know of the step before its body runs: to keep a cancel away from a shield, so that changed
   * code finds the step of a lost worker, or so that a request counts as taken before it has an effect. The step is
   * queued again after the answer.
   */
  get #mustOpen(): boolean {
    const { ledger, link, hasTakenRequest } = this.journal;
    const { is_structured, journal_level } = link.assignment;
    const isStrict = link.task.config.onChange === "strict" && journal_level >= JOURNAL_LEVEL;
    return (this.wait.isShielded || is_structured || isStrict || hasTakenRequest) && !ledger.has(this.key);
  }

  override start(): void {
    const { journal } = this;
    this.#beganAt = performance.now();
    if (journal.ending || this.wait.isWithdrawn) journal.release(this);
    else if (this.#isCanceled) journal.recorder.send(this, this.#record({ outcome: "canceled" }));
    else if (this.#mustOpen) journal.recorder.send(this, { open: {} }, true);
    else void this.#runTry();
  }

  override withdraw(): void {
    this.#try?.interruptFirmly(withdrawal(`the step ${this.key}`));
  }

  override afterRefusal(message: string): RecordBody | undefined {
    return this.#record({ outcome: "failed", ...finalFailure(message) });
  }

  async #runTry(): Promise<void> {
    const { journal, key } = this;
    const { assignment } = journal.link;
    const { run, timeoutMs } = this.#body;
    const prefix = assignment.step_key_prefix || `${assignment.task_id}/${assignment.journal?.generation ?? 0}`;
    const one = new Try(key, this.#tryNumber, `${prefix}/${key.name}#${key.count}`, this.wait.isShielded, this.#tries);
    const onTimeout = () => one.interruptFirmly(new StepTimeout(`the try has exceeded its timeout of ${timeoutMs} ms`));
    const clearTimer = timeoutMs > 0 ? startTimer(timeoutMs, onTimeout) : undefined;
    this.#try = one;
    this.#tries.add(one);
    const outcome = await this.#context.runInAsyncScope(() => one.run(run));
    clearTimer?.();
    this.#try = undefined;
    const hasNoticed = one.hasNoticed; // a cancel during the wait below comes too late
    if (one.emitter) await one.emitter.drain();
    let end: StepEnd | undefined;
    if (!outcome) {
      const text = `the step ${key} is abandoned, because it has ignored ctx.abortSignal for ${ABANDON_MS / 1000} s`;
      journal.link.warn(`${text}; it may still be running, and its result will be dropped`);
      end = this.#failed(one, one.reason);
    } else if ("error" in outcome || one.streamError || (outcome.value === undefined && hasNoticed)) {
      end = this.#failed(one, "error" in outcome ? outcome.error : one.reason);
    } else {
      end = completed(outcome.value);
      const renewal = journal.link.renewFiles(end.value);
      if (renewal) end = await renewal.then(() => end).catch((error) => this.#failed(one, error));
    }
    if (this.#tries.delete(one) && !journal.ending) journal.link.renewAbortSignal();
    if (!end || (journal.ending && end.outcome !== "completed")) journal.release(this);
    else journal.recorder.send(this, this.#record(end));
  }

  /** Undefined if there is nothing to record. */
  #failed(one: Try, thrown: unknown): StepEnd | undefined {
    const { link, ending } = this.journal;
    if (ending || this.wait.isWithdrawn) return undefined;
    if (one.isStopped) return { outcome: "canceled" };
    const reason = one.streamError ?? one.reason;
    const { hold_limits_ms: _, ...failure } = reason ? failureOf(reason) : failureOf(thrown, link.task.config.retryIf);
    const details = reason ? failure.message : failure.error?.traceback;
    link.reporter.log(`hive: a try of the step ${this.key} failed\n${details ?? ""}`, "stderr");
    const { retry, raises } = this.#body;
    const fields = raises && !reason ? errorFields(thrown, raises, (message) => link.warn(message)) : undefined;
    return { outcome: "failed", ...failure, retry, error_fields: fields };
  }

  get #tryNumber(): number {
    return (this.journal.ledger.open.get(this.key.id)?.tries ?? 0) + 1;
  }

  #record(end: StepEnd): RecordBody {
    return { step: { ...end, try_number: this.#tryNumber, ran_ms: Math.round(performance.now() - this.#beganAt) } };
  }
}

function completed(result: unknown): StepEnd {
  try {
    const { value, contentType } = encodeResult(result);
    return { outcome: "completed", value, content_type: contentType };
  } catch (error) {
    return { outcome: "failed", ...failureOf(error), is_retryable: false };
  }
}
