// What a function holds of the calls and branches that it has started.
import { checkMethods, takes } from "../base/arguments.js";
import { invalid } from "../base/errors.js";
import { encodeJson } from "../base/values.js";
import { Call, type Caller, type Request } from "./caller.js";
import { checkName, cutName, isCancel, stepOutcome } from "./entries.js";
import { type Activity, adopt, type Branch, Scope } from "./scope.js";
import type { Wait } from "./waits.js";
import { Send } from "./work.js";

/** The result of a journal call. The journal learns that the function waits for it when it is first awaited. */
export class Pending<Value> implements Promise<Value> {
  readonly [Symbol.toStringTag] = "Promise";
  /** Whether `ctx.shield` has returned it. The shield cannot use `catch`, which would count as awaiting. */
  isResultOfShield = false;
  #promise: Promise<Value> | undefined;

  /** `source` is the call, or the members of a group. A call that has started nothing has none. */
  constructor(
    readonly caller: Caller,
    readonly wait: Wait,
    readonly source?: Call | readonly Pending<unknown>[],
  ) {}

  static of<Value>(caller: Caller, request: Request): Pending<Value> {
    const call = caller.issue(request);
    return call instanceof Call ? new Pending(caller, call.work.wait, call) : new Pending(caller, call);
  }

  // biome-ignore lint/suspicious/noThenProperty: this class is meant to be awaited
  then<Next = Value, Rescued = never>(
    onValue?: ((value: Value) => Next | PromiseLike<Next>) | null,
    onError?: ((error: unknown) => Rescued | PromiseLike<Rescued>) | null,
  ): Promise<Next | Rescued> {
    this.#promise ??= new Promise<Wait>((resolve) => {
      this.caller.scopeFor("for the result of another entry");
      this.caller.journal.addRoot(this.wait, resolve);
    }).then((result) => {
      try {
        return result.value() as Value;
      } catch (error) {
        if (this.isResultOfShield) this.caller.journal.losses.noteShieldError(error);
        throw error;
      }
    });
    return this.#promise.then(onValue, onError);
  }

  catch<Rescued = never>(onError?: ((error: unknown) => Rescued | PromiseLike<Rescued>) | null) {
    return this.then(undefined, onError);
  }

  finally(onEnd?: (() => void) | null): Promise<Value> {
    return this.then().finally(onEnd);
  }

  cancel(from: Scope): void {
    for (const part of [this.source ?? []].flat()) part.cancel(from);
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
    if (promise instanceof Pending) promise.cancel(promise.caller.scopeForNew("cancel()"));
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
    if (pending instanceof Pending && !pending.source) return pending as Promise<Result>; // it has started nothing
    const about = pending instanceof Pending ? pending.source : undefined;
    if (!(pending instanceof Pending && about instanceof Call && about.work.key.kind === "call")) {
      throw invalid("handle", `does not stand for a child, so it has no ${what}`);
    }
    pending.caller.scopeForNew(what);
    return Pending.of(pending.caller, {
      kind: "step",
      name: cutName(`${about.work.key.name}.${suffix}`),
      args: message,
      about,
      outcome: message.signal ? (entry) => void stepOutcome(entry) : stepOutcome,
      work: (wait, origin) => {
        about.work.isNeeded = true;
        return new Send(about.work, wait, origin, message);
      },
    });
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
    activity.unhandled.delete(promise);
  };
  return new Started(promise, { onResult, cancel });
}

/** Runs a function whose calls can be canceled together. */
export function startBranch(caller: Caller, run: () => unknown): Started {
  const parent = caller.scopeFor("ctx.start");
  const branch: Branch = { calls: [], canceledFrom: new Set() };
  const promise = new Scope(parent.activity, parent, { branch }).run(async () => run());
  return startPromise(parent.activity, promise, () => {
    const from = caller.scopeForNew("cancel()");
    branch.canceledFrom.add(from);
    for (const call of branch.calls) call.cancel(from);
  });
}
