import { checkMethods, type OptionsAt, type OptionSet, optionsOf, promises, yields } from "../base/arguments.js";
import { checkCreate, checkSend } from "../base/creates.js";
import { type Duration, milliseconds, type WithUnits } from "../base/duration.js";
import { HiveError, hasCode, invalid, TaskCanceledError, TaskFailedError } from "../base/errors.js";
import type * as Api from "../generated/api.js";
import { type Connection, inPath, type RequestOptions } from "../http/connection.js";
import { newKey } from "../base/options.js";
import type { AppRules } from "../base/target.js";
import { decode, encodeJson, type Schema, validate } from "../base/values.js";
import type { Address } from "./address.js";
import type { StepRef } from "./plan.js";
import { FINAL_STATES } from "./published.js";
import { ADDRESS, Reader } from "./reader.js";
import { ask, ASK_OPTIONS, type AskOptions } from "./requests.js";
import { guarded, unguarded } from "./wait_guard.js";
import { WAIT_OPTIONS, type WaitOptions } from "./waiter.js";

const ASKED_WAIT_MS_MAX = 1000; // the node's limit

/** Names a method that only handles call. */
export const CONNECTION = Symbol("hive.connection");

/** What a handle needs of its client. */
export interface TaskClient {
  [CONNECTION](): Connection;
  request<Body = unknown>(method: string, path: string, options?: RequestOptions): Promise<Body>;
  waitForTask(taskId: string, options?: WaitOptions): Promise<Api.Task>;
  listTasks(filter: Api.operations["ListTasks"]["parameters"]["query"]): AsyncGenerator<Api.Task>;
}

/** The answer that `handle.approve` gives. Without any option, it approves. */
export interface AnswerOptions {
  /** Refuses the approval. By default, a workflow then gets an ApprovalRejectedError. Default: false. */
  reject?: boolean;
  /** JSON for the function or the later steps. */
  data?: unknown;
  /** A comment that is recorded with the answer, such as the reason for a rejection. */
  message?: string;
}

/** The approval or signal that a workflow is waiting for. */
export interface Question extends Api.JournalEntry {
  /** Pass this to `approve`, so that a late answer cannot reach the next question. For a signal, it is the name. */
  id: string;
}

/** What `move` changes. The rest stays. */
export interface MoveOptions {
  /** The queue in which the task waits from then on. */
  queue?: string;
  /** Replaces the task's priority. Higher goes first. */
  priority?: number;
  /** The new start time, counted from now. 0 also retries a parked task at once. */
  delay?: Duration;
  /** Pins a workflow to this worker version from its next attempt on. An empty text removes the pin. */
  toVersion?: string;
}

function answerBody({ reject, data, message }: AnswerOptions) {
  return { is_rejected: reject, data: encodeJson(data, "data"), message };
}

/**
 * A task or array that exists. Store its `id` to find it again. `Time` is the type of a duration: the handle of an
 * app's function needs a unit, and that of a type's name also takes milliseconds.
 */
export class Handle<Result = unknown, Time extends Duration = Duration> extends Reader<Time> {
  readonly #client: TaskClient;
  readonly #output: Schema | undefined;
  readonly #app: AppRules | undefined;
  #remembered: { result: Result } | undefined;
  /** The id that the node has given the task. `client.handle(id)` makes a handle of it in any process. */
  readonly id: string;

  constructor(client: TaskClient, id: string, output?: Schema, app?: AppRules) {
    super();
    this.#client = client;
    this.#output = output;
    this.#app = app;
    this.id = id;
  }

  protected get client(): TaskClient {
    return this.#client;
  }

  protected override get [ADDRESS](): Address {
    return { connection: this.#client[CONNECTION](), app: this.#app, taskId: this.id };
  }

  get #path(): string {
    return `/tasks/${inPath(this.id, "taskId")}`;
  }

