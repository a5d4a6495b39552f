// Just enough of a node to answer the workflow machine.
import { type Entry, Key } from "../../src/durable/entries.js";
import type { Page } from "../../src/durable/machine/journal_copy.js";
import type * as Api from "../../src/generated/api.js";
import type { Answer } from "../../src/reports/advice.js";

export class ModelNode {
  readonly #entries = new Map<string, Entry>();
  readonly #closed: Entry[] = [];
  #isCancelPending = false;

  page(): Page {
    return { entries: [...this.#entries.values()], ...this.#summary() };
  }

  cancel(): void {
    this.#isCancelPending = true;
  }

  close(key: Key, end: { outcome?: string }): void {
    const entry = { ...this.#entries.get(key.id), ...end, key: key.toJSON(), number: this.#closed.length + 1 } as Entry;
    this.#entries.set(key.id, entry);
    this.#closed.push(entry);
    this.#isCancelPending &&= end.outcome !== "canceled";
  }

  signal(name: string): void {
    const earlier = this.#closed.filter(({ key }) => key.kind === "signal" && key.name === name);
    this.close(new Key("signal", name, earlier.length + 1), { outcome: "completed" });
  }

  answer(record: Api.JournalRecord, retries: boolean): Answer {
    const entry = record.key && this.#apply(Key.of(record as Entry), record, retries);
    const news = { closed: this.#closed.slice(record.known_number), known_number: this.#closed.length };
    return { journal: { entry, ...(record.is_quiet ? {} : news), ...this.#summary() } as Api.JournalAnswer };
  }

  #apply(key: Key, record: Api.JournalRecord, retries: boolean): Entry | undefined {
    const { digest, position, is_marker, is_memo, is_inserted, is_shielded, step, undo, wait } = record;
    const kept = { digest, position, is_marker, is_memo, is_inserted, is_shielded, undo, prompt: wait?.prompt };
    const opened = { key: record.key, number: 0, ...kept } as Entry;
    const entry = this.#entries.get(key.id) ?? opened;
    if (entry.number) return entry;
    this.#entries.set(key.id, entry);
    const tries = step?.try_number ?? 1;
    if (record.withdraw) this.close(key, { outcome: "withdrawn" });
    else if (retries && step?.outcome === "failed") this.#entries.set(key.id, { ...entry, tries });
    else if (step) this.close(key, step);
    return this.#entries.get(key.id);
  }

  #summary(): Page {
    return { last_number: this.#closed.length, is_cancel_pending: this.#isCancelPending };
  }
}
