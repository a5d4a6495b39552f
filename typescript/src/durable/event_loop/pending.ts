// The promises that journal calls give to a function. Awaiting one watches its call in the machine.
import { TaskStoppedError } from "../../base/errors.js";
import { copyOf } from "../../base/json.js";
import { backdate, traceError } from "../drivers/places.js";
import type { Replayer } from "../drivers/replayer.js";
import type { Entry } from "../entries.js";
import { Call, type Wait } from "../machine/calls.js";
import { withdrawal } from "../results/values.js";

function cancelError(entry: Entry | undefined): Error {
  return new TaskStoppedError(entry?.message || "the task was canceled");
}

/** The error of a call that has ended without a result. */
function interruptionOf(replayer: Replayer, call: Call): Error | undefined {
  const { key, entry, droppedBy } = call;
  if (droppedBy === "cancel") return cancelError(replayer.machine.metCancel);
  if (droppedBy === "restart") return replayer.restart.endOfWait(key.name);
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
    readonly replayer: Replayer,
    readonly wait: Wait,
    readonly value: () => unknown,
  ) {}

  /** The promise of one call. `outcome` gets a copy of the entry, because the function may change its values. */
  static of<Value>(replayer: Replayer, call: Call, outcome: (entry: Entry) => unknown): Pending<Value> {
    let copy: Entry | undefined;
    return new Pending(replayer, call, () => {
      const interruption = interruptionOf(replayer, call);
      if (interruption) throw interruption;
      const entry = call.entry as Entry;
      copy ??= { ...entry, value: copyOf(entry.value), error_fields: copyOf(entry.error_fields) };
      return outcome(copy);
    });
  }

  /** A promise that never settles, because its call is never made. */
  static never(replayer: Replayer): Pending<never> {
    return new Pending(replayer, new Call({ kind: "sleep", name: "" }), () => undefined);
  }

  /** Marks this as the result of `ctx.shield`, so that its error is noted. A `catch` there would count as awaiting. */
  noteShield(): void {
    this.#isResultOfShield = true;
  }

  /** The value for the code that awaits this promise, once the result is delivered. Throws a failure or a cancel. */
  receive(): Value {
    const { machine, functionEnd, link } = this.replayer;
    if (machine.isOvertakenByCancel(this.wait)) throw cancelError(machine.metCancel);
    try {
      const value = this.value();
      if (value instanceof Promise) value.catch((error) => traceError(error, link.activity));
      return value as Value;
    } catch (error) {
      traceError(error, link.activity);
      if (this.#isResultOfShield) functionEnd.noteShieldError(error);
      throw error;
    }
  }

  // biome-ignore lint/suspicious/noThenProperty: this class is meant to be awaited
  then<Next = Value, Rescued = never>(
    onValue?: ((value: Value) => Next | PromiseLike<Next>) | null,
    onError?: ((error: unknown) => Rescued | PromiseLike<Rescued>) | null,
  ): Promise<Next | Rescued> {
    this.replayer.races.noteRead(this.wait);
    this.#promise ??= new Promise<void>((resolve) => {
      this.replayer.scopeFor("for the result of another entry");
      this.replayer.watch(this.wait, resolve);
    }).then(() => this.receive());
    return backdate(this.#promise.then(onValue, onError), this.wait.madeAt);
  }

  catch<Rescued = never>(onError?: ((error: unknown) => Rescued | PromiseLike<Rescued>) | null) {
    return this.then(undefined, onError);
  }

  finally(onEnd?: (() => void) | null): Promise<Value> {
    return this.then().finally(onEnd);
  }
}
