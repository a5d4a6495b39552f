// The bodies of steps: their tries, timeouts and interruptions.
import { startTimer } from "../base/duration.js";
import { TaskStoppedError } from "../base/errors.js";
import { encodeResult } from "../base/values.js";
import type * as Api from "../generated/api.js";
import { failureOf, finalFailure } from "../reports/failures.js";
import { withdrawal } from "./entries.js";
import { JOURNAL_LEVEL, type Link } from "./link.js";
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
  #abort: AbortController | undefined;
  #onAbandon = () => {};
  #abandonTimer: NodeJS.Timeout | undefined;

  constructor(
    readonly name: string,
    readonly stepKey: string,
    readonly tries: Tries,
  ) {}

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
        clearTimeout(this.#abandonTimer);
        releaseScopes();
        resolve(outcome);
      };
      this.#onAbandon = () => resolve(undefined);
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
  /** The running ones, and whether each is shielded. */
  readonly #running = new Map<Try, boolean>();
  /** The ones that have read their signal. What they have left behind may still listen to it. */
  readonly listening = new Set<Try>();
  hasBegunAny = false;
  #stopped = 0;

  constructor(readonly link: Link) {}

  get size(): number {
    return this.#running.size;
  }

  add(one: Try, isShielded: boolean): void {
    this.hasBegunAny = true;
    this.#running.set(one, isShielded);
  }

  /** Returns whether it was the last of those that a cancel has stopped. */
  delete(one: Try): boolean {
    this.#running.delete(one);
    return one.isStopped && --this.#stopped === 0;
  }

  /** Interrupts the unshielded steps. */
  cancel(): void {
    const reached = [...this.#running].flatMap(([one, isShielded]) => (isShielded || one.isStopped ? [] : [one]));
    if (reached.length > 0) this.#stop(reached, new TaskStoppedError("the task was canceled, or has timed out"));
  }

  /** Interrupts all steps. */
  stop(reason: Error): void {
    this.#stop([...this.#running.keys()], reason);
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
   * Whether the node must know of the step before its body runs: to keep a cancel away from a shield, or so that changed
   * code finds the step of a lost worker. The step is queued again after the answer.
   */
  get #mustOpen(): boolean {
    const { ledger, link } = this.journal;
    const { is_structured, journal_level } = link.assignment;
    const isStrict = link.task.config.onChange === "strict" && journal_level >= JOURNAL_LEVEL;
    return (this.wait.isShielded || is_structured || isStrict) && !ledger.has(this.key);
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
    const one = new Try(String(key), `${prefix}/${key.name}#${key.count}`, this.#tries);
    const onTimeout = () => one.interruptFirmly(new StepTimeout(`the try has exceeded its timeout of ${timeoutMs} ms`));
    const clearTimer = timeoutMs > 0 ? startTimer(timeoutMs, onTimeout) : undefined;
    this.#try = one;
    this.#tries.add(one, this.wait.isShielded);
    const outcome = await this.#context.runInAsyncScope(() => one.run(run));
    clearTimer?.();
    this.#try = undefined;
    let end: StepEnd | undefined;
    if (!outcome) {
      const text = `the step ${key} is abandoned, because it has ignored ctx.abortSignal for ${ABANDON_MS / 1000} s`;
      journal.link.warn(`${text}; it may still be running, and its result will be dropped`);
      end = this.#failed(one, one.reason);
    } else if ("error" in outcome || (outcome.value === undefined && one.hasNoticed)) {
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
    const error = one.reason ?? thrown;
    const { hold_limits_ms: _, ...failure } = failureOf(error, one.reason ? undefined : link.task.config.retryIf);
    const details = one.reason ? failure.message : failure.error?.traceback;
    link.reporter.log(`hive: a try of the step ${this.key} failed\n${details ?? ""}`, "stderr");
    return { outcome: "failed", ...failure, retry: this.#body.retry };
  }

  #record(end: StepEnd): RecordBody {
    const tries = this.journal.ledger.open.get(this.key.id)?.tries ?? 0;
    return { step: { ...end, try_number: tries + 1, ran_ms: Math.round(performance.now() - this.#beganAt) } };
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
