import { format } from "node:util";
import { checkMethods, promises, takes } from "../base/arguments.js";
import { invalid } from "../base/errors.js";
import { READ_INPUTS, UNREAD_INPUTS } from "../base/source_hashes.js";
import type { TaskRef } from "../base/target.js";
import { beginRestart, type CallSource, ContextCalls } from "../durable/api/context_calls.js";
import type { RunInput } from "../durable/api/inputs.js";
import { Runtime } from "../durable/extension.js";
import { BATCH_OPTIONS, type BatchOptions, collectBatch } from "../durable/extensions/batches.js";
import { type Handlers, SERVE_OPTIONS, serveEntity, type ServeOptions } from "../durable/extensions/entities.js";
import type { Files } from "../files/transfer.js";
import type * as Api from "../generated/api.js";
import { TaskError } from "../reports/failures.js";
import type { Reporter } from "../reports/reporter.js";

/** What a context needs of the worker's attempt. */
interface Attempt extends CallSource {
  readonly current: Attempt;
  readonly task: TaskRef;
  readonly assignment: Api.TaskAssignment;
  readonly spec: Api.TaskSpec;
  readonly phase: "waiting" | "running" | "ended";
  readonly isLast: boolean;
  readonly isReplaying: boolean;
  readonly timeLeftMs: number;
  readonly abortSignal: AbortSignal;
  readonly inputs: Record<string, unknown>;
  readonly folder: { readonly path: string };
  readonly files: Files;
  readonly reporter: Reporter;
  readonly payload: RunInput;
  readonly context: Context;
}

/** The part of one of the worker's pools that an attempt may use. Nothing enforces it. */
export interface Share {
  /** How much of the pool the attempt has, such as 0.5 CPUs. Memory counts bytes. */
  amount: number;
  /** The attempt's items of an indexed pool, such as core numbers or GPU ids. Empty for other pools. */
  items: string[];
}

/**
 * What a handler knows about its task, and the calls that record steps in its journal. A task gets it as a
 * {@link TaskContext}, and a workflow as a {@link WorkflowContext}.
 */
export class Context extends ContextCalls {
  readonly #firstAttempt: Attempt;

  constructor(attempt: Attempt) {
    super(attempt);
    this.#firstAttempt = attempt;
  }

