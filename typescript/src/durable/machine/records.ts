// The records that an attempt sends, and the notes that travel with them.
import type * as Api from "../../generated/api.js";
import { Key } from "../entries.js";
import type { Call } from "./calls.js";
import type { JournalCopy } from "./journal_copy.js";
import type { Action, Send } from "./protocol.js";
import type { Signals } from "./signals.js";

/**
 * Sends records, and tracks the unanswered ones. At most one of those asks for news, which is the list of entries that
 * have closed meanwhile. Otherwise a thousand answers would each list the others.
 */
export class Records {
  readonly #unanswered = new Set<Send>();
  #lastId = 0;
  /** The id of the record that asks for news, or 0. */
  #newsId = 0;
  /** The ids of the records that carry only published values. */
  readonly #updateIds = new Set<number>();
  /** The published values that the next record takes along. */
  #staged: Api.JournalNote | undefined;
  readonly #toldSignals = new Map<string, number>();

  constructor(
    private readonly journal: JournalCopy,
    private readonly signals: Signals,
    private readonly actions: { push(action: Action): void },
  ) {}

  /** How many records are on their way. */
  get unanswered(): number {
    return this.#unanswered.size;
  }

  /** Whether all unanswered records are replies, an entity's states or memos, whose entries close at once. */
  get hasOnlyAnswers(): boolean {
    return [...this.#unanswered].every(({ call, record }) => call?.spec.isAnswer || record.is_memo);
  }

  awaits(send: Send): boolean {
    return this.#unanswered.has(send);
  }

  /** Stops waiting for the node's answers. Returns the keys of those records. */
  forget(): Key[] {
    const sends = [...this.#unanswered];
    for (const send of sends) this.answered(send, false);
    return sends.map(({ record }) => Key.of(record));
  }

  get isPublishing(): boolean {
    return this.#updateIds.size > 0;
  }

  /** Completes and sends a record. The answer to a quiet one lists no other entries. Returns the id of its Send. */
  send(record: Api.JournalRecord, call: Call | undefined, wantsQuiet: boolean, { hasNote = true } = {}): number {
    const id = ++this.#lastId;
    if (wantsQuiet || this.#newsId) {
      record.is_quiet = true;
    } else {
      record.known_number = this.journal.knownNumber;
      this.#newsId = id;
    }
    this.#ask({ type: "send", id, record, note: hasNote ? this.#takeNote() : undefined, call });
    return id;
  }

  /** Sends a record whose answer does not matter. */
  tell(record: Api.JournalRecord): void {
    this.actions.push({ type: "send", id: 0, record });
  }

  /** Asks for the entries that quiet answers have left out. */
  catchUp(): void {
    if (!this.#newsId && this.journal.lastNumber > this.journal.knownNumber) this.send({}, undefined, false);
  }

  answered(send: Send, isRefused: boolean): void {
    const { id } = send;
    if (isRefused) this.#toldSignals.clear(); // the node has ignored the record's note too
    this.#unanswered.delete(send);
    if (id === this.#newsId) this.#newsId = 0;
    else this.#updateIds.delete(id);
  }

  /** Keeps the last of these notes for the next record, and sends the others ahead. */
  stage(updates: readonly Api.JournalNote[]): void {
    for (const update of updates) {
      this.sendStaged();
      this.#staged = update;
    }
  }

  /** Sends the published values that no record has taken along. */
  sendStaged(): void {
    if (!this.#staged) return;
    const id = ++this.#lastId;
    this.#updateIds.add(id);
    this.#ask({ type: "send", id, record: { is_quiet: true }, note: this.#staged });
    this.#staged = undefined;
  }

  /** The note for the attempt's last report, which names all taken signals again. */
  lastNote(): Api.JournalNote | undefined {
    this.#toldSignals.clear();
    return this.#takeNote();
  }

  #ask(send: Send): void {
    this.#unanswered.add(send);
    this.actions.push(send);
  }

  #takeNote(): Api.JournalNote | undefined {
    const staged = this.#staged;
    this.#staged = undefined;
    if (!this.signals.hasTaken) return staged;
    const untold = this.signals.kept().filter(([name, count]) => count > (this.#toldSignals.get(name) ?? 0));
    if (untold.length === 0) return staged;
    for (const [name, count] of untold) this.#toldSignals.set(name, count);
    return { taken_signals: untold.map(([name, count]) => ({ kind: "signal", name, count })), ...staged };
  }
}
