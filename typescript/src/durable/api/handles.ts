// What a function holds of the calls and branches that it has started.
import { checkMethods, takes } from "../../base/arguments.js";
import { invalid } from "../../base/errors.js";
import { encodeJson } from "../../base/values.js";
import { fingerprintOf } from "../digests.js";
import { type Activity, adopt, Scope } from "../drivers/places.js";
import type { Replayer } from "../drivers/replayer.js";
import { checkName, cutName } from "../entries.js";
import { Pending } from "../event_loop/pending.js";
import { Branch, Call } from "../machine/calls.js";
import { isCancel, stepOutcome } from "../results/values.js";
import { branchOf } from "./siblings.js";

/** The batches by their promises, so that `ctx.first` can cancel a loser, and `ctx.all` can mark one as awaited. */
export const batches = new WeakMap<object, { cancel(): void; noteAwaited(): void }>();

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
    if (promise instanceof Pending) promise.replayer.cancel(promise.wait);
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
    const { replayer } = pending;
    replayer.scopeFor(what);
    const name = cutName(`${child.key.name}.${suffix}`);
    const fingerprint = fingerprintOf(message);
    const call = replayer.call({ kind: "step", name, body: { send: message }, fingerprint, child, isQuiet: true });
    return Pending.of(replayer, call, message.signal ? (entry) => void stepOutcome(entry) : stepOutcome);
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
    activity.owner.replayer.races.noteJoined();
  };
  return new Started(promise, { onResult, cancel });
}

/** Runs a function whose calls can be canceled together. */
export function startBranch(replayer: Replayer, run: () => unknown): Started {
  const parent = replayer.scopeFor("ctx.start");
  const branch = new Branch();
  const promise = new Scope(parent.activity, parent, { branches: [branch] }).run(async () => run());
  replayer.strays.noteStart(promise, branch);
  branchOf.set(promise, branch);
  return startPromise(parent.activity, promise, () => replayer.cancel(branch));
}
