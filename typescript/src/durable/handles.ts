// What a function holds of the calls and branches that it has started.
import { checkMethods, takes } from "../base/arguments.js";
import { invalid, TaskStoppedError } from "../base/errors.js";
import { copyOf } from "../base/json.js";
import { encodeJson } from "../base/values.js";
import { fingerprintOf } from "./digest.js";
import type { Driver } from "./driver.js";
import { checkName, cutName, type Entry } from "./entries.js";
import { Branch, Call, type Wait } from "./machine/calls.js";
import { isCancel, stepOutcome, withdrawal } from "./outcomes.js";
import { type Activity, adopt, Scope } from "./scope.js";

/** Each batch by its promise. `ctx.first` cancels a loser, and `ctx.all` is sure to take the values. */
export const batches = new WeakMap<object, { cancel(): void; noteAwaited(): void }>();

function cancelError(entry: Entry | undefined): Error {
  return new TaskStoppedError(entry?.message || "the task was canceled");
}

/** The error of a call that has ended without a result. */
function interruptionOf(driver: Driver, call: Call): Error | undefined {
  const { key, entry, droppedBy } = call;
  if (droppedBy === "cancel") return cancelError(driver.machine.progress.cancel);
  if (droppedBy === "restart") return driver.restart.endOfWait(key.name);
  if (droppedBy) return withdrawal(call.isAdmitted ? `the wait for the ${key.kind} ${key}` : call.title);
  if (entry?.outcome === "canceled") return cancelError(entry);
  if (entry?.outcome !== "withdrawn") return undefined;
  return withdrawal(`the ${call.isSignal ? "wait for the signal" : key.kind} ${key}`, entry);
}

/** The result of a journal call or a group. The machine learns that the function waits when it is first awaited. */
export class Pending<Value> implements Promise<Value> {
  readonly [Symbol.toStringTag] = "Promise";
  #isResultOfShield = false;
  #promise: Promise<Value> | undefined;

  /** `value` gives the delivered result, or a promise of it. It throws a failure. */
  constructor(
    readonly driver: Driver,
    readonly wait: Wait,
    readonly value: () => unknown,
  ) {}

  /** `outcome` gets a copy of the entry, because the function may change its values. */
  static of<Value>(driver: Driver, call: Call, outcome: (entry: Entry) => unknown): Pending<Value> {
    let copy: Entry | undefined;
    return new Pending(driver, call, () => {
      const interruption = interruptionOf(driver, call);
      if (interruption) throw interruption;
      const entry = call.entry as Entry;
      copy ??= { ...entry, value: copyOf(entry.value), error_fields: copyOf(entry.error_fields) };
      return outcome(copy);
    });
  }

  /** One that never settles, because its call is never made. */
  static never(driver: Driver): Pending<never> {
    return new Pending(driver, new Call({ kind: "sleep", name: "" }), () => undefined);
  }

  /** `ctx.shield` returns it. The shield cannot use `catch`, which would count as awaiting. */
  noteShield(): void {
    this.#isResultOfShield = true;
  }

  /** What the code that awaits it gets, after its delivery. */
  receive(): Value {
    const { machine, errors } = this.driver;
    if (machine.waits.isOvertakenByCancel(this.wait)) throw cancelError(machine.progress.cancel);
    try {
      return this.value() as Value;
    } catch (error) {
      if (this.#isResultOfShield) errors.noteShieldError(error);
      throw error;
    }
  }

  // biome-ignore lint/suspicious/noThenProperty: this class is meant to be awaited
  then<Next = Value, Rescued = never>(
    onValue?: ((value: Value) => Next | PromiseLike<Next>) | null,
    onError?: ((error: unknown) => Rescued | PromiseLike<Rescued>) | null,
  ): Promise<Next | Rescued> {
    this.#promise ??= new Promise<void>((resolve) => {
      this.driver.scopeFor("for the result of another entry");
      this.driver.watch(this.wait, resolve);
    }).then(() => this.receive());
    return this.#promise.then(onValue, onError);
  }

  catch<Rescued = never>(onError?: ((error: unknown) => Rescued | PromiseLike<Rescued>) | null) {
    return this.then(undefined, onError);
  }

  finally(onEnd?: (() => void) | null): Promise<Value> {
    return this.then().finally(onEnd);
  }
}

