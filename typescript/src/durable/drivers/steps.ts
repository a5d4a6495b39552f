// The bodies of steps: their tries, timeouts and interruptions.
import type { AsyncResource } from "node:async_hooks";
import { startTimer } from "../../base/duration.js";
import { HiveError, TaskStoppedError } from "../../base/errors.js";
import { encodeResult } from "../../base/values.js";
import type * as Api from "../../generated/api.js";
import type { Answer } from "../../reports/advice.js";
import { failureOf, TaskError } from "../../reports/failures.js";
import type { Key } from "../entries.js";
import type { Link } from "../links/link.js";
import type { Call, StepEnd } from "../machine/calls.js";
import type { Machine } from "../machine/core.js";
import type { FindingKind } from "../machine/findings.js";
import type { RunStep, StopStep } from "../machine/protocol.js";
import { stepKeyPrefix } from "../old_runs.js";
import { type ErrorClass, errorFields, isListed } from "../results/typed_errors.js";
import { type Thrown, withdrawal } from "../results/values.js";
import { captureContext, Scope, type StepTry, unscoped } from "./places.js";
import { BIND_ADVICE, TryOutput, StreamBudget } from "./streaming.js";

const ABANDON_MS = 5000;
/** How long after its timeout a try can still succeed. */
const LATE_MS = 60_000;
const KEY_ADVICE = "a queued callback can get a wrong key, so read the key once, at the start of the step's function";

/** How a body has ended. Undefined if it was abandoned. */
type Outcome = { value: unknown } | Thrown | undefined;

/** What steps need of their replayer. The class Replayer describes these members. */
interface StepReplayer {
  readonly link: Link;
  readonly machine: Machine;
  tell(input: (machine: Machine) => void): void;
  find(kind: FindingKind, message: string): void;
  findOnce(kind: FindingKind, message: string): void;
}

export interface StepBody {
  run: () => unknown;
  retry: Api.RetryPolicy | undefined;
  /** It is retried without limit, unless `retry` has one. */
  isPersistent: boolean;
  /** Whether it parks its run and goes on, once it has used up the tries in `retry`. */
  keepsTrying(): boolean;
  /** It is in the block of an undo, which must not overtake it. */
  isUndoable: boolean;
  /** The timeout of each try, or 0 for none. */
  timeoutMs: number;
  /** The classes whose errors are recorded with their fields, by name. */
  raises: ReadonlyMap<string, ErrorClass> | undefined;
}

/** The reason of `ctx.abortSignal` in a step that has exceeded its timeout. */
class StepTimeout extends Error {
  override name = "StepTimeout";
}

function timeoutMessage(timeoutMs: number): string {
  return `the try has exceeded its timeout of ${timeoutMs} ms`;
}

/** One run of a step's body. */
class Step implements StepTry {
  isRunning = true;
  /** Whether the body has come to its first `await`. From then on, other code can run in its context. */
  hasYielded = false;
  keyReads = 0;
  /** Why the body was asked to stop. The first reason counts. */
  reason: Error | undefined;
  /** Whether the task's cancel or the attempt's end has reached it. */
  isStopped = false;
  /** The error of a try whose values have not all reached the stream. Such a try must not complete. */
  streamError: Error | undefined;
  output: TryOutput | undefined;
  readonly name: string;
  hangsAt: number;
  /** How long the body may ignore its signal. */
  patienceMs = ABANDON_MS;
  #isOver = false;
  #isStray = false;
  #hasWarned = false;
  #abort: AbortController | undefined;
  #onAbandon = () => {};
  #abandonTimer: NodeJS.Timeout | undefined;

  constructor(
    readonly call: Call,
    readonly number: number,
    readonly stepKey: string,
    readonly steps: Steps,
    readonly body: StepBody,
  ) {
    this.name = String(call.key);
    this.hangsAt = performance.now() + (body.timeoutMs || Number.POSITIVE_INFINITY) + ABANDON_MS;
  }

  get holdsUpUndo(): boolean {
    return this.#isStray && this.steps.machine.awaitsStray;
  }

