// Whether the workers of this process are executing attempts, and whether the running code belongs to one.
import { AsyncLocalStorage } from "node:async_hooks";
import { emptyContext, usesPromiseHooks } from "../base/interpreter.js";
import { hasEdition, type TaskRef } from "../base/target.js";
import { captureContext, currentScope, IDLE_MS } from "../durable/drivers/places.js";

/** A request can start the worker, and can even be the first to import this package. */
const rootContext = emptyContext();

interface Caller {
  /** Undefined after the attempt's end. */
  attempt: object | undefined;
  /** The latest attempt that has continued this one's function. */
  successor?: Caller;
}

let count = 0;
/** Only apps need it. Before Node.js 24 it slows down all promises of the process, so it is disabled while idle. */
let callers: AsyncLocalStorage<Caller> | undefined;
let idleTimer: NodeJS.Timeout | undefined;

/** No code is inside a task now. A kept entity's promises hold their caller, and the next `run` shows it again. */
function disableIfIdle(): void {
  if (count === 0) callers?.disable();
}

function disableLater(): void {
  idleTimer = idleTimer?.refresh() ?? rootContext.runInAsyncScope(() => setTimeout(disableIfIdle, IDLE_MS).unref());
}

export async function whileExecuting<Value>(attempt: object, execute: () => Promise<Value>): Promise<Value> {
  const caller: Caller = { attempt };
  count++;
  try {
    return await (callers ? callers.run(caller, execute) : execute());
  } finally {
    if (--count === 0 && callers && usesPromiseHooks(callers)) disableLater();
    caller.attempt = undefined; // a shared socket or timer can outlive it
  }
}

/** Runs an app's code in a context of its own, without the AsyncLocalStorage values of a request or another task. */
export function isolated<Value>(task: TaskRef, run: () => Value): Value {
  if (!hasEdition(task)) return run();
  return rootContext.runInAsyncScope(captureContext).runInAsyncScope(run);
}

export function isExecuting(): boolean {
  return count > 0;
}

/** Makes {@link isInsideTask} work for the attempts that begin from now on. */
export function followCallers(): void {
  callers ??= new AsyncLocalStorage();
}

/** Returns a function by which a later attempt makes the code of the running one count as its own. */
export function shareCaller(): () => void {
  const first = callers?.getStore();
  return () => {
    if (first) first.successor = callers?.getStore();
  };
}

function callingAttempt(): object | undefined {
  const caller = callers?.getStore();
  return (caller?.successor ?? caller)?.attempt;
}

export function isInsideTask(): boolean {
  return callingAttempt() !== undefined;
}

/** The attempt to which the running code belongs. Without {@link followCallers}, only followed code has one. */
export function currentAttempt(): object | undefined {
  const activity = currentScope()?.activity;
  return callingAttempt() ?? (activity?.isFollowed ? activity.owner : undefined);
}