/** What a handle does with a promise that is no journal call. */
interface Control {
  onResult(): void;
  cancel?(): void;
}

/** A call that `ctx.start` has started. It is not a promise, so `await ctx.start(...)` does not wait for its end. */
export class Started<Value = unknown> {
  readonly #promise: Promise<Value>;
  readonly #control: Control | undefined;

  constructor(promise: Promise<Value>, control?: Control) {
    this.#promise = promise;
    this.#control = control;
  }

  /** Waits for the end, and returns the result or throws the failure. */
  result(): Promise<Value> {
    this.#control?.onResult();
    return this.#promise;
  }

  /**
   * Ends a wait, interrupts a step, or cancels a child. `result()` then throws TaskCanceledError once the work has
   * ended, unless the work got its result first. For a branch it cancels all calls, and later ones throw at once.
   */
  cancel(): void {
    const promise = this.#promise;
    if (promise instanceof Pending) promise.driver.cancel(promise.wait);
    else if (this.#control?.cancel) this.#control.cancel();
    else throw invalid("handle", "stands for a promise, which cannot be canceled", "pass a function to ctx.start");
  }

  /** The task id of a child. It is recorded as a step. */
  id(): Promise<string> {
    return this.#send("id()", "id", {});
  }

  /** Sends a signal to a child, exactly once. It is recorded as a step, which fails if the child has ended. */
  signal(name: string, value?: unknown): Promise<void> {
    checkName(name);
    return this.#send("signal()", `signal:${name}`, { signal: name, value: encodeJson(value, "value") });
  }

  #send<Result>(what: string, suffix: string, message: { signal?: string; value?: unknown }): Promise<Result> {
    const pending = this.#promise;
    const child = pending instanceof Pending && pending.wait instanceof Call ? pending.wait : undefined;
    if (child && !child.isAdmitted) return pending as Promise<never>; // it has started nothing
    if (!(pending instanceof Pending) || child?.key.kind !== "call") {
      throw invalid("handle", `does not stand for a child, so it has no ${what}`);
    }
    const { driver } = pending;
    driver.scopeForNew(what);
    const name = cutName(`${child.key.name}.${suffix}`);
    const fingerprint = fingerprintOf(message);
    const call = driver.call({ kind: "step", name, body: { send: message }, fingerprint, child, isQuiet: true });
    return Pending.of(driver, call, message.signal ? (entry) => void stepOutcome(entry) : stepOutcome);
  }
}

checkMethods("started", Started, { result: takes(), cancel: takes(), id: takes(), signal: takes("name", "value") });

/** The handle of a promise. Its failure counts as unhandled until `result()` is called. */
export function startPromise<Value>(activity: Activity, promise: Promise<Value>, cancel?: () => void): Started<Value> {
  let isHandled = false;
  adopt(promise);
  promise.catch((error) => {
    if (!isHandled && !isCancel(error)) activity.noteRejection(promise, error);
  });
  activity.watchCleanup(promise);
  const onResult = () => {
    isHandled = true;
    activity.noteHandled(promise);
  };
  return new Started(promise, { onResult, cancel });
}

/** Runs a function whose calls can be canceled together. */
export function startBranch(driver: Driver, run: () => unknown): Started {
  const parent = driver.scopeFor("ctx.start");
  const branch = new Branch();
  const promise = new Scope(parent.activity, parent, { branches: [branch] }).run(async () => run());
  return startPromise(parent.activity, promise, () => driver.cancel(branch));
}
