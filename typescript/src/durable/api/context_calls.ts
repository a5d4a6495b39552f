import { randomUUID } from "node:crypto";
import { checkMethods, NEEDS_UNITS, type OptionsAt, optionsOf, type Parameter, takes } from "../../base/arguments.js";
import { type Duration, type DurationText, requireUnit, type WithUnits } from "../../base/duration.js";
import { ApprovalRejectedError, HiveError, invalid, SignalTimeoutError, TaskStoppedError } from "../../base/errors.js";
import { Raw, stringify } from "../../base/json.js";
import * as options from "../../base/options.js";
import { runSubmitHooks } from "../../base/submit_hooks.js";
import type { Target } from "../../base/target.js";
import { encode, encodeJson, JSON_TYPE, type Schema, type Stored } from "../../base/values.js";
import { fingerprintOf, MARKER_FINGERPRINT } from "../digests.js";
import { type Activity, backdate, currentScope, type StepTry, unscoped } from "../drivers/places.js";
import type { Replayer } from "../drivers/replayer.js";
import { Restarting } from "../drivers/restarts.js";
import { runShielded } from "../drivers/shields.js";
import { BIND_ADVICE } from "../drivers/streaming.js";
import { checkName, type Entry, type Kind } from "../entries.js";
import { Pending } from "../event_loop/pending.js";
import { type Call, type CallSpec, Group, MARK, type RecordBody } from "../machine/calls.js";
import type { Policy } from "../machine/policy.js";
import {
  type Approval,
  approvalOutcome,
  firstOf,
  signalOutcome,
  stepOutcome,
  type Thrown,
  throwFor,
} from "../results/values.js";
import { waitMs } from "../rules.js";
import {
  type ArrayCounts,
  type ChildArguments,
  type ChildArray,
  childOf,
  type ChildOptions,
  childParameters,
  type ChildPlan,
} from "./children.js";
import { batches, Started, startBranch, startPromise } from "./handles.js";
import { checkNextInput, type RunInput } from "./inputs.js";
import { askFor, type MessageTarget, sendMessage } from "./messages.js";
import { type IncomingRequest, requestOutcome } from "./requests.js";
import { beginningOf, requiredSignals, Siblings, throwingGroups } from "./siblings.js";
import {
  type DurableStepOptions,
  prepareStep,
  recordValue,
  STEP_OPTIONS,
  type StepArguments,
  type StepFunction,
} from "./step_calls.js";
import type { UndoCalls, Undos } from "./undo.js";

/** What the calls need of their attempt. */
export interface CallSource {
  /** This attempt, or the latest one that has continued its function. */
  readonly current: CallSource;
  readonly policy: Policy;
  readonly isWorkflow: boolean;
  /** Throws in a task. */
  readonly replayer: Replayer;
  readonly activity: Activity;
  readonly undos: Undos;
  readonly payload: RunInput;
  /** The step whose body runs here. */
  readonly stepTry: StepTry | undefined;
  /** What `ctx.stepKey` gives a task. */
  taskKey(): string;
  publish(name: string, text: string): void;
}

interface SignalOptions {
  schema?: Schema;
  timeout?: Duration;
  default?: unknown;
}

type ChildTaskOptions = WithUnits<options.TaskOptions> & ChildOptions;
type ChildArrayOptions = WithUnits<options.ArrayOptions> & ChildOptions;

type ResultOf<Member> = Member extends Started<infer Value> ? Value : Awaited<Member>;

/** The winner of `ctx.first` among promises: its place in the list, and its result. */
export type Winner<List extends readonly unknown[]> = {
  [Place in keyof List]: {
    /** The winner's place in the list, from 0. Testing it narrows the type of `value`. */
    index: Place extends `${infer Index extends number}` ? Index : number;
    /** What the winning promise has resolved with. */
    value: ResultOf<List[Place]>;
  };
}[number];

type OnEnd = (member: unknown, failure: Thrown | undefined) => void;

/** Like one member of `Promise.allSettled`, but a restart passes through. */
async function endOf(promise: unknown, onEnd?: OnEnd): Promise<PromiseSettledResult<unknown>> {
  let failure: Thrown | undefined;
  try {
    return { status: "fulfilled", value: await promise };
  } catch (reason) {
    if (reason instanceof Restarting) throw reason;
    failure = { error: reason };
    return { status: "rejected", reason };
  } finally {
    onEnd?.(promise, failure);
  }
}

