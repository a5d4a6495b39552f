// A journal's exchange with the node: it sends records, and keeps the ledger up to date.
import { setTimeout as sleep } from "node:timers/promises";
import type * as Api from "../generated/api.js";
import type { Answer } from "../reports/advice.js";
import { finalFailure } from "../reports/failures.js";
import type { Key } from "./entries.js";
import type { Waits } from "./waits.js";
import { Change, type RecordBody, type Work, type WorkJournal } from "./work.js";

const POLL_PAUSE_MS = 20;

interface RecorderJournal extends WorkJournal {
  readonly waits: Waits;
  stop(): void;
  /** The ledger may have changed. */
  heed(): void;
}

export class Recorder {
  readonly #toldSignals = new Map<string, number>();
  #loudRecords = 0;
  #poll: AbortController | undefined;

  constructor(readonly journal: RecorderJournal) {}

  /** Whether the node has entries that no answer under way will list. */
  get isBehind(): boolean {
    const { ledger } = this.journal;
    return ledger.lastNumber > ledger.knownNumber && this.#loudRecords === 0;
  }

  /** Records the opening or the end of busy work. The answer to a quiet record lists no other entries. */
  send(work: Work, body: RecordBody, wantsQuiet = false): void {
    const isQuiet = wantsQuiet || this.#loudRecords > 0; // or a thousand answers would each list the others
    const record: Api.JournalRecord = { ...body, key: work.key.toJSON(), seen_number: work.origin.seenNumber };
    if (isQuiet) record.is_quiet = true;
    else record.known_number = this.journal.ledger.knownNumber;
    if (work.wait.isShielded) record.is_shielded = true;
    if (this.journal.history.hasDigests) {
      record.digest = work.digest;
      record.position = work.origin.position;
      if (work.isInserted) record.is_inserted = true;
      if (work instanceof Change) record.is_marker = true;
    }
    this.#ask(work, record, isQuiet);
  }

  /** Asks what is new. The journal has counted this as busy. */
  catchUp(): void {
    this.#ask(undefined, { known_number: this.journal.ledger.knownNumber }, false);
  }

  /** Keeps later records from marking a signal as taken, so that the node can still reject it. */
  untake({ name, count }: Key): void {
    const { signalsTaken } = this.journal.waits;
    signalsTaken.set(name, Math.min(signalsTaken.get(name) ?? 0, count - 1));
  }

  /** Names all signals that the function has taken. */
  lastNote(): Api.JournalNote | undefined {
    this.#toldSignals.clear();
    return this.#note();
  }

  /** Asks for the entries that others close, until there is one. */
  async poll(): Promise<void> {
    if (this.#poll) return;
    const { journal } = this;
    this.#poll = new AbortController();
    const query = { after: journal.ledger.knownNumber, only_closed: true, wait_ms: 1000 };
    // After a failure, the suspension or the next record finds out what is wrong.
    const page = await journal.link.readJournal(query, this.#poll.signal).catch(() => undefined);
    const closed = page ? journal.ledger.addPage(page) : [];
    if (closed.length === 0) {
      journal.heed();
      await sleep(POLL_PAUSE_MS);
    }
    this.#poll = undefined;
    this.#noteClosed(closed);
    journal.heed();
  }

  stopPolling(): void {
    this.#poll?.abort();
  }

  #note(): Api.JournalNote | undefined {
    const { signalsTaken } = this.journal.waits;
    if (signalsTaken.size === 0) return undefined;
    const taken = [...signalsTaken].filter(([name, count]) => count > (this.#toldSignals.get(name) ?? 0));
    for (const [name, count] of taken) this.#toldSignals.set(name, count);
    return taken.length > 0
      ? { taken_signals: taken.map(([name, count]) => ({ kind: "signal", name, count })) }
      : undefined;
  }

  #ask(work: Work | undefined, record: Api.JournalRecord, isQuiet: boolean): void {
    const { journal } = this;
    if (!isQuiet) this.#loudRecords++;
    journal.link.ask({ record, journal: this.#note() }, (answer) => {
      if (!isQuiet) this.#loudRecords--;
      if (answer.status) {
        this.#refused(work, answer);
        return;
      }
      this.#noteClosed(journal.ledger.addAnswer(answer.journal as Api.JournalAnswer, isQuiet));
      journal.release(work);
    });
  }

  #refused(work: Work | undefined, { status, advice }: Answer): void {
    const { journal } = this;
    const instead = advice?.action === "fail_step" ? work?.afterRefusal(advice.message ?? "") : undefined;
    if (work && instead) {
      this.send(work, instead);
      return;
    }
    const what = work ? `the ${work.key.kind} ${work.key}` : "the journal";
    const failure = finalFailure(`the node refused ${what}: ${status?.message}`);
    if (advice?.action === "stop_attempt") journal.stop();
    else journal.end({ failed: { ...failure, is_retryable: advice?.is_retryable ?? false } });
    journal.release();
  }

  #noteClosed(ids: string[]): void {
    for (const id of ids) this.journal.waits.noteClosed(id);
  }
}
