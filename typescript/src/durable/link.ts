import type { TaskRef } from "../base/target.js";
import type * as Api from "../generated/api.js";
import type { Query } from "../http/connection.js";
import type { Answer } from "../reports/advice.js";
import type { Body, Reporter } from "../reports/reporter.js";

/** What a journal needs of its attempt. */
export interface Link {
  readonly task: TaskRef;
  readonly assignment: Api.TaskAssignment;
  readonly reporter: Reporter;
  readonly services: { readonly replaysAlways: boolean; isDraining(): boolean; isFull(): boolean };
  /** Whether the function has an aborted signal. */
  readonly hasSeenStop: boolean;
  /** Sends a report, in order with the others. */
  ask(body: Body, onAnswer: (answer: Answer) => void): void;
  /** Makes sure that the uploads which a part of a report names are still stored. Undefined: nothing to wait for. */
  renewFiles(value: unknown): Promise<void> | undefined;
  readJournal(query: Query, signal: AbortSignal): Promise<Api.JournalPage>;
  /** Aborts the function's signal. */
  interrupt(): void;
  /** Gives the function a new signal, so that the steps that undo its work can run. */
  renewAbortSignal(): void;
  /** Ends the attempt without the function, whose open promises then never settle. */
  abandon(): void;
}