/**
 * Waits for all, and then throws a cancel, or else a failure, unless failures count as results. That is the first in
 * the list, or with `siblings` the earliest, because it may have caused the others.
 */
async function allOf(
  promises: readonly unknown[],
  returnsErrors: boolean,
  siblings?: Siblings,
  onEnd?: OnEnd,
): Promise<unknown[]> {
  const ends = await Promise.all(Array.from(promises, (promise) => endOf(promise, onEnd)));
  const errors = siblings?.close(ends) ?? ends.flatMap((end) => (end.status === "rejected" ? [end.reason] : []));
  const cancel = errors.find((error) => error instanceof TaskStoppedError);
  if (cancel || (errors.length > 0 && !returnsErrors)) throw cancel ?? firstOf(errors);
  return ends.map((end) => (end.status === "fulfilled" ? end.value : end.reason));
}

/** A copy that the function cannot change before it is sent. A mistake in it is thrown here. */
function snapshotOf(body: RecordBody): RecordBody {
  return Object.fromEntries(Object.entries(body).map(([field, part]) => [field, encodeJson(part, field)]));
}

/** Implements `ctx.restart`. `isOfEntity` is true if `ctx.serve` asks for the restart, and not the program. */
export function beginRestart(source: CallSource, input: unknown, how: { isOfEntity: boolean }): Promise<never> {
  const { value, contentType = JSON_TYPE } = encode(input, "payload");
  const { replayer } = source;
  const report = { restarted: { payload: value, content_type: contentType } };
  replayer.scopeFor("restart");
  checkNextInput(source.payload, input);
  source.undos.checkRestart();
  replayer.races.check("restart");
  return replayer.restart.begin(report, how) ?? Pending.never(replayer);
}

/**
 * The calls of a context that keep a journal. When the function runs again, each returns what it returned before.
 * Names have 1 to 128 bytes and no `#`, and may repeat. A call starts by itself, and may be awaited later.
 *
 * A function that waits for long is suspended: its promises never settle, and a later attempt starts from the top.
 * A cancel reaches the function as a TaskStoppedError from these calls. To clean up after one, use `undo`.
 */
export class ContextCalls {
  readonly #firstSource: CallSource;

  constructor(source: CallSource) {
    this.#firstSource = source;
  }

