import type * as Api from "../generated/api.js";
import { type Entry, FIRST_CANCEL, Key } from "./entries.js";

type Source = Partial<Pick<Api.JournalPage, "last_number" | "is_cancel_pending" | "now_at">>;

/**
 * A worker's copy of one journal, by the ids of its keys.
 *
 * `closed` has no holes up to `knownNumber`. An entry that arrives ahead of others is held back, or the function could
 * see it earlier than a replay would.
 */
export class Ledger {
  readonly closed = new Map<string, Entry>();
  readonly open = new Map<string, Entry>();
  /** When open entries are due, by `performance.now()`. */
  readonly due = new Map<string, number>();
  knownNumber = 0;
  lastNumber = 0;
  /** The highest number of an entry that a cancel has closed. */
  canceledNumber = 0;
  firstCanceledNumber = 0;
  readonly #early = new Map<string, Entry>();
  #pendingSince = -1;

  /** Whether the task was canceled, and no entry says so yet. */
  get isCancelPending(): boolean {
    return this.#pendingSince >= this.canceledNumber;
  }

  /** Whether a cancel closes an entry that the function asked for when it had seen this number. */
  cancels(seenNumber: number): boolean {
    return this.isCancelPending || seenNumber < this.firstCanceledNumber;
  }

  /** A cancel was pending when the journal ended at this number. Answers can overtake each other. */
  noteCancel(lastNumber: number): void {
    this.#pendingSince = Math.max(this.#pendingSince, lastNumber);
  }

  has(key: Key): boolean {
    return this.hasEnded(key) || this.open.has(key.id);
  }

  /** Whether the node has closed an entry, even if it is still held back. */
  hasEnded({ id }: Key): boolean {
    return this.closed.has(id) || this.#early.has(id);
  }

  /** Takes in a page that continues from `knownNumber` or earlier. Returns the ids that it has closed. */
  addPage(page: Api.JournalPage): string[] {
    const complete = page.entries.reduce((highest, entry) => Math.max(highest, entry.number), 0);
    return this.#add(page.entries, complete, page);
  }

  /** The same for the answer to a record. */
  addAnswer(answer: Api.JournalAnswer, isQuiet: boolean): string[] {
    const entries = answer.entry ? [...answer.closed, answer.entry] : answer.closed;
    return this.#add(entries, isQuiet ? 0 : answer.known_number, answer);
  }

  #add(entries: Entry[], complete: number, { last_number = 0, is_cancel_pending, now_at }: Source): string[] {
    for (const entry of entries) {
      const { id } = Key.of(entry);
      if (this.closed.has(id)) continue;
      (entry.number ? this.#early : this.open).set(id, entry);
      if (entry.outcome === "canceled") {
        this.canceledNumber = Math.max(this.canceledNumber, entry.number);
        this.firstCanceledNumber = Math.min(this.firstCanceledNumber || entry.number, entry.number);
      }
      if (entry.number) continue;
      if (entry.due_at && now_at) this.due.set(id, performance.now() + Date.parse(entry.due_at) - Date.parse(now_at));
      else this.due.delete(id);
    }
    this.lastNumber = Math.max(this.lastNumber, last_number);
    if (is_cancel_pending) this.noteCancel(last_number);
    return complete > this.knownNumber ? this.#closeUpTo(complete) : [];
  }

  #closeUpTo(number: number): string[] {
    this.knownNumber = number;
    const ids = [];
    let firstCancel: Entry | undefined;
    for (const [id, entry] of this.#early) {
      if (entry.number > number) continue;
      for (const map of [this.#early, this.open, this.due]) map.delete(id);
      this.closed.set(id, entry);
      ids.push(id);
      if (entry.outcome === "canceled" && !(firstCancel && firstCancel.number < entry.number)) firstCancel = entry;
    }
    if (!firstCancel || this.closed.has(FIRST_CANCEL.id)) return ids;
    this.closed.set(FIRST_CANCEL.id, firstCancel);
    return [...ids, FIRST_CANCEL.id];
  }
}