  timeoutRecord(): Api.JournalRecord | undefined {
    const { timeoutMs } = this.body;
    if (!timeoutMs || this.#isOver) return undefined;
    const message = `StepTimeout: ${timeoutMessage(timeoutMs)}`;
    const failure = { message, is_retryable: true, error: { type: "StepTimeout", traceback: "" } };
    const end = { outcome: "failed", ...failure, ...this.retryFields({ hasTimedOut: true }) } as const;
    return this.steps.machine.previewStepEnd(this.call, end, this.hangsAt);
  }

  /** The fields that tell the node whether to try again. `isExpected`: the error is listed in `raises`. */
  retryFields({ isExpected = false, hasTimedOut = false }): Partial<StepEnd> {
    const { retry, isPersistent, keepsTrying } = this.body;
    const goesOn = this.number >= (retry?.max_attempts ?? 0) && !isExpected && keepsTrying();
    const has_timed_out = hasTimedOut || undefined;
    if (goesOn) return { retry: { ...retry, max_attempts: undefined }, is_persistent: true, has_timed_out };
    return { retry, is_persistent: isPersistent || undefined, has_timed_out };
  }

  /** The try's abort signal. It is created on first use, which shows whether the body can have noticed a stop. */
  get abortSignal(): AbortSignal {
    if (!this.#abort) this.steps.listening.add(this);
    this.#abort ??= new AbortController();
    if (this.reason) this.#abort.abort(this.reason);
    return this.#abort.signal;
  }

  get hasNoticed(): boolean {
    return this.reason !== undefined && (this.#abort !== undefined || (this.isStopped && this.steps.link.hasSeenStop));
  }

  /**
   * Appends a value to the task's stream. A late value is dropped without an error, because an error in a stream's
   * callback would end the process.
   */
  emit(value: unknown): void {
    const { link, streamBudget } = this.steps;
    if (this.#isOver) {
      const problem = `the step ${this.name} emits after its try has ended; those values are dropped`;
      if (!this.#hasWarned) link.warn(`${problem}. If they belong to another step: ${BIND_ADVICE}`);
      this.#hasWarned = true;
    } else if (this.reason instanceof StepTimeout) {
      this.streamError ??= this.reason;
    } else {
      this.output ??= new TryOutput(link, this.call.key, this.number, (answer) => this.#onRefusal(answer));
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

  /** Interrupts the body, and abandons it if it still runs after `patienceMs`, unless an undo may follow. */
  interruptFirmly(reason: Error): void {
    if (this.#isOver) return;
    this.hangsAt = Math.min(this.hangsAt, performance.now() + ABANDON_MS);
    const mayBeLate = reason instanceof StepTimeout && !this.reason;
    if (mayBeLate || !this.#abandonTimer || this.patienceMs === LATE_MS) {
      clearTimeout(this.#abandonTimer);
      this.patienceMs = mayBeLate ? LATE_MS : ABANDON_MS;
      const onIgnored = () => (mayBeLate ? this.#waitForLateResult() : this.#onAbandon());
      this.#abandonTimer = unscoped(() => setTimeout(onIgnored, ABANDON_MS));
    }
    this.interrupt(reason);
  }

  #waitForLateResult(): void {
    const { link } = this.steps;
    link.services.tries?.noteLate(link, this);
    this.#abandonTimer = setTimeout(() => this.#onAbandon(), LATE_MS - ABANDON_MS);
  }

  /** Makes the body count as hung if it ignores its task's cancel, for which the node may wait a whole undo period. */
  watchCancel(reason: Error): void {
    if (this.steps.link.services.tries?.abandonsCanceled) this.interruptFirmly(reason);
  }

  /** Runs the body in its own scope, and resolves with its outcome. An abandoned body keeps that scope and its key. */
  run(): Promise<Outcome> {
    const { run, isUndoable } = this.body;
    const { link } = this.steps;
    const { tries } = link.services;
    return new Promise((resolve) => {
      const end = (outcome: Outcome) => {
        if (this.#isStray) this.steps.noteStray(this.call, false);
        this.isRunning = false;
        this.#isOver = true;
        clearTimeout(this.#abandonTimer);
        tries?.noteEnded(this);
        resolve(outcome);
      };
      this.#onAbandon = () => {
        this.#isStray = isUndoable && this.reason instanceof StepTimeout;
        if (this.#isStray) this.steps.noteStray(this.call, true);
        const isRetried = this.#isStray && this.number !== this.retryFields({}).retry?.max_attempts;
        tries?.noteHung(link, this, isUndoable && !isRetried);
        const problem = `the step ${this.name} has ignored ctx.abortSignal for ${this.patienceMs / 1000} s`;
        if (isUndoable && !this.#isStray) return this.steps.link.log(`${problem}; its retry and the undo wait for it`);
        this.#isOver = true;
        resolve(undefined);
      };
      new Scope(link.activity, undefined, { step: this })
        .run(async () => (tries ? tries.run(link, this, run) : run()))
        .then(
          (value) => end({ value }),
          (error) => end({ error }),
        );
      this.hasYielded = true;
    });
  }
}

/** Runs the tries that the machine asks for, and tells it how each has ended. */
export class Steps {
  readonly streamBudget: StreamBudget;
  /** The tries that have read their signal. What they have left behind may still listen to it. */
  readonly listening = new Set<Step>();
  readonly #bodies = new Map<Call, { body: StepBody; context: AsyncResource }>();
  readonly #running = new Map<Call, Step>();
  /** How many running tries a cancel or the attempt's end has stopped. */
  #stopped = 0;
  #stopReason: Error | undefined;

  constructor(private readonly replayer: StepReplayer) {
    this.streamBudget = new StreamBudget(Number(replayer.link.assignment.journal?.stream_bytes ?? 0));
  }

  get link(): Link {
    return this.replayer.link;
  }

  get machine(): Machine {
    return this.replayer.machine;
  }

  noteStray(call: Call, isRunning: boolean): void {
    this.replayer.tell((machine) => machine.noteStray(call, { isRunning }));
  }

  /** Keeps the body of a step that may have to run, with the async context of its caller. */
  add(call: Call, body: StepBody): void {
    if (!this.replayer.machine.hasClosed(call.key)) this.#bodies.set(call, { body, context: captureContext() });
  }

  /** Frees the body of a step that has closed, with all that it refers to. */
  release(call: Call): void {
    if (this.replayer.machine.hasClosed(call.key)) this.#bodies.delete(call);
  }

  async run({ call, tryNumber }: RunStep): Promise<void> {
    const { body, context } = this.#bodies.get(call) as { body: StepBody; context: AsyncResource };
    if (this.#isUnwanted(call)) return this.#report(call, { outcome: "canceled" }); // an earlier body has met a bug
    const { timeoutMs } = body;
    const one = new Step(call, tryNumber, this.#stepKeyOf(call.key), this, body);
    const onTimeout = () => one.interruptFirmly(new StepTimeout(timeoutMessage(timeoutMs)));
    const clearTimer = timeoutMs > 0 ? startTimer(timeoutMs, onTimeout) : undefined;
    this.#running.set(call, one);
    const outcome = await context.runInAsyncScope(() => one.run());
    clearTimer?.();
    const { hasNoticed, reason } = one; // a cancel during the wait below comes too late
    if (one.output) await one.output.drain();
    const failed = (error: unknown) => this.#failed(call, body, one, error);
    let end: StepEnd;
    if (!outcome) {
      const why = `it has ignored ctx.abortSignal for ${one.patienceMs / 1000} s`;
      const effect = "it may still be running, and its result will be dropped";
      this.replayer.find("abandoned", `the step ${call.key} is abandoned, because ${why}; ${effect}`);
      end = failed(one.reason);
    } else if ("error" in outcome || one.streamError || hasNoticed) {
      // The work of a body that has noticed its stop may be incomplete.
      end = failed("error" in outcome ? outcome.error : one.reason);
    } else {
      if (reason instanceof StepTimeout) {
        const problem = `the step ${one.name} has exceeded its timeout, but has finished, so its result is kept`;
        this.replayer.find("overrun", `${problem}; to stop it in time, pass ctx.abortSignal to its work`);
      }
      end = completed(outcome.value);
      const renewal = this.link.renewFiles(end.value);
      if (renewal) end = await renewal.then(() => end, failed);
    }
    this.#running.delete(call);
    if (one.isStopped && --this.#stopped === 0 && !this.replayer.machine.ending) this.link.renewAbortSignal();
    this.#report(call, end);
  }

  /**
   * Reports a read of `ctx.stepKey` that may give another step's key: the try `reader` has ended, belongs to another
   * attempt, or has read its key before while other steps are running. A queue may call one step's callback in the
   * context of another, and nothing shows whose it is. But running steps can share a key only if it is read twice.
   */
  checkKeyRead(reader: StepTry): void {
    const own = reader instanceof Step && reader.steps === this ? reader : undefined;
    const describe = (fact: string) =>
      `ctx.stepKey is read in the context of the step ${reader.name}, which ${fact}; ${KEY_ADVICE}`;
    if (!own?.isRunning) {
      const message = describe(own ? "has ended" : "belongs to another attempt");
      this.replayer.findOnce("foreign_key", message);
      throw new HiveError("failed_precondition", message);
    } else if (++own.keyReads > 1 && own.hasYielded && this.#running.size > 1) {
      this.replayer.findOnce("shared_key", describe("has read it before, while other steps are running"));
    }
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
    if (this.machine.ending !== "stopped") one.watchCancel(this.#stopReason); // or else the whole attempt is watched
    else if (one.reason instanceof StepTimeout) one.interruptFirmly(this.#stopReason); // no late result can count
    one.interrupt(this.#stopReason);
    this.link.interrupt();
  }

  /** Aborts the signals of all tries when the attempt is over. That also reaches what earlier steps left running. */
  noteStop(reason: Error): void {
    this.#stopReason = reason;
    for (const one of this.listening) one.interrupt(reason);
  }

  #stepKeyOf({ name, ordinal }: Key): string {
    const { assignment } = this.link;
    return `${stepKeyPrefix(assignment, assignment.journal?.generation)}/${name}#${ordinal}`;
  }

  #isUnwanted(call: Call): boolean {
    return call.isWithdrawn || this.replayer.machine.ending !== undefined;
  }

  #failed(call: Call, { raises, isPersistent }: StepBody, one: Step, thrown: unknown): StepEnd {
    const { link } = this;
    if (one.isStopped || this.#isUnwanted(call)) return { outcome: "canceled" };
    const reason = one.streamError ?? one.reason;
    const retryIf = isPersistent ? () => true : link.task.config.retryIf; // only a TaskError ends a persistent step
    const { hold_limits_ms: _, ...failure } = reason ? failureOf(reason) : failureOf(thrown, retryIf);
    const details = reason ? failure.message : failure.error?.traceback;
    link.log(`a try of the step ${call.key} failed\n${details ?? ""}`);
    // An entity must tell a step's own refusal from used-up tries, also in a replay.
    const isChosen = !reason && !failure.is_retryable && (thrown instanceof TaskError || retryIf);
    const mark = isChosen ? { is_final: true } : undefined;
    const fields = (raises && !reason && errorFields(thrown, raises, (message) => link.warn(message), mark)) || mark;
    const isExpected = Boolean(raises && !reason && isListed(thrown, raises));
    const retrying = one.retryFields({ isExpected, hasTimedOut: reason instanceof StepTimeout });
    return { outcome: "failed", ...failure, error_fields: fields, ...retrying };
  }

  #report(call: Call, end: StepEnd): void {
    const mayHold = this.replayer.link.services.canHoldEnd;
    this.replayer.tell((machine) => machine.stepEnded(call, end, performance.now(), { mayHold }));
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
