import { isWorkflow, type TaskRef } from "../base/target.js";

/**
 * Learns which task types are durable functions. Their code is followed from its first line, which slows down all
 * promises of the process. Nothing marks a `task` as durable, so the first attempts of a type are followed on trial.
 */
export class FunctionTypes {
  readonly #hasUsedJournal = new Map<string, boolean>();

  hasUsedJournal(type: string): boolean {
    return this.#hasUsedJournal.get(type) === true;
  }

  /** The second parameter of a handler is the context. */
  mayUseJournal(task: TaskRef): boolean {
    return isWorkflow(task) || (this.#hasUsedJournal.get(task.type) ?? (task.handler?.length ?? 0) >= 2);
  }

  noteJournal(type: string): void {
    this.#hasUsedJournal.set(type, true);
  }

  notePlain(type: string): void {
    if (!this.#hasUsedJournal.has(type)) this.#hasUsedJournal.set(type, false);
  }
}