  /**
   * Waits for the end, and returns the result. Throws TaskFailedError or TaskCanceledError.
   *
   * A task must not wait for an unfinished one that its own worker could run: that throws a TaskError without a retry.
   * Use `ctx.call` in a workflow instead.
   *
   * An array gives a list. If `maxFailures` has let items fail, their places hold `undefined`.
   *
   * Once an app's handle has returned a result, it also does so after the task's retention has ended.
   */
  async result(options?: WithUnits<WaitOptions, Time>): Promise<Result> {
    try {
      const task = await this.ended(options); // each time, because a retry can change the results of an array
      if (task.status.state !== "completed") throw await this.failureOf(task);
      const result = (await (task.status.is_array ? this.#itemResults(task) : this.#resultOf(task))) as Result;
      if (this.#app) this.#remembered = { result };
      return result;
    } catch (error) {
      if (this.#remembered && hasCode(error, "not_found")) return this.#remembered.result;
      throw error;
    }
  }

  /** Waits for the end, and returns the task, however it has ended. */
  ended(options?: WithUnits<WaitOptions, Time>): Promise<Api.Task> {
    return this.#client.waitForTask(this.id, options);
  }

  /** The task as it is now. */
  get(): Promise<Api.Task> {
    return this.#client.request("GET", this.#path);
  }

  /** Asks the task to stop. To wait until it has, call {@link ended}. */
  async cancel(options: {
    /** The reason, which is recorded in the task's status. */
    message?: string;
    /**
     * How long a running task has to stop, or a workflow to undo its work. Default: the node's `tasks.cancel_grace_ms`
     * (10 s) for a task, and 24 hours for a workflow.
     */
    grace?: Time;
    /** Gives a workflow no time to clean up. Default: false. */
    now?: boolean;
  } = {}): Promise<void> {
    const body = {
      message: options.message,
      grace_ms: milliseconds(options.grace, "grace"),
      is_immediate: options.now,
    };
    await this.#client.request("POST", `${this.#path}/cancel`, { body, isRepeatable: true });
  }

  /**
   * Runs a failed or canceled task again, or the failed items of an array. A parked task is retried now, and an entity
   * continues with its state.
   */
  async retry(): Promise<void> {
    await this.#client.request("POST", `${this.#path}/retry`, { body: {} });
    this.#remembered = undefined;
  }

  /**
   * Sets the outcome of a step that has failed or keeps trying, and continues its workflow, entity or plan. That is
   * refused while a try may be running, and once later work depends on the old outcome. The response has a `warning`,
   * which is also logged, if the run has not continued.
   *
   * @param step A name such as `pay` or `pay#2`.
   * @param outcome Either `result` or `fail`.
   */
  async resolve(step: string, outcome: {
    /** Completes the step with this JSON value. Pass null for a step that returns nothing. */
    result?: unknown;
    /** Fails the step with this message, so that the workflow's own handling and undo run. */
    fail?: string;
  }): Promise<Api.ResolveStepResponse> {
    const body = { step, result: encodeJson(outcome?.result, "result"), fail: outcome?.fail };
    return this.#client.request("POST", `${this.#path}/resolve`, { body });
  }

  /** Deletes a finished task. After that, the next message to an entity's key starts it with its initial state. */
  async purge(): Promise<void> {
    await this.#client.request("DELETE", this.#path, { isRepeatable: true });
    this.#remembered = undefined;
  }

  /**
   * Changes the queue, priority, start time or worker version of a task that waits.
   *
   * @param options The settings to change. The others stay.
   */
  async move({ queue, priority, delay, toVersion }: WithUnits<MoveOptions, Time>): Promise<void> {
    const body = { queue, priority, delay_ms: milliseconds(delay, "delay"), to_version: toVersion };
    await this.#client.request("POST", `${this.#path}/move`, { body, isRepeatable: true });
  }

  /**
   * A token with which a browser can read the task's status, published state and stream, and nothing else.
   *
   * @param options Sets when the token expires. It also ends with the client's own.
   */
  async createToken({ lifetime }: {
    /** How long the token is valid, up to an hour. Default: 15 minutes. */
    lifetime?: Time;
  } = {}): Promise<Api.CreateTaskTokenResponse> {
    const body = { lifetime_ms: milliseconds(lifetime, "lifetime") };
    return this.#client.request("POST", `${this.#path}/tokens`, { body, isRepeatable: true });
  }

  /** Says why the task is not running. */
  explain(): Promise<Api.ExplainTaskResponse> {
    return this.#client.request("GET", `${this.#path}/explain`);
  }

  /** The task's output so far. */
  async logs(): Promise<string> {
    const pieces: Uint8Array[] = [];
    for (let offset = 0; ; ) {
      const page = await this.#client.request<Api.GetTaskLogsResponse>("GET", `${this.#path}/logs`, {
        query: { offset },
      });
      if (page.chunks.length === 0) return Buffer.concat(pieces).toString();
      for (const chunk of page.chunks) pieces.push(decode(chunk.data, "application/octet-stream") as Uint8Array);
      offset = page.next_offset;
    }
  }

  /**
   * Waits until a workflow has an open approval or is suspended for a signal, and returns that entry. With `name`, only
   * one of that name counts. Throws `failed_precondition` if the task ends first.
   *
   * @param name The approval or signal to wait for. Default: any.
   * @param options Limits the wait. After `timeout`, this throws `deadline_exceeded`.
   */
  async waitUntilAsked(name?: string, options: WithUnits<WaitOptions, Time> = {}): Promise<Question> {
    if (name !== undefined && (typeof name !== "string" || !name)) throw invalid("name", "must be a name or undefined");
    const { timeout, signal } = options;
    const timeoutMs = milliseconds(timeout, "timeout") ?? Number.POSITIVE_INFINITY;
    const what = name ?? "an approval or a signal";
    for (const endsAt = performance.now() + timeoutMs; ; ) {
      const waitMs = Math.ceil(Math.min(Math.max(endsAt - performance.now(), 0), ASKED_WAIT_MS_MAX));
      const request = { query: { only_asked: true, name, wait_ms: waitMs }, waitMs, signal };
      const read = () => this.#client.request<Api.GetJournalResponse>("GET", `${this.#path}/journal`, request);
      const answer = await guarded(this[ADDRESS], { timeout, signal }, read);
      if (FINAL_STATES.includes(answer.state)) {
        const { reason_text } = (await this.get()).status;
        const text = `${this.id} has ended as ${answer.state}, and does not ask for ${what}`;
        throw new HiveError("failed_precondition", reason_text ? `${text}: ${reason_text}` : text);
      }
      const [entry] = answer.journal?.entries ?? [];
      if (entry) return entry as Question;
      if (performance.now() < endsAt) continue;
      const nextStep = "explain() says what it is doing";
      throw new HiveError("deadline_exceeded", `${this.id} has not asked for ${what} in ${timeoutMs} ms`, { nextStep });
    }
  }

  /**
   * Sends a signal to a workflow or a plan. It is kept until it is asked for. A repeated `idempotencyKey` sends
   * nothing, and the client logs a warning if the value differs.
   */
  async signal(name: string, value?: unknown, options: {
    /** Makes the call safe to repeat. Default: a new key, which covers only the client's own retries. */
    idempotencyKey?: string;
  } = {}): Promise<void> {
    checkSend(`the signal '${name}'`, options.idempotencyKey);
    const body = { value: encodeJson(value, "value"), idempotency_key: options.idempotencyKey || newKey() };
    const request = { body, isRepeatable: true, submitTimeoutMs: this.#app?.submitTimeoutMs() };
    await this.#client.request("POST", `${this.#path}/signals/${inPath(name, "name")}`, request);
  }

  /**
   * Sends a request to a workflow, and waits for the reply. Throws RequestRejectedError,
   * RequestUnansweredError or RequestTimeoutError.
   */
  request<Reply = unknown>(
    name: string,
    value?: unknown,
    options: WithUnits<AskOptions<Reply>, Time> = {},
  ): Promise<Reply> {
    return ask(this[ADDRESS], name, value, options);
  }

  /**
   * Answers an open approval of a workflow. Pass the `id` from {@link waitUntilAsked}. A bare name also works,
   * until it has been asked twice.
   */
  async approve(name: string, options: AnswerOptions = {}): Promise<void> {
    await this.#client.request("POST", `${this.#path}/approve`, { body: { name, ...answerBody(options) } });
  }

  /** The entries of a workflow: the closed ones in order, and then the open ones. */
  async journal(): Promise<Api.JournalEntry[]> {
    const entries: Api.JournalEntry[] = [];
    let token: string | undefined;
    do {
      const query = { page_token: token };
      const { journal } = await this.#client.request<Api.GetJournalResponse>("GET", `${this.#path}/journal`, { query });
      for (const entry of journal?.entries ?? []) entries.push(entry);
      token = journal?.next_page_token;
    } while (token);
    return entries;
  }

  /** Runs a finished workflow again as a new task, which keeps the entries before `from`. */
  async rerun(options: {
    /** The first entry to run again, as `NAME`, `NAME#COUNT` or `KIND:NAME#COUNT`. By default all run again. */
    from?: string;
    /** Also copies the answered approvals. By default they are asked again. */
    keepApprovals?: boolean;
  } = {}): Promise<Handle<Result, Time>> {
    checkCreate("a rerun");
    const body = { from: options.from, keep_approvals: options.keepApprovals, idempotency_key: newKey() };
    const request = { body, isRepeatable: true };
    const created = await this.#client.request<Api.RerunTaskResponse>("POST", `${this.#path}/rerun`, request);
    return new Handle(this.#client, created.task_id as string, this.#output, this.#app);
  }

  protected async failureOf({ id, spec, status }: Api.Task): Promise<TaskFailedError> {
    let message = `${spec.title || spec.type} (${id}): ${status.reason_text || status.reason}`;
    if (status.state !== "failed") return new TaskCanceledError(message, { id, reason: status.reason });
    let { error } = status;
    if (status.is_array) {
      for await (const item of this.#client.listTasks({ array_id: id, states: ["failed"], limit: 1 })) {
        message += `; ${item.id}: ${item.status.reason_text}`;
        error = (await this.#client.waitForTask(item.id)).status.error;
        break;
      }
    }
    return new TaskFailedError(message, { id, reason: status.reason, error });
  }

  #resultOf({ result }: Api.Task): unknown {
    const value = decode(result?.payload, result?.content_type);
    return this.#output ? validate(this.#output, value, "result") : value;
  }

  async #itemResults(array: Api.Task): Promise<unknown[]> {
    const results: unknown[] = Array.from({ length: array.items?.total ?? 0 });
    let unread = array.items?.completed ?? 0;
    const read = async (item: Api.Task) => {
      unread--;
      const ended = await unguarded(() => this.#client.waitForTask(item.id));
      results[item.item_index] = await this.#resultOf(ended);
    };
    const items: Api.Task[] = [];
    for await (const item of this.#client.listTasks({ array_id: array.id, states: ["completed"] })) {
      if (items.push(item) === 1000) await Promise.all(items.splice(0).map(read));
    }
    await Promise.all(items.map(read));
    if (unread <= 0) return results;
    const nextStep = "give it a longer retention";
    throw new HiveError("not_found", `${array.id} was purged before all of its results were read`, { nextStep });
  }
}

/** A plan that exists. Its id is also that of its parent task. */
export class PlanHandle extends Handle {
  /** Waits for the end, and returns the value of the plan's `result` expression, or the result of `step`. */
  override result(options?: WaitOptions & {
    /** The name of the step whose result to return. The whole plan must still complete. */
    step?: string;
  }): Promise<unknown>;
  /** Waits until the plan has completed, and returns a step's result with its type, parsed by its output schema. */
  override result<Result>(options: WaitOptions & {
    /** What the builder has returned for the step, or a part of that from `get`. */
    step: StepRef<Result>;
  }): Promise<Result>;
  override async result({ step, ...options }: WaitOptions & { step?: string | StepRef<unknown> } = {}) {
    if (step === undefined) return super.result(options);
    const plan = await this.ended(options);
    if (plan.status.state !== "completed") throw await this.failureOf(plan);
    if (typeof step === "string") return (await this.step(step)).result();
    return step.partOf(await new Handle(this.client, (await this.step(step.name)).id, step.output).result());
  }

  /** A plan has no error of its own, so it gets that of a failed step, as an array gets that of an item. */
  protected override async failureOf(plan: Api.Task): Promise<TaskFailedError> {
    if (plan.status.reason !== "plan_failed") return super.failureOf(plan);
    const named = (await this.status()).failed_step_task_id; // the plan's message already quotes this one
    const id = named || (await this.#firstFailedStep());
    if (!id) return super.failureOf(plan);
    const step = (await this.client.waitForTask(id)).status;
    const reason_text = named ? plan.status.reason_text : `${plan.status.reason_text}; ${id}: ${step.reason_text}`;
    return super.failureOf({ ...plan, status: { ...plan.status, reason_text, error: step.error } });
  }

  async #firstFailedStep(): Promise<string | undefined> {
    for await (const { id, status } of this.client.listTasks({ plan_id: this.id, states: ["failed"] }))
      if (id !== this.id && !status.allows_failure) return id;
    return undefined;
  }

  /** The task of one step. */
  async step(name: string): Promise<Handle> {
    for await (const step of this.steps())
      if (step.name === name) return new Handle(this.client, step.task_id as string);
    throw invalid("step", `the plan has no step named ${name}`);
  }

  /** The steps with their states. */
  async *steps(): AsyncGenerator<Api.StepView> {
    let offset = 0;
    do {
      const query = { with_steps: true, steps_offset: offset, steps_limit: 1000 };
      const page = await this.client.request<Api.GetPlanStatusResponse>("GET", this.#planPath, { query });
      yield* page.steps;
      offset = page.next_steps_offset;
    } while (offset);
  }

  /** The plan with its counts. */
  async status(): Promise<Api.Plan> {
    return (await this.client.request<Api.GetPlanStatusResponse>("GET", this.#planPath)).plan as Api.Plan;
  }

  /** Answers an approval step. */
  override async approve(step: string, options: AnswerOptions = {}): Promise<void> {
    const path = `${this.#planPath}/steps/${inPath(step, "step")}/answer`;
    await this.client.request("POST", path, { body: answerBody(options) });
  }

  /** Starts no further steps until {@link resume}. Running steps go on, and so does a workflow that has begun. */
  async pause(): Promise<void> {
    await this.client.request("POST", `${this.#planPath}/pause`, { body: {}, isRepeatable: true });
  }

  /** Ends a {@link pause}, so that the steps that are ready can start. */
  async resume(): Promise<void> {
    await this.client.request("POST", `${this.#planPath}/resume`, { body: {}, isRepeatable: true });
  }

  /** Runs the failed steps again, and those that they held back. */
  override async retry(): Promise<void> {
    await this.client.request("POST", `${this.#planPath}/retry`, { body: {} });
  }

  /**
   * Runs a finished plan again as a new one: from a step, or else its failed steps. Other results are reused. An
   * approval is asked again if anything that it guards has changed, unless one of its approvers sets `keepApprovals`.
   *
   * @param options.from Runs this step and all that depend on it.
   * @param options.params The parameters that change. The others keep their values.
   * @param options.keepApprovals Keeps the approvals that were given. You must be allowed to answer them.
   */
  override async rerun(options: { from?: string; params?: object; keepApprovals?: boolean } = {}): Promise<PlanHandle> {
    checkCreate("a rerun");
    const { from, params, keepApprovals } = options;
    const choice = from ? { from_steps: [from] } : { failed: true };
    const body = { ...choice, arguments: params, keep_approvals: keepApprovals || undefined, idempotency_key: newKey() };
    const request = { body, isRepeatable: true };
    const created = await this.client.request<Api.RerunPlanResponse>("POST", `${this.#planPath}/reruns`, request);
    return new PlanHandle(this.client, created.plan_id as string);
  }

  get #planPath(): string {
    return `/plans/${inPath(this.id, "planId")}`;
  }
}

const ANSWER_OPTIONS = optionsOf<AnswerOptions>()(
  ["reject", "data", "message"],
  { refusesFalse: true, advice: "to reject, write approve(name, { reject: true })" },
);
const CANCEL_OPTIONS = optionsOf<OptionsAt<Handle["cancel"], 0>>()(["message", "grace", "now"]);
const MOVE_OPTIONS = optionsOf<MoveOptions>()(["queue", "priority", "delay", "toVersion"]);
const RESOLVE_OPTIONS = optionsOf<OptionsAt<Handle["resolve"], 1>>()(["result", "fail"]);
const RERUN_OPTIONS = optionsOf<OptionsAt<Handle["rerun"], 0>>()(["from", "keepApprovals"]);
const PLAN_RERUN_OPTIONS = optionsOf<OptionsAt<PlanHandle["rerun"], 0>>()(["from", "params", "keepApprovals"]);
const PLAN_RESULT_OPTIONS = optionsOf<OptionsAt<PlanHandle["result"], 0>>()([...WAIT_OPTIONS.names, "step"]);
const ALL_FAILED: OptionSet = { names: [], advice: "retry() runs all that has failed" };
export const SIGNAL_OPTIONS = optionsOf<OptionsAt<Handle["signal"], 2>>()(["idempotencyKey"]);
export const TOKEN_OPTIONS = optionsOf<OptionsAt<Handle["createToken"], 0>>()(["lifetime"]);

checkMethods("handle", Handle, {
  result: promises(WAIT_OPTIONS),
  ended: promises(WAIT_OPTIONS),
  get: promises(),
  cancel: promises(CANCEL_OPTIONS),
  retry: promises(ALL_FAILED),
  resolve: promises("step", RESOLVE_OPTIONS),
  purge: promises(),
  move: promises(MOVE_OPTIONS),
  createToken: promises(TOKEN_OPTIONS),
  explain: promises(),
  logs: promises(),
  waitUntilAsked: promises("name", WAIT_OPTIONS),
  signal: promises("name", "value", SIGNAL_OPTIONS),
  request: promises("name", "value", ASK_OPTIONS),
  approve: promises("name", ANSWER_OPTIONS),
  journal: promises(),
  rerun: promises(RERUN_OPTIONS),
});

checkMethods("plan", PlanHandle, {
  result: promises(PLAN_RESULT_OPTIONS),
  step: promises("name"),
  steps: yields(),
  status: promises(),
  approve: promises("step", ANSWER_OPTIONS),
  pause: promises(),
  resume: promises(),
  retry: promises(ALL_FAILED),
  rerun: promises(PLAN_RERUN_OPTIONS),
});