  get #attempt(): Attempt {
    return this.#firstAttempt.current;
  }

  get #runtime(): Runtime {
    return new Runtime(this.#attempt.replayer);
  }

  #refuseWithheld(name: string, variable: string): void {
    if (!this.#attempt.assignment.withheld_variables?.includes(variable)) return;
    const problem = `ctx.${name} is not in the cache key of this step`;
    throw new TaskError(`${problem}; add "${variable}" to cache.vary`, { isRetryable: false });
  }

  /** The id that the task's handle has. It is the same in every attempt, so it can serve as an idempotency key. */
  get taskId(): string {
    return this.#attempt.assignment.task_id;
  }

  /** The whole type, with the app's prefix, such as `shop.ship`. */
  get taskType(): string {
    return this.#attempt.task.type;
  }

  /** The text that lists and the dashboard show for the task; empty if it has none. */
  get title(): string {
    return this.#attempt.spec.title ?? "";
  }

  /** In a plan, the name of the step; empty for other tasks. */
  get stepName(): string {
    this.#refuseWithheld("stepName", "HIVE_STEP");
    return this.#attempt.assignment.step_name ?? "";
  }

  /** The attempt's number, from 1. It also rises after a suspension, and after a worker has given the task back. */
  get attempt(): number {
    return this.#attempt.assignment.attempt;
  }

  /** Whether a failure of this attempt is final, because the task has no retry left. */
  get isLastAttempt(): boolean {
    return this.#attempt.isLast;
  }

  /** True once the function has received 1,000 results or 8 MiB. It should then `restart`, to keep replays short. */
  get shouldRestart(): boolean {
    return this.#runtime.machine.shouldRestart();
  }

  /** The labels that the task was submitted with, including those from `app.onSubmit` hooks. Empty without any. */
  get labels(): Record<string, string> {
    return this.#attempt.spec.labels ?? {};
  }

  /**
   * Aborts after a cancel, a timeout, or the end of the worker's drain. A handler that has read this property, and then
   * throws or returns undefined, counts as stopped. After a drain, its task is queued again without using up a retry.
   *
   * A workflow should read it inside each step. There it is the step's own signal, which also aborts after the
   * step's timeout or `cancel()`, and which a shield keeps from the task's cancel.
   */
  get abortSignal(): AbortSignal {
    return this.#attempt.abortSignal;
  }

  /** The milliseconds until the attempt's timeout; Infinity if it has none. */
  get timeLeft(): number {
    return Math.max(this.#attempt.timeLeftMs, 0);
  }

  /** In a plan, the results of the needed steps by name. */
  get inputs(): Record<string, unknown> {
    const { spec, reporter, inputs } = this.#attempt;
    if (spec.cache?.source_hash?.startsWith(UNREAD_INPUTS)) reporter.replaceSourceHash(READ_INPUTS);
    return inputs;
  }

  /** In an array, the item's value. */
  get item(): unknown {
    return this.#attempt.assignment.item;
  }

  /** The item's number, from 0. */
  get itemIndex(): number {
    this.#refuseWithheld("itemIndex", "HIVE_ITEM_INDEX");
    return this.#attempt.assignment.item_index;
  }

  /** How many items the array has; 0 for other tasks. */
  get itemCount(): number {
    this.#refuseWithheld("itemCount", "HIVE_ITEM_COUNT");
    return this.#attempt.assignment.item_count;
  }

  /** The attempt's W3C trace context, if the task is traced. */
  get traceParent(): string | undefined {
    return this.#attempt.assignment.trace_parent;
  }

  /** The resources that the attempt was given, by pool. */
  get resources(): Record<string, Share> {
    const shares = this.#attempt.assignment.grant?.shares ?? [];
    return Object.fromEntries(
      shares.map(({ name, amount, items }) => [name, { amount: Number(amount), items: items ?? [] }]),
    );
  }

  /** A temporary folder with the task's `files`. Its `outputs` are taken from there. */
  get folder(): string {
    return this.#attempt.folder.path;
  }

  /**
   * The file store, with the rights of this attempt. While the store is full or unreachable, a task that needs it
   * waits, and says so in its progress.
   */
  get files(): Files {
    return this.#attempt.files;
  }

  /**
   * Waits for a signal of this name, collects more until a limit is reached, and returns their values.
   *
   * A batch goes on if it loses `Promise.race`, and the run is parked if it later misses those signals.
   * `Promise.all` can look like such a race, so use `ctx.all` for a batch.
   */
  batch<Value = unknown>(name: string, options: BatchOptions<Value>): Promise<Value[]> {
    return collectBatch(this, this.#runtime, name, options);
  }

  /**
   * Runs an entity: handles one request or signal at a time, in order of arrival. A handler changes its `state`
   * parameter in place, and returns the reply. The state must be plain JSON, and is published as `"state"`.
   *
   * A TaskError, a failed step or a failed child rejects that request, and restores the state. Now and then, the
   * function is restarted with `{ ...input, state }`, so pass `{ ...initial, ...input.state }`. That object is kept
   * current, so it must not be shared with other runs.
   *
   * The steps of a signal's handler keep trying in an outage, and only a TaskError drops the signal. A cancel takes
   * effect between messages. A rejection does not take back the handler's steps and messages; `undo` does.
   *
   * The state goes through JSON after every message, so `undefined` properties disappear, and shared objects become
   * copies. A nested object from before this call is not updated, and a handler that reads a changed part of it
   * parks the run. If handlers read it as a constant, pass a `structuredClone`.
   *
   * An `input` schema gets the state at each restart, so it must not drop a part of it, or fill in a field that a
   * handler has deleted. Its transforms must give the same value each time, and its checks must not read the clock.
   * A changed transform applies from the next restart.
   *
   * A suspension runs no `finally` block around this call, so take locks and pooled connections inside steps.
   */
  serve<State extends object, Values>(
    state: State,
    handlers: Handlers<NoInfer<State>, Values, this>,
    options: ServeOptions = {},
  ): Promise<State> {
    const { payload, context } = this.#attempt;
    const restart = (input: object) => beginRestart(this.#attempt, input, { isOfEntity: true });
    const attempt = { payload, context, restart, runtime: this.#runtime };
    this.#attempt.undos.checkServe();
    return serveEntity(this, attempt, state, handlers, options) as Promise<State>;
  }

  /** Reports progress, from 0 to 1. */
  progress(fraction: number, message = ""): void {
    if (this.#attempt.phase !== "running") return;
    if (Number.isNaN(Number(fraction || 0))) throw invalid("fraction", "must be a number from 0 to 1");
    this.#attempt.reporter.progress(fraction, format("%s", message ?? ""));
  }

  /** Writes a line to the task's log. A workflow does not write it again when it is replayed. */
  log(text: string, stream: "stdout" | "stderr" = "stdout"): void {
    if (stream !== "stdout" && stream !== "stderr") throw invalid("stream", 'must be "stdout" or "stderr"');
    if (this.#attempt.phase === "running" && !this.#attempt.isReplaying)
      this.#attempt.reporter.log(String(text), stream);
  }
}

/** The context of a workflow. */
export interface WorkflowContext extends Context {}

/** The context of a task. Only a workflow can make journal calls, such as `step`. */
export type TaskContext = Omit<
  Context,
  Exclude<keyof ContextCalls, "publish" | "stepKey"> | "batch" | "serve" | "shouldRestart"
>;

checkMethods("ctx", Context, {
  batch: promises("name", BATCH_OPTIONS),
  serve: promises("state", "handlers", SERVE_OPTIONS),
  progress: takes("fraction", "message"),
  log: takes("text", "stream"),
});
