// Sends the values that a task publishes. A workflow's values travel with its journal's records instead.
import { Published } from "../durable/machine/published.js";
import type * as Api from "../generated/api.js";
import type { Body } from "../reports/reporter.js";

/** Sends changes at the next turn of the event loop. They gather while earlier ones are on their way. */
export class TaskPublisher {
  readonly #published = new Published();
  #isSending = false;
  #isClosed = false;

  constructor(private readonly ask: (body: Body) => Promise<void>) {}

  /** Takes a value's JSON. Throws beyond the limits. */
  set(name: string, text: string): void {
    this.#published.set(name, text);
    if (this.#isSending) return;
    this.#isSending = true;
    setImmediate(() => void this.#sendChanges());
  }

  /** Adds the unsent changes to the attempt's last report. */
  close(report: Body): Body {
    this.#isClosed = true;
    const notes = report.returned ? [] : this.#published.take(0);
    const journal = notes.pop();
    void this.#send(notes);
    return journal ? { ...report, journal } : report;
  }

  async #sendChanges(): Promise<void> {
    while (this.#published.hasChanges && !this.#isClosed) await this.#send(this.#published.take(0));
    this.#isSending = false;
  }

  #send(notes: Api.JournalNote[]): Promise<unknown> {
    return Promise.all(notes.map((journal) => this.ask({ record: { is_quiet: true }, journal })));
  }
}
