import type { TaskRef } from "../../base/target.js";
import type * as Api from "../../generated/api.js";
import type { Query } from "../../http/connection.js";
import type { Answer } from "../../reports/advice.js";
import type { Body, Reporter } from "../../reports/reporter.js";
import type { Activity, StepTry } from "../drivers/places.js";
import type { Key } from "../entries.js";
import type { Finding } from "../machine/findings.js";
import type { Policy } from "../machine/policy.js";

/** What a worker wants to know of the tries of steps, to deal with those that hang. */
export interface TryWatch {
  /** Whether a try that ignores its task's cancel is abandoned. A drill waits for it. */
  readonly abandonsCanceled: boolean;
  /** Calls `body`, which runs the try up to its first `await`. */
  run(link: Link, step: StepTry, body: () => unknown): Promise<unknown>;
  /** The try has ignored its timeout so far, and its attempt waits for it to succeed. */
  noteLate(link: Link, step: StepTry): void;
  /** The try has ignored its signal for too long. `isAwaited`: the attempt waits for it all the same. */
  noteHung(link: Link, step: StepTry, isAwaited: boolean): void;
  noteEnded(step: StepTry): void;
}

/** What a replayer needs of its attempt. A worker, a dry run and a direct call each implement this. */
export interface Link {
  /** This attempt, or the latest one that has continued its function. */
  readonly current: Link;
  readonly task: TaskRef;
  readonly assignment: Api.TaskAssignment;
  readonly policy: Policy;
  readonly reporter: Reporter;
  readonly services: {
    isDraining(): boolean;
    isFull(): boolean;
    readonly isMemoryShort?: boolean;
    readonly tries?: TryWatch;
    readonly around?: unknown;
    /** Whether the worker could send one more held end even if the event loop blocks. */
    readonly canHoldEnd?: boolean;
  };
  readonly activity: Activity;
  /** Whether the function has read its abort signal, and that signal is aborted. */
  readonly hasSeenStop: boolean;
  /** Whether the worker could keep the function in memory, and nothing ties the function to this attempt. */
  readonly canKeep: boolean;
  /** Whether the task has no retry left. */
  readonly isLast: boolean;
  readonly hasBegunUndo: boolean;
  /** Sends a report, in order with the others. With `mark`, it is a held end. */
  ask(body: Body, onAnswer: (answer: Answer) => void, mark?: Api.HeldEnd): void;
  /** Writes a line of the runtime to the task's log. */
  log(message: string): void;
  /** Like `log`, but warns that the function may not do what its code says. A dry run counts that against the code. */
  warn(message: string): void;
  /** Writes a warning to the worker's log. Use this when the task's log has closed. */
  warnLate(message: string): void;
  /** Like `warn`, for a finding. A bug also comes in the attempt's last report. */
  noteFinding(finding: Finding): void;
  /** Makes sure that the uploads which a part of a report names are still stored. Undefined: nothing to wait for. */
  renewFiles(value: unknown): Promise<void> | undefined;
  readJournal(query: Query, signal: AbortSignal): Promise<Api.JournalPage>;
  /** Aborts the signal that the function has outside steps. */
  interrupt(): void;
  /** Gives the function a new signal, so that the steps that undo its work can run. */
  renewAbortSignal(): void;
  /** Ends the function as if it had thrown this. */
  raise(error: unknown): void;
  /** Ends the attempt without the function, whose open promises then never settle. */
  abandon(): void;
  /** Waits for these entries in a direct call, which is never suspended. */
  waitInPlace?(keys: readonly Key[]): void;
  /** Gives a direct call the task function of a child, because a record names only its type. */
  noteChild?(task: TaskRef): void;
}
