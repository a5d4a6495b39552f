// The bodies of steps: their tries, timeouts and interruptions.
import type { AsyncResource } from "node:async_hooks";
import { startTimer } from "../base/duration.js";
import { TaskStoppedError } from "../base/errors.js";
import { encodeResult } from "../base/values.js";
import type * as Api from "../generated/api.js";
import type { Answer } from "../reports/advice.js";
import { failureOf, TaskError } from "../reports/failures.js";
import type { Key } from "./entries.js";
import type { Link } from "./link.js";
import type { Call, StepEnd } from "./machine/calls.js";
import type { Machine } from "./machine/core.js";
import type { RunStep, StopStep } from "./machine/protocol.js";
import { type Thrown, withdrawal } from "./outcomes.js";
import { captureContext, holdScopes, releaseScopes, Scope, type StepTry, unscoped } from "./places.js";
import { BIND_ADVICE, TryOutput, StreamBudget } from "./streaming.js";
import { type ErrorClass, errorFields } from "./typed_errors.js";

const ABANDON_MS = 5000;

/** How a body has ended. Undefined if it was abandoned. */
type Outcome = { value: unknown } | Thrown | undefined;

/** What steps need of their journal. The class Journal describes these members. */
interface StepJournal {
  readonly link: Link;
  readonly machine: Machine;
  tell(input: (machine: Machine) => void): void;
}

export interface Body {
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
class Step implements StepTry {
  isRunning = true;
  /** Why the body was asked to stop. The first reason counts. */
  reason: Error | undefined;
  /** Whether the task's cancel or the attempt's end has reached it. */
  isStopped = false;
  /** The error of a try whose values have not all reached the stream. Such a try must not complete. */
  streamError: Error | undefined;
  output: TryOutput | undefined;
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
    readonly steps: Steps,
  ) {
    this.name = String(key);
  }

