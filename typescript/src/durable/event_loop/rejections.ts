// Keeps the unhandled rejections of durable functions from ending the process.
//
// Node.js ends the process when a promise is rejected before anything awaits it. That happens to a durable function's
// background branch on a cancel, and to a branch that fails before the function gets to await it. Every replay would
// repeat the crash, and take the other tasks of that worker with it.
import { consoleLogger } from "../../base/logger.js";
import { adopt, scopeOf, suspects, watchHandling } from "../drivers/places.js";
import { failedNumber, isCancel } from "../results/values.js";

let holders = 0;

function onRejection(reason: unknown, promise: object): void {
  if (isCancel(reason)) return;
  const scope = adopt(promise, reason);
  if (scope && !scope.step) {
    watchHandling(promise);
    scope.activity.noteRejection(promise, reason);
    return;
  }
  const [suspect, another] = scope ? [] : suspects();
  if (another) consoleLogger.error?.("an error of a promise that nobody awaits was not handled", reason);
  else if (suspect) suspect.owner.logBranchError(reason);
  else if (failedNumber(reason, true) === 0) handleAsUsual(reason);
}

/** Throws the error as Node.js would without our listener, unless the program has chosen its own handling. */
function handleAsUsual(reason: unknown): void {
  const flags = `${process.env.NODE_OPTIONS} ${process.execArgv.join(" ")}`;
  const hasOtherMode = /--unhandled[-_]rejections[= ](warn|none|strict)/.test(flags);
  if (process.listenerCount("unhandledRejection") === 1 && !hasOtherMode) throw reason;
}

/** Notes that a rejected promise is handled after all. It is the last argument, as Deno passes the reason first. */
function onHandled(...args: unknown[]): void {
  const promise = args.at(-1) as object;
  scopeOf(promise)?.activity.noteHandled(promise);
}

/** Keeps the errors of durable functions from ending the process, until the returned function is called. */
export function tolerateJournalErrors(): () => void {
  if (holders++ === 0) process.on("unhandledRejection", onRejection).on("rejectionHandled", onHandled);
  return () => {
    if (--holders === 0) process.off("unhandledRejection", onRejection).off("rejectionHandled", onHandled);
  };
}
