import { type Duration, milliseconds } from "../base/duration.js";
import { invalid, TaskStoppedError } from "../base/errors.js";
import * as options from "../base/options.js";
import type { Target } from "../base/target.js";
import { encode, encodeJson, JSON_TYPE, type Schema, type Stored, validate } from "../base/values.js";
import { type ArrayCounts, type ChildArray, type ChildOptions, type ChildPlan, childOf } from "./children.js";
import * as entries from "./entries.js";
import type { Journal } from "./journal.js";
import { Group, Signal, Single, type Wait } from "./waits.js";
import { Change, inStep, type RecordBody, Step, Work } from "./work.js";

/** A call that `ctx.start` has started. It is not a promise, so `await ctx.start(...)` does not wait for its end. */
export class Started<Value = unknown> {
  readonly #promise: Promise<Value>;

  constructor(promise: Promise<Value>) {
    this.#promise = promise;
  }

  /** Waits for the end, and returns the result or throws the failure. */
  result(): Promise<Value> {
    return this.#promise;
  }
}

type ResultOf<Member> = Member extends Started<infer Value> ? Value : Awaited<Member>;

/** The winner of `ctx.first` among promises: its place in the list, and its result. */
export type Winner<List extends readonly unknown[]> = {
  [Place in keyof List]: {
    index: Place extends `${infer Index extends number}` ? Index : number;
    value: ResultOf<List[Place]>;
  };
}[number];

/** The result of a journal call. The journal learns that the function waits for it when it is first awaited. */
class Pending<Value> implements Promise<Value> {
  readonly [Symbol.toStringTag] = "Promise";
  #promise: Promise<Value> | undefined;

  constructor(
    readonly journal: Journal,
    readonly wait: Wait,
  ) {}

  // biome-ignore lint/suspicious/noThenProperty: this class is meant to be awaited
  then<Next = Value, Rescued = never>(
    onValue?: ((value: Value) => Next | PromiseLike<Next>) | null,
    onError?: ((error: unknown) => Rescued | PromiseLike<Rescued>) | null,
  ): Promise<Next | Rescued> {
    this.#promise ??= new Promise<Wait>((resolve) => this.journal.addRoot(this.wait, resolve)).then(
      (result) => result.value() as Value,
    );
    return this.#promise.then(onValue, onError);
  }

  catch<Rescued = never>(onError?: ((error: unknown) => Rescued | PromiseLike<Rescued>) | null) {
    return this.then(undefined, onError);
  }

  finally(onEnd?: (() => void) | null): Promise<Value> {
    return this.then().finally(onEnd);
  }
}

/** Waits for all, and then throws a cancel, or else the first failure, unless failures count as results. */
async function allOf(promises: readonly unknown[], returnsErrors: boolean): Promise<unknown[]> {
  const ends = await Promise.allSettled(promises);
  const errors = ends.flatMap((end) => (end.status === "rejected" ? [end.reason] : []));
  const cancel = errors.find((error) => error instanceof TaskStoppedError);
  if (cancel || (errors.length > 0 && !returnsErrors)) throw cancel ?? entries.firstOf(errors);
  return ends.map((end) => (end.status === "fulfilled" ? end.value : end.reason));
}

/** The members of a list for `all` or `first`, with promises in place of handles. */
function promisesOf(list: readonly unknown[]): unknown[] {
  if (!Array.isArray(list)) throw invalid("list", "must be an array of calls or handles");
  return list.map((member) => (member instanceof Started ? member.result() : member));
}

/**
 * The calls of a context that keep a journal. When the function runs again, each returns what it returned before.
 * Names have 1 to 128 bytes and no `#`, and may repeat. A call starts at once, and may be awaited later.
 *
 * A function that waits for long is suspended: its promises never settle, and a later attempt starts from the top.
 * A cancel reaches the function once, as a TaskStoppedError from these calls. It may then make more, to clean up.
 */
export class DurableCalls {
  readonly #source: { readonly journal: Journal };

  constructor(source: { readonly journal: Journal }) {
    this.#source = source;
  }