  get #source(): CallSource {
    return this.#firstSource.current;
  }

  /** @hidden */
  get [NEEDS_UNITS](): boolean {
    return true;
  }

  get #replayer(): Replayer {
    return this.#source.replayer;
  }

  /**
   * Inside a step: an idempotency key that is the same for all its tries. Elsewhere it throws in a workflow. A task
   * gets one key for all its attempts.
   */
  get stepKey(): string {
    if (!this.#source.isWorkflow) return this.#source.taskKey();
    const { activity, replayer, stepTry } = this.#source;
    const reader = currentScope()?.step;
    if (reader && activity.isFollowed) replayer.steps.checkKeyRead(reader);
    if (stepTry) return stepTry.stepKey;
    const advice = "read it inside the step's function, as in ctx.step(name, () => pay(ctx.stepKey))";
    throw new HiveError("failed_precondition", `ctx.stepKey has no value outside a step; ${advice}`);
  }

  /**
   * Calls `run` unless its result is recorded, and resolves to the result. An error is retried by `how`, or else by the
   * task's policy. After the last try this throws StepFailed. A step that has used up the default tries parks the run
   * and keeps trying, unless `raises` lists its error. With `maxAttempts: 1`, `run` is never called twice.
   *
   * The result is durable before the next step or a client's change begins. With one try, it is durable when this
   * resolves.
   *
   * A replay knows this step only by its name and count, so in a loop pass the item in `args`.
   *
   * An error in `raises` is rebuilt from JSON, without its constructor or its private `#` fields, and its `cause` is
   * the StepFailed. A subclass comes back as the nearest listed class. The journal has the class's name, so a
   * minifier must keep it. Only the fields that are JSON are kept, and reading another field throws.
   */
  step<Value>(
    name: string,
    run: () => Value,
    how?: WithUnits<DurableStepOptions> & { args?: undefined },
  ): Promise<Stored<Awaited<Value>>>;
  /**
   * A step that a replay finds by its arguments, as in `ctx.step("pay", pay, { args: [person, cents] })`.
   *
   * A replay compares a step's name and its `args`, but not the values that `run` captures. Adding `args` to a recorded
   * step is a change, and so is a new field of an object in them. The step gets copies of plain arrays and objects.
   *
   * The journal stores only a digest of `args`.
   */
  step<Args extends unknown[], Value>(
    name: string,
    run: (...args: Args) => Value,
    how: WithUnits<DurableStepOptions> & StepArguments<Args>,
  ): Promise<Stored<Awaited<Value>>>;
  step(name: string, run: StepFunction, how: object = {}): Promise<unknown> {
    if (typeof run !== "function") throw invalid("run", "must be a function", "write ctx.step(name, () => work())");
    return prepareStep(this.#replayer, name, run, how)();
  }

  /**
   * Runs `block`, and returns its value. If a cancel or an expected failure, such as StepFailed or TaskError, leaves
   * the block, this stops and awaits the block's work, runs `undo` as a step that no cancel reaches, and throws the
   * error again. A bug undoes nothing, and neither does an error after the block. Nested blocks undo in reverse order.
   *
   * `undo` also runs if the effect has never happened, as after a declined card, so it must check that. It is
   * retried until it succeeds, unless `how` sets `maxAttempts`. To undo with a message or a child, pass `{ calls }`.
   * It fails by throwing, or by returning a `Response` that is not ok. Its value is not stored.
   *
   *     await ctx.undo("refund", () => refundIfCharged(id), async () => {
   *       await ctx.step("charge", () => charge(id));
   *       await ctx.step("ship", () => ship(id));
   *     });
   */
  undo<Value>(
    name: string,
    undo: (() => unknown) | UndoCalls,
    block: () => Value,
    how?: WithUnits<DurableStepOptions> & { args?: undefined },
  ): Promise<Awaited<Value>>;
  /** Runs `block` with an undo that takes arguments. The undo gets them as they are when the block has ended. */
  undo<Args extends unknown[], Value>(
    name: string,
    undo: (...args: Args) => unknown,
    block: () => Value,
    how: WithUnits<DurableStepOptions> & StepArguments<Args>,
  ): Promise<Awaited<Value>>;
  undo(name: string, undo: StepFunction | UndoCalls, block: () => unknown, how: object = {}): Promise<unknown> {
    return this.#source.undos.enter(name, undo, block, how);
  }

  /**
   * Sends a signal to a run or an entity, exactly once. Waits while the receiver is full, is stopping or needs its
   * operator, and throws StepFailed if it can never take the signal. With `delay`, this resolves at once, and the node
   * sends the signal later, even if this run has ended by then.
   *
   * @param how.delay How long the node holds the signal back. Default: no delay.
   */
  send(target: MessageTarget, name: string, value?: unknown, how: { delay?: DurationText } = {}): Promise<void> {
    return sendMessage(this.#replayer, { target, name, value }, how);
  }

  /**
   * Sends a request to a run or an entity, exactly once, and waits for the reply without holding a slot. Throws
   * RequestRejectedError, RequestUnansweredError, RequestTimeoutError, or StepFailed if the receiver cannot take it.
   * It waits for a receiver as `send` does. A timeout or a cancel ends only the wait: a request that was delivered
   * stays pending.
   *
   * @param how.timeout Throws RequestTimeoutError after this long without a reply. Default: no limit.
   * @param how.schema Checks and parses the reply.
   */
  ask<Reply = unknown>(
    target: MessageTarget,
    name: string,
    value?: unknown,
    how: { timeout?: DurationText; schema?: Schema<unknown, Reply> } = {},
  ): Promise<Reply> {
    return askFor(this.#replayer, { target, name, value }, how);
  }

  /** The current time, by the node's clock. It is recorded, so a replay gets the same. `name` is as for `uuid`. */
  now(name = "now"): Promise<Date> {
    return recordValue(this.#replayer, "now", name, undefined, (entry) => new Date(entry.closed_at as string));
  }

  /** A new random UUID. It is recorded, so a replay gets the same. `name` tells concurrent branches apart. */
  uuid(name = "uuid"): Promise<string> {
    return recordValue(this.#replayer, "uuid", name, randomUUID(), stepOutcome);
  }

  /** Waits for a duration or until a time, without holding a slot. A negative duration is due at once. */
  sleep(name: string, time: DurationText | Date): Promise<void> {
    requireUnit(time, "time");
    if (time === undefined) throw invalid("time", "must be a duration or a Date, got undefined");
    const isDate = time instanceof Date;
    const wait = isDate ? { until_at: options.timeText(time, "time") } : { duration_ms: waitMs(time, "time") };
    return Pending.of(this.#replayer, this.#wait("sleep", name, wait), () => undefined);
  }

  /**
   * Takes the next signal of this name, and returns its value. If the value does not fit `schema`, this throws. Unless
   * you catch that error, the signal is rejected, and the workflow runs again without it.
   *
   * @param how.schema Checks and parses the value.
   * @param how.timeout Without one, the wait has no limit.
   */
  signal<Value = unknown>(name: string, how?: { schema?: Schema<unknown, Value>; timeout?: undefined }): Promise<Value>;
  /**
   * Takes the next signal of this name, or returns `default` after `timeout`.
   *
   * @param how.schema Checks and parses a signal's value, but not the default.
   * @param how.timeout The longest wait; undefined for no limit.
   * @param how.default The result if no signal comes in time.
   */
  signal<Value = unknown, const Default = Value>(
    name: string,
    how: { schema?: Schema<unknown, Value>; timeout: DurationText | undefined; default: Default },
  ): Promise<Value | Default>;
  /**
   * Takes the next signal of this name, or returns null after `timeout`.
   *
   * @param how.schema Checks and parses a signal's value.
   * @param how.timeout The longest wait; undefined for no limit.
   * @param how.default The result if no signal comes in time.
   */
  signal<Value = unknown>(
    name: string,
    how: { schema?: Schema<unknown, Value>; timeout: DurationText | undefined; default: null },
  ): Promise<Value | null>;
  /**
   * Takes the next signal of this name. After `timeout`, it throws SignalTimeoutError.
   *
   * @param how.schema Checks and parses the value.
   * @param how.timeout The longest wait. Default: no limit.
   */
  signal<Value = unknown>(
    name: string,
    how: { schema?: Schema<unknown, Value>; timeout?: DurationText },
  ): Promise<Value>;
  signal(name: string, how: SignalOptions = {}): Promise<unknown> {
    const { isGuarded } = this.#source.policy;
    const { schema, timeout, default: fallback } = how;
    const throws = !("default" in how);
    const outcome = (entry: Entry) => {
      if (entry.key.kind !== "signal") return throws ? this.#giveUp(entry, new SignalTimeoutError(name)) : fallback;
      const value = signalOutcome(entry, schema, this.#replayer.seen);
      if (fallback === false && timeout !== undefined && !schema && (value ?? null) === null) {
        const problem = `the signal ${name} has no value, and so would read like the default false`;
        this.#replayer.noteMisreading(`${problem}; catch SignalTimeoutError instead of passing that default`);
      }
      return isGuarded ? (value ?? null) : value; // an empty signal must not look like a timeout
    };
    const call = this.#waitForSignal(name, timeout);
    if (throws) requiredSignals.add(call);
    return Pending.of(this.#replayer, call, outcome);
  }

  /**
   * Like `signal`, but gives a request that can be answered. It also takes plain signals of this name.
   *
   * @param how.schema Checks and parses the request's value.
   * @param how.timeout Without one, the wait has no limit.
   */
  request<Value = unknown>(
    name: string,
    how?: { schema?: Schema<unknown, Value>; timeout?: undefined },
  ): Promise<IncomingRequest<Value>>;
  /**
   * Takes the next request or signal of this name, or returns undefined after `timeout`.
   *
   * @param how.schema Checks and parses the request's value.
   * @param how.timeout The longest wait. Default: no limit.
   */
  request<Value = unknown>(
    name: string,
    how: { schema?: Schema<unknown, Value>; timeout?: DurationText },
  ): Promise<IncomingRequest<Value> | undefined>;
  request(name: string, { schema, timeout }: { schema?: Schema; timeout?: Duration } = {}): Promise<unknown> {
    const replayer = this.#replayer;
    const call = this.#waitForSignal(name, timeout);
    // A value that the schema rejects still needs the timeout.
    const closeTimeout = (request: unknown) => {
      if (request) replayer.tell((machine) => machine.noteServing({ call }));
      return request;
    };
    let taken: Promise<unknown> | undefined; // `first` asks for the result too, and both must get one request
    return Pending.of(replayer, call, (entry) => {
      taken ??= requestOutcome(replayer, entry, schema).then(closeTimeout);
      return taken;
    });
  }

  /**
   * Sets a value that clients can read without a worker, also after the task's end. Null removes the name. A task can
   * have 32 names, with 1 MiB of JSON in all. This makes no journal entry, and must be called outside steps.
   * The name `state` is reserved for `serve`.
   */
  publish(name: string, value: unknown): void {
    const { stepTry } = this.#source;
    if (stepTry?.isRunning) {
      const message = `the step ${stepTry.name} calls ctx.publish, which a replay would skip`;
      throw new HiveError("failed_precondition", message, { nextStep: "publish its result after it, or use ctx.emit" });
    }
    checkName(name);
    // The node knows an entity by this name. Only ctx.serve can pass a Raw.
    if (name === "state" && !(value instanceof Raw)) {
      throw invalid("name", '"state" is reserved for ctx.serve', 'publish under another name, such as "status"');
    }
    this.#source.publish(name, stringify(value, "value"));
  }

  /**
   * Inside a step: appends JSON of at most 64 KiB to the task's stream. If the try ends without a result, readers are
   * told to discard its values.
   *
   * It never waits, so values gather in the worker's memory while the node is unreachable. Values after the end of
   * the attempt are dropped with a warning, and an attempt that emits after its `timeout` fails even if it returns.
   * It throws in a listener that is not bound to its step, unless a step of this run's attempt has opened the
   * connection.
   */
  emit(value: unknown): void {
    const { stepTry } = this.#source;
    if (!stepTry) {
      const nextStep = `call it inside the function of ctx.step, or use ctx.publish; ${BIND_ADVICE}`;
      throw new HiveError("failed_precondition", "ctx.emit is called outside a step", { nextStep });
    }
    stepTry.emit(value);
  }

  /**
   * Waits for a person's answer. The answer holds only for this `prompt`, so a replay must give the same one.
   *
   * A rejection or a timeout throws ApprovalRejectedError. With `allowRejection`, this returns every answer, so check
   * its `approved`.
   *
   * @param how.prompt The question that the approver sees.
   * @param how.by Up to 32 callers who may answer, such as `"token release"`. Default: all who may change the task.
   * @param how.timeout The longest wait for an answer. Default: no limit.
   * @param how.allowRejection Returns a rejection or a timeout instead of throwing. Default: false.
   */
  approval(
    name: string,
    how: { prompt?: string; by?: readonly string[]; timeout?: DurationText; allowRejection?: boolean } = {},
  ): Promise<Approval> {
    const { prompt, by, timeout, allowRejection = false } = how;
    const duration_ms = waitMs(timeout, "timeout", 1);
    const wait = { prompt, approvers: by?.slice(), duration_ms };
    const call = this.#wait("approval", name, wait, prompt ?? "");
    return Pending.of(this.#replayer, call, (entry) => {
      const answer = approvalOutcome(entry);
      if (answer.approved || allowRejection) return answer;
      return this.#giveUp(entry, new ApprovalRejectedError(String(call.key), answer));
    });
  }

  /** Runs a child plan or definition. */
  call(plan: ChildPlan, how?: ChildOptions): Promise<unknown>;
  /** Runs a child array, and returns its counts. */
  call<Input = unknown>(array: ChildArray<Input>, how?: ChildArrayOptions): Promise<ArrayCounts>;
  /**
   * Runs a child task, and returns its result. Throws TaskFailedError or TaskCanceledError. The input is copied at the
   * call, so a later change does not reach the child.
   */
  call<Input = unknown, Result = unknown>(
    target: Target<Input, Result>,
    input?: NoInfer<Input>,
    how?: ChildTaskOptions,
  ): Promise<Result>;
  call(...args: ChildArguments): Promise<unknown> {
    return this.#call(args);
  }

  /** Makes a handle of any call, as in `ctx.start(ctx.sleep("nap", "1m"))`. */
  start<Value>(call: Promise<Value>): Started<Value>;
  /**
   * Runs a function as a branch, whose handle can cancel its calls.
   *
   * The later calls of a canceled branch throw at once, so clean up with `undo`. A branch counts as awaited from the
   * first call of its `result()`, and after it has lost a race. `.then`, `.catch` and `Promise.race` count as
   * awaiting a call.
   *
   * A branch that was started in another way parks the run if it still awaits a call at a return or restart. It is
   * only canceled, with a warning, if it waits for a signal without a timeout. The same holds while a race's loser,
   * a member of a failed `Promise.all` or a promise in `start` is unfinished.
   */
  start<Value>(branch: () => Value): Started<Awaited<Value>>;
  /** Starts a child plan or definition, and returns its handle. */
  start(plan: ChildPlan, how?: ChildOptions): Started;
  /** Starts a child array, and returns a handle whose result is the array's counts. */
  start<Input = unknown>(array: ChildArray<Input>, how?: ChildArrayOptions): Started<ArrayCounts>;
  /** Like `call`, but returns a handle. */
  start<Input = unknown, Result = unknown>(
    target: Target<Input, Result>,
    input?: NoInfer<Input>,
    how?: ChildTaskOptions,
  ): Started<Result>;
  start(...args: ChildArguments): Started {
    const [call] = args;
    if (typeof call === "function") return startBranch(this.#replayer, call as () => unknown);
    if (!(call instanceof Promise)) return new Started(call instanceof Pending ? call : this.#call(args));
    this.#replayer.strays.noteStart(call, undefined);
    return startPromise(this.#source.activity, call);
  }

  /**
   * Calls `run`, and returns what it returns. The calls that it makes, with their retries and children, are safe from
   * the task's cancel and total timeout, and from any `cancel()` outside `run`. The task's end waits for `run`, and for
   * such steps and children. A cancel that arrives meanwhile reaches the next call outside a shield.
   *
   * `Promise.race` discards the errors of its losers. So the task's log ends with a warning for each of the last 20
   * errors that left a shield without becoming the run's error. If you expect an error, catch it inside the shield.
   */
  shield<Value>(run: () => Value): Value {
    if (typeof run !== "function") throw invalid("run", "must be a function", "write ctx.shield(() => ctx.step(...))");
    return runShielded(this.#replayer, run);
  }

  /**
   * Waits until all have ended, and returns their results or throws the earliest failure. Unlike `Promise.all`, it
   * wakes a suspended function only once, and not for each result.
   *
   * A failed member ends the parked steps and children of the others. A promise does not show which calls it awaits,
   * so a member owns the calls from its start until the next member or `all`, and those that follow from their
   * results. Start unrelated work before the first member. If an `await` lies between a member and `all`, or the
   * runtime lacks promise hooks, start the member with `start`, or its steps keep trying.
   *
   * @param how.returnExceptions False, the default, throws the earliest failure.
   */
  all<const List extends readonly unknown[]>(
    list: List,
    how?: { returnExceptions?: false },
  ): Promise<{ -readonly [Place in keyof List]: ResultOf<List[Place]> }>;
  /**
   * Waits until all have ended, and can return failures instead of throwing them.
   *
   * @param how.returnExceptions Puts each failure in the place of its result. A cancel is still thrown.
   */
  all<const List extends readonly unknown[]>(
    list: List,
    how: { returnExceptions: boolean },
  ): Promise<{ -readonly [Place in keyof List]: ResultOf<List[Place]> | Error }>;
  all(list: readonly unknown[], { returnExceptions = false } = {}): Promise<unknown[]> {
    const promises = this.#promisesOf(list);
    const calls = promises.filter((one) => this.#isCall(one));
    for (const promise of promises) batches.get(promise as object)?.noteAwaited();
    const siblings = returnExceptions ? undefined : new Siblings(promises);
    siblings?.open(this.#replayer);
    const noteResult: OnEnd = (member, failure) => {
      siblings?.noteEnd(member, failure);
      this.#replayer.races.noteCollected();
    };
    if (calls.length < promises.length) {
      return backdate(allOf(promises, returnExceptions, siblings, noteResult), beginningOf(promises));
    }
    const group = new Group(calls.map(({ wait }) => wait), true);
    if (siblings) throwingGroups.add(group);
    const values = () => calls.map(async (call) => call.value());
    return new Pending(this.#replayer, group, () => allOf(values(), returnExceptions, siblings));
  }

  /** Returns the handle that ends first, also if it has failed. The others go on, and a losing signal is not taken. */
  first<const List extends readonly Started[]>(handles: List): Promise<List[number]>;
  /** Returns the place and result of the promise that ends first, or throws its failure. Cancels a losing batch. */
  first<const List extends readonly unknown[]>(list: List): Promise<Winner<List>>;
  first(list: readonly unknown[]): Promise<unknown> {
    const promises = this.#promisesOf(list);
    if (promises.length === 0) throw invalid("list", "must not be empty");
    const handles = list.every((member) => member instanceof Started) ? [...list] : undefined;
    const won = async (index: number, value: () => unknown) => {
      if (!handles) return { index, value: await value() };
      await allOf([Promise.resolve().then(value)], true); // throws a cancel
      return handles[index];
    };
    const replayer = this.#replayer;
    const calls = promises.filter((one) => this.#isCall(one));
    const waits = calls.map(({ wait }) => wait);
    const group = new Group(waits, false);
    const race = new Pending(replayer, group, () => {
      const winner = calls.find(({ wait }) => wait === group.winner) as Pending<unknown>;
      return won(promises.indexOf(winner), winner.value);
    });
    if (calls.length === promises.length) return race;
    const branches = promises.filter((promise) => promise instanceof Promise);
    for (const branch of branches) {
      this.#source.activity.watchCleanup(branch);
      replayer.races.noteMember(branch);
    }
    // The group is given up when another promise wins. In a journal that release 1.1.0 began, its signals were taken.
    const isGrouped = calls.length > 0 && this.#source.policy.hasDigests;
    const callsBefore = replayer.callCount;
    const ends = promises.flatMap((promise, index) => {
      if (isGrouped && this.#isCall(promise)) return [];
      const member = Promise.resolve(promise);
      const isThenable = member !== promise && !(promise instanceof Pending);
      const outcome = () => {
        if (!isThenable) return won(index, () => promise);
        if (replayer.callCount === callsBefore || this.#source.policy.isGuarded) return won(index, () => member);
        // A lazy thenable starts again here. Stored journals have the calls of both starts, so that must stay.
        return this.#warnOfRepeat(won(index, () => promise));
      };
      return [unscoped(() => Promise.allSettled([member])).then(() => outcome)];
    });
    const firstEnd = unscoped(() => Promise.race(ends));
    const followed = replayer.races.beginRace();
    const decide = (outcome: () => unknown) => {
      replayer.races.endJoin(branches, followed);
      if (!replayer.machine.metCancel) for (const member of list) batches.get(member as object)?.cancel();
      return outcome();
    };
    const beganAt = beginningOf(promises);
    if (!isGrouped) return backdate(firstEnd.then(decide), beganAt);
    replayer.scopeFor("for the result of another entry");
    const winner = new Promise<() => unknown>((resolve) => {
      const giveUp = () => replayer.unwatch(group);
      replayer.watch(group, () => resolve(() => race.receive()));
      void firstEnd.then(resolve).then(giveUp);
    });
    return backdate(winner.then(decide), beganAt);
  }

  /**
   * Guards new code: false in runs that had passed this point before the call was added, and true in all others. A
   * name keeps its first answer until the run restarts. Each message of an entity gets its own answer.
   */
  changed(name: string): Promise<boolean> {
    const call = this.#replayer.call({ kind: "step", name, body: MARK, fingerprint: MARKER_FINGERPRINT });
    return Pending.of(this.#replayer, call, stepOutcome);
  }

  /**
   * Begins again under the same id, with an empty journal and this input. Signals that were not taken move over.
   *
   * Write `return ctx.restart(input)`. The `finally` blocks around it run first, and awaiting it throws
   * {@link Restarting}. From the call on, only shielded waits take signals. `input` must have every field that this run
   * was given; `undefined` drops one.
   *
   * Any other wait for a signal throws TaskCanceledError, which parks the run if it ends the function itself. So if
   * you race a listener, or pass it to `Promise.all`, restart after that `await`, and not in one of its branches. A
   * second restart, or one in a branch that nobody awaits, cancels the rest of the function with a warning.
   */
  restart(input?: unknown): Promise<never> {
    return beginRestart(this.#source, input, { isOfEntity: false });
  }

  #call([target, second, how]: ChildArguments): Promise<unknown> {
    const child = childOf(target, second, how);
    const { name, args, outcome, output, task } = child;
    const { link, seen, machine } = this.#replayer;
    const call = { ...child.call, is_persistent: child.call.is_detached ? undefined : true };
    if (task?.handler) link.noteChild?.(task);
    let body = snapshotOf({ call }); // only arguments that can be stored have a fingerprint
    const fingerprint = link.policy.hasDigests ? fingerprintOf(args) : undefined;
    if (call.task && task?.app?.submitHooks.length && !machine.isRecorded({ kind: "call", name, fingerprint }))
      body = snapshotOf({ call: { ...call, task: runSubmitHooks(task.app, call.task, child.payload) } });
    const spec: CallSpec = { kind: "call", name, body, fingerprint, isDetached: call.is_detached, isQuiet: true };
    return Pending.of(this.#replayer, this.#replayer.call(spec), (entry) => {
      const result = outcome(entry);
      return output ? seen.parse(output, result, { id: entry.number, field: "result" }) : result;
    });
  }

  /**
   * Throws the error of a timeout or a rejection, as an expected failure. In a run whose function has since moved into
   * an app, the error counts as a bug instead: it parks the run, and undoes nothing.
   */
  #giveUp(entry: Entry, error: Error): never {
    if (!this.#source.policy.isGuarded) throw error;
    return throwFor(entry, error);
  }

  #waitForSignal(name: string, timeout: Duration | undefined): Call {
    const duration_ms = waitMs(timeout, "timeout");
    return this.#wait("timeout", name, duration_ms === undefined ? undefined : { duration_ms });
  }

  #wait(kind: Kind, name: string, wait: RecordBody["wait"], prompt?: string): Call {
    return this.#replayer.call({ kind, name, body: wait && snapshotOf({ wait }), prompt, isQuiet: true });
  }

  /** The members of a list for `all` or `first`, with promises in place of handles. */
  #promisesOf(list: readonly unknown[]): unknown[] {
    if (!Array.isArray(list)) throw invalid("list", "must be an array of calls or handles");
    if (list.some((member) => typeof member === "function")) {
      const problem = "ctx.all and ctx.first do not call a function in their list";
      this.#replayer.findInCode("uncalled", `${problem}; call it, or pass it to ctx.start`);
    }
    const promises = list.map((member) => (member instanceof Started ? member.result() : member));
    for (const promise of promises) if (promise instanceof Pending) promise.replayer.races.noteRead(promise.wait);
    return promises;
  }

  /** Warns if the second wait for a thenable makes journal calls. Returns that wait. */
  #warnOfRepeat(secondWait: Promise<unknown>): Promise<unknown> {
    const replayer = this.#replayer;
    const callsBefore = replayer.callCount;
    const check = () => {
      const problem = "ctx.first awaits a lazy thenable twice, which repeats its calls";
      if (replayer.callCount > callsBefore) replayer.findInCode("repeated", `${problem}; wrap it in Promise.resolve`);
    };
    secondWait.then(check, check);
    return secondWait;
  }

  /** Whether this is a journal call, and not a promise of the function's own. */
  #isCall(promise: unknown): promise is Pending<unknown> {
    return promise instanceof Pending && promise.replayer === this.#replayer;
  }
}

const SIGNAL_OPTIONS = optionsOf<SignalOptions>()(["schema", "timeout", "default"]);
const RECEIVE_OPTIONS = optionsOf<OptionsAt<ContextCalls["request"], 1>>()(["schema", "timeout"]);
const SEND_OPTIONS = optionsOf<OptionsAt<ContextCalls["send"], 3>>()(["delay"]);
const APPROVAL_OPTIONS = optionsOf<OptionsAt<ContextCalls["approval"], 1>>()(
  ["prompt", "by", "timeout", "allowRejection"],
);
const ALL_OPTIONS = optionsOf<OptionsAt<ContextCalls["all"], 1>>()(["returnExceptions"]);

function startParameters(first: unknown): Parameter[] {
  const isChild = !(typeof first === "function" || first instanceof Promise || first instanceof Pending);
  return isChild ? childParameters(first) : ["call"];
}

checkMethods("ctx", ContextCalls, {
  step: takes("name", "run", STEP_OPTIONS),
  undo: takes("name", "undo", "block", STEP_OPTIONS),
  send: takes("target", "name", "value", SEND_OPTIONS),
  ask: takes("target", "name", "value", RECEIVE_OPTIONS),
  now: takes("name"),
  uuid: takes("name"),
  sleep: takes("name", "time"),
  signal: takes("name", SIGNAL_OPTIONS),
  request: takes("name", RECEIVE_OPTIONS),
  publish: takes("name", "value"),
  emit: takes("value"),
  approval: takes("name", APPROVAL_OPTIONS),
  call: { parameters: (args) => childParameters(args[0]) },
  start: { parameters: (args) => startParameters(args[0]) },
  shield: takes("run"),
  all: takes("list", ALL_OPTIONS),
  first: takes("list"),
  changed: takes("name"),
  restart: takes("input"),
});
