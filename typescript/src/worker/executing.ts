// Whether the workers of this process are executing attempts, and whether the running code belongs to one.
import { AsyncLocalStorage } from "node:async_hooks";
import { emptyContext } from "../base/interpreter.js";
import { captureContext } from "../durable/drivers/places.js";

/** A request can start the worker, and can even be the first to import this package. */
const rootContext = emptyContext();

let count = 0;
const callers = new AsyncLocalStorage<Caller>();

/** Counts an attempt as executing until {@link end}. An async wrapper would cost each task two more promises. */
export class Caller {
  /** The latest attempt that has continued this one's function. */
  successor: Caller | undefined;

  /** `attempt` is undefined after the end. */
  constructor(public attempt: object | undefined) {
    count++;
  }

  /** Makes `execute`, and all that it starts, belong to the attempt. */
  run<Value>(execute: () => Value): Value {
    return callers.run(this, execute);
  }

  end(): void {
    count--;
    this.attempt = undefined; // a shared socket or timer can outlive it
  }
}

/** Runs a task's code in a context of its own, without the AsyncLocalStorage values of a request or another task. */
export function isolated<Value>(run: () => Value): Value {
  return rootContext.runInAsyncScope(captureContext).runInAsyncScope(run);
}

export function isExecuting(): boolean {
  return count > 0;
}

/** Returns a function by which a later attempt makes the code of the running one count as its own. */
export function shareCaller(): () => void {
  const first = callers.getStore();
  return () => {
    if (first) first.successor = callers.getStore();
  };
}

/** The attempt to which the running code belongs. */
export function currentAttempt(): object | undefined {
  const caller = callers.getStore();
  return (caller?.successor ?? caller)?.attempt;
}

export function isInsideTask(): boolean {
  return currentAttempt() !== undefined;
}