  /** Inside a step: an idempotency key that is the same for all its tries. Empty elsewhere. */
  get stepKey(): string {
    const step = inStep.getStore();
    if (!step || step.journal.link !== (this.#source as unknown)) return "";
    return `${step.journal.link.assignment.task_id}/${step.journal.generation}/${step.key.name}#${step.key.count}`;
  }

  /**
   * Calls `run` unless its result is recorded, and resolves once the result is durable. An error is retried by `retry`,
   * or else by the task's policy. After the last try this throws StepFailed.
   */
  step<Value>(name: string, run: () => Value, retry: options.RetryOptions = {}): Promise<Stored<Awaited<Value>>> {
    if (typeof run !== "function") throw invalid("run", "must be a function", "write ctx.step(name, () => work())");
    const [policy, unknown] = options.splitRetry(retry);
    options.refuseUnknown(unknown);
    encodeJson(policy, "retry"); // throws here, and not when a try has failed
    const { journal } = this.#source;
    const key = journal.nextKey("step", name);
    if (!journal.ledger.closed.has(key.id)) journal.addWork(new Step(journal, key, run, policy));
    return new Pending(journal, new Single(key, entries.stepOutcome));
  }

  /** Waits for a duration or until a time, without holding a slot. */
  sleep(name: string, time: Duration | Date): Promise<void> {
    const wait =
      time instanceof Date ? { until_at: options.timeText(time, "time") } : { duration_ms: milliseconds(time, "time") };
    return this.#open("sleep", name, { wait }, () => undefined);
  }

  /** Takes the next signal of this name, and returns its value. After `timeout` it returns undefined. */
  signal<Value = unknown>(name: string, how?: { schema?: Schema<unknown, Value>; timeout?: undefined }): Promise<Value>;
  signal<Value = unknown>(
    name: string,
    how: { schema?: Schema<unknown, Value>; timeout?: Duration },
  ): Promise<Value | undefined>;
  signal(
    name: string,
    { schema, timeout, ...unknown }: { schema?: Schema; timeout?: Duration } = {},
  ): Promise<unknown> {
    options.refuseUnknown(unknown);
    const duration_ms = milliseconds(timeout, "timeout");
    const outcome = (entry: entries.Entry) => {
      if (entry.key?.kind !== "signal") return undefined;
      return schema ? validate(schema, entries.valueOfEntry(entry), "signal") : entries.valueOfEntry(entry);
    };
    const { journal } = this.#source;
    const wait = new Signal(journal.nextKey("timeout", name), outcome, journal.seenNumber);
    if (duration_ms !== undefined && !journal.ledger.has(wait.key)) {
      journal.addWork(new Work(journal, wait.key, { wait: { duration_ms } }, wait));
    }
    return new Pending(journal, wait);
  }

  /** Waits for a person's answer. `by` says who may answer; by default, whoever may change the task. */
  approval(
    name: string,
    how: { prompt?: string; by?: readonly string[]; timeout?: Duration } = {},
  ): Promise<entries.Approval> {
    const { prompt, by, timeout, ...unknown } = how;
    options.refuseUnknown(unknown);
    const duration_ms = timeout === undefined ? undefined : Math.max(milliseconds(timeout, "timeout"), 1);
    return this.#open(
      "approval",
      name,
      { wait: { prompt, approvers: by?.slice(), duration_ms } },
      entries.approvalOutcome,
    );
  }

  /** Runs a child plan or definition. */
  call(plan: ChildPlan, how?: ChildOptions): Promise<unknown>;
  /** Runs a child array, and returns its counts. */
  call<Input = unknown>(array: ChildArray<Input>, how?: options.ArrayOptions & ChildOptions): Promise<ArrayCounts>;
  /** Runs a child task, and returns its result. Throws TaskFailedError or TaskCanceledError. */
  call<Input = unknown, Result = unknown>(
    target: Target<Input, Result>,
    input?: NoInfer<Input>,
    how?: options.TaskOptions & ChildOptions,
  ): Promise<Result>;
  call(...args: Parameters<typeof childOf>): Promise<unknown> {
    return this.#call(args);
  }

  /** Makes a handle of any call, as in `ctx.start(ctx.sleep("nap", "1m"))`. */
  start<Value>(call: Promise<Value>): Started<Value>;
  start(plan: ChildPlan, how?: ChildOptions): Started;
  start<Input = unknown>(array: ChildArray<Input>, how?: options.ArrayOptions & ChildOptions): Started<ArrayCounts>;
  /** Like `call`, but returns a handle. */
  start<Input = unknown, Result = unknown>(
    target: Target<Input, Result>,
    input?: NoInfer<Input>,
    how?: options.TaskOptions & ChildOptions,
  ): Started<Result>;
  start(...args: Parameters<typeof childOf>): Started {
    const [call] = args;
    if (typeof call === "function") throw invalid("call", "is a function", 'write ctx.start(ctx.sleep("nap", "1m"))');
    if (call instanceof Promise) call.catch(() => {}); // `result` reports the failure, however late it is called
    return new Started(call instanceof Promise || call instanceof Pending ? call : this.#call(args));
  }

  /**
   * Waits until all have ended, and returns their results or throws the first failure. Unlike `Promise.all`, it wakes a
   * suspended function only once, and not for each result.
   */
  all<const List extends readonly unknown[]>(
    list: List,
    how?: { returnExceptions?: false },
  ): Promise<{ -readonly [Place in keyof List]: ResultOf<List[Place]> }>;
  /** `returnExceptions` puts failures among the results. A cancel is still thrown. */
  all<const List extends readonly unknown[]>(
    list: List,
    how: { returnExceptions: boolean },
  ): Promise<{ -readonly [Place in keyof List]: ResultOf<List[Place]> | Error }>;
  all(list: readonly unknown[], { returnExceptions = false, ...unknown } = {}): Promise<unknown[]> {
    options.refuseUnknown(unknown);
    const promises = promisesOf(list);
    const waits = this.#waitsOf(promises);
    if (!waits) return allOf(promises, returnExceptions);
    const values = () => waits.map(async (wait) => wait.value());
    return new Pending(this.#source.journal, new Group(waits, true, () => allOf(values(), returnExceptions)));
  }

  /** Returns the handle that ends first, also if it has failed. The others go on, and a losing signal is not taken. */
  first<const List extends readonly Started[]>(handles: List): Promise<List[number]>;
  /** The same for promises. It returns the winner's place and result, or throws its failure. */
  first<const List extends readonly unknown[]>(list: List): Promise<Winner<List>>;
  first(list: readonly unknown[]): Promise<unknown> {
    const promises = promisesOf(list);
    if (promises.length === 0) throw invalid("list", "must not be empty");
    const handles = list.every((member) => member instanceof Started) ? [...list] : undefined;
    const won = async (index: number, value: () => unknown) => {
      if (!handles) return { index, value: await value() };
      await allOf([Promise.resolve().then(value)], true); // throws a cancel
      return handles[index];
    };
    const waits = this.#waitsOf(promises);
    if (waits) {
      const outcome = ({ winner }: Group) => won(waits.indexOf(winner as Wait), () => winner?.value());
      return new Pending(this.#source.journal, new Group(waits, false, outcome));
    }
    const ends = promises.map((promise, index) => Promise.allSettled([promise]).then(() => index));
    return Promise.race(ends).then((index) => won(index, () => promises[index]));
  }

  /** Guards new code: false in runs that had passed this point before the call was added, and true in all others. */
  changed(name: string): Promise<boolean> {
    const { journal } = this.#source;
    const key = journal.nextKey("step", name);
    if (!journal.ledger.closed.has(key.id)) journal.addWork(new Change(journal, key));
    return new Pending(journal, new Single(key, entries.stepOutcome));
  }

  /** Begins again under the same id, with an empty journal and this input. Signals that were not taken move over. */
  restart(input?: unknown): Promise<never> {
    const { value, contentType = JSON_TYPE } = encode(input, "payload");
    const { journal } = this.#source;
    journal.restart({ payload: value, content_type: contentType });
    return new Pending(journal, new Group([], true, () => undefined)); // nothing is handed over any more
  }

  #call(args: Parameters<typeof childOf>): Promise<unknown> {
    const { name, call, outcome } = childOf(...args);
    return this.#open("call", name, { call }, outcome);
  }

  #open<Value>(kind: entries.Kind, name: string, body: RecordBody, outcome: Single["outcome"]): Promise<Value> {
    const { journal } = this.#source;
    // The copy cannot be changed by the function before it is sent, and a mistake in it is thrown here.
    const snapshot = Object.fromEntries(Object.entries(body).map(([field, part]) => [field, encodeJson(part, field)]));
    const key = journal.nextKey(kind, name);
    if (!journal.ledger.has(key)) journal.addWork(new Work(journal, key, snapshot));
    return new Pending(journal, new Single(key, outcome));
  }

  /** Undefined if the list holds promises of the function's own. */
  #waitsOf(list: readonly unknown[]): Wait[] | undefined {
    const { journal } = this.#source;
    const waits = list.flatMap((one) => (one instanceof Pending && one.journal === journal ? [one.wait] : []));
    return waits.length === list.length ? waits : undefined;
  }
}