  /** Created on first use. So its existence tells whether the body can have noticed an interruption. */
  get abortSignal(): AbortSignal {
    if (!this.#abort) this.steps.listening.add(this);
    this.#abort ??= new AbortController();
    if (this.reason) this.#abort.abort(this.reason);
    return this.#abort.signal;
  }

  get hasNoticed(): boolean {
    return this.reason !== undefined && (this.#abort !== undefined || (this.isStopped && this.steps.link.hasSeenStop));
  }

  /** A late value is dropped and not thrown at, because an error in a stream's callback would end the process. */
  emit(value: unknown): void {
    const { link, streamBudget } = this.steps;
    if (this.#isOver) {
      const problem = `the step ${this.name} emits after its try has ended; those values are dropped`;
      if (!this.#hasWarned) link.warn(`${problem}. If they belong to another step: ${BIND_ADVICE}`);
      this.#hasWarned = true;
    } else if (this.reason instanceof StepTimeout) {
      this.streamError ??= this.reason;
    } else {
      this.output ??= new TryOutput(link, this.key, this.number, (answer) => this.#onRefusal(answer));
      this.output.add(streamBudget.admit(value));
    }
  }

  #onRefusal({ status, advice }: Answer): void {
    if (advice?.action === "stop_attempt") this.steps.link.reporter.onLost();
    const isRetryable = advice?.is_retryable ?? false;
    this.streamError = new TaskError(`the node refused the emitted values: ${status?.message}`, { isRetryable });
    this.interruptFirmly(this.streamError);
  }

  interrupt(reason: Error): void {
    this.reason ??= reason;
    if (this.#abort) unscoped(() => this.abortSignal);
  }

  /** Also gives up on a body that goes on. */
  interruptFirmly(reason: Error): void {
    if (this.#isOver) return;
    this.#abandonTimer ??= unscoped(() => setTimeout(() => this.#onAbandon(), ABANDON_MS));
    this.interrupt(reason);
  }

  /** A body that is abandoned keeps its scope, and so its key. */
  run(body: () => unknown): Promise<Outcome> {
    holdScopes();
    return new Promise((resolve) => {
      const end = (outcome: Outcome) => {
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
      const { activity } = this.steps.link;
      new Scope(activity, undefined, { step: this })
        .run(async () => body())
        .then(
          (value) => end({ value }),
          (error) => end({ error }),
        );
    });
  }
}

/** Runs the tries that the machine asks for, and tells it how each has ended. */
export class Steps {
  readonly link: Link;
  readonly streamBudget: StreamBudget;
  /** The tries that have read their signal. What they have left behind may still listen to it. */
  readonly listening = new Set<Step>();
  readonly #bodies = new Map<Call, { body: Body; context: AsyncResource }>();
  readonly #running = new Map<Call, Step>();
  /** How many of those a cancel or the attempt's end has stopped. */
  #stopped = 0;
  #stopReason: Error | undefined;

  constructor(private readonly journal: StepJournal) {
    this.link = journal.link;
    this.streamBudget = new StreamBudget(Number(journal.link.assignment.journal?.stream_bytes ?? 0));
  }

  /** Keeps the body of a step that may have to run, with the async context of its caller. */
  add(call: Call, body: Body): void {
    if (!this.journal.machine.ledger.hasClosed(call.key)) this.#bodies.set(call, { body, context: captureContext() });
  }

  /** Frees the body of a step that has closed, with all that it refers to. */
  release(call: Call): void {
    if (this.journal.machine.ledger.hasClosed(call.key)) this.#bodies.delete(call);
  }

  async run({ call, tryNumber }: RunStep): Promise<void> {
    const { body, context } = this.#bodies.get(call) as { body: Body; context: AsyncResource };
    if (this.#isUnwanted(call)) return this.#report(call, { outcome: "canceled" }); // an earlier body has met a bug
    const { run, timeoutMs } = body;
    const one = new Step(call.key, tryNumber, this.#stepKeyOf(call.key), call.isShielded, this);
    const onTimeout = () => one.interruptFirmly(new StepTimeout(`the try has exceeded its timeout of ${timeoutMs} ms`));
    const clearTimer = timeoutMs > 0 ? startTimer(timeoutMs, onTimeout) : undefined;
    this.#running.set(call, one);
    const checkKey = this.link.activity.keyReads.follow(one);
    const outcome = await context.runInAsyncScope(() => one.run(run));
    clearTimer?.();
    const hasNoticed = one.hasNoticed; // a cancel during the wait below comes too late
    if (one.output) await one.output.drain();
    const failed = (error: unknown) => this.#failed(call, body, one, error);
    let end: StepEnd;
    if (!outcome) {
      const why = `it has ignored ctx.abortSignal for ${ABANDON_MS / 1000} s`;
      const effect = "it may still be running, and its result will be dropped";
      this.link.warn(`the step ${call.key} is abandoned, because ${why}; ${effect}`);
      end = failed(one.reason);
    } else if ("error" in outcome || one.streamError || (outcome.value === undefined && hasNoticed)) {
      end = failed("error" in outcome ? outcome.error : one.reason);
    } else {
      checkKey();
      end = completed(outcome.value);
      const renewal = this.link.renewFiles(end.value);
      if (renewal) end = await renewal.then(() => end, failed);
    }
    this.#running.delete(call);
    if (one.isStopped && --this.#stopped === 0 && !this.journal.machine.ending) this.link.renewAbortSignal();
    this.#report(call, end);
  }

  stop({ call, isWithdrawal }: StopStep): void {
    const one = this.#running.get(call);
    if (!one) return; // it has never begun
    if (isWithdrawal) {
      one.interruptFirmly(withdrawal(`the step ${call.key}`));
      return;
    }
    this.#stopReason ??= new TaskStoppedError("the task was canceled, or has timed out");
    this.#stopped++;
    one.isStopped = true;
    one.interrupt(this.#stopReason);
    this.link.interrupt();
  }

  /** The attempt is over. That also reaches whatever earlier steps have left running. */
  noteStop(reason: Error): void {
    this.#stopReason = reason;
    for (const one of this.listening) one.interrupt(reason);
  }

  /** The cleanup is over, so a plain task's cancel now reaches whatever its earlier steps have left running. */
  close(): void {
    if (!this.#stopReason || this.link.policy.ownsWork) return;
    for (const one of this.listening) if (!one.isShielded) one.interrupt(this.#stopReason);
  }

  #stepKeyOf({ name, ordinal }: Key): string {
    const { step_key_prefix, task_id, journal } = this.link.assignment;
    const prefix = step_key_prefix || `${task_id}/${journal?.generation ?? 0}`;
    return `${prefix}/${name}#${ordinal}`;
  }

  #isUnwanted(call: Call): boolean {
    return call.isWithdrawn || this.journal.machine.ending !== undefined;
  }

  #failed(call: Call, { retry, raises }: Body, one: Step, thrown: unknown): StepEnd {
    const { link } = this;
    if (one.isStopped || this.#isUnwanted(call)) return { outcome: "canceled" };
    const reason = one.streamError ?? one.reason;
    const { hold_limits_ms: _, ...failure } = reason ? failureOf(reason) : failureOf(thrown, link.task.config.retryIf);
    const details = reason ? failure.message : failure.error?.traceback;
    link.log(`a try of the step ${call.key} failed\n${details ?? ""}`);
    const fields = raises && !reason ? errorFields(thrown, raises, (message) => link.warn(message)) : undefined;
    return { outcome: "failed", ...failure, retry, error_fields: fields };
  }

  #report(call: Call, end: StepEnd): void {
    this.journal.tell((machine) => machine.stepEnded(call, end, performance.now()));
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
