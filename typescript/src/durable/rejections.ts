// Node.js ends the process when a promise is rejected before anything awaits it. That happens to a durable function's
// background branch on a cancel, and to a branch that fails before the function gets to await it. Every replay would
// repeat the crash, and take the other tasks of that worker with it.
import { TaskStoppedError } from "../base/errors.js";
import { failedNumber } from "./entries.js";

let holders = 0;

function onRejection(reason: unknown): void {
  if (reason instanceof TaskStoppedError || failedNumber(reason, true) > 0) return;
  // Any listener replaces the default handling. Unless the program has chosen its own, this restores it.
  const flags = `${process.env.NODE_OPTIONS} ${process.execArgv.join(" ")}`;
  const hasOtherMode = /--unhandled[-_]rejections[= ](warn|none|strict)/.test(flags);
  if (process.listenerCount("unhandledRejection") === 1 && !hasOtherMode) throw reason;
}

/** Keeps the errors of journal calls from ending the process, until the returned function is called. */
export function tolerateJournalErrors(): () => void {
  if (holders++ === 0) process.on("unhandledRejection", onRejection);
  return () => {
    if (--holders === 0) process.off("unhandledRejection", onRejection);
  };
}
