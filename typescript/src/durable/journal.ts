// One attempt of a durable function: replays what is recorded, records what is new, and decides when to suspend.
// docs/clients/journal-protocol.md describes the algorithm.
import { setTimeout as sleep } from "node:timers/promises";
import { HiveError } from "../base/errors.js";
import type * as Api from "../generated/api.js";
import { finalFailure } from "../reports/failures.js";
import type { Answer } from "../reports/advice.js";
import type { Body } from "../reports/reporter.js";
import { checkName, Key, type Kind } from "./entries.js";
import { Ledger } from "./ledger.js";
import type { Link } from "./link.js";
import { Single, type Wait, Waits } from "./waits.js";
import { inStep, type RecordBody, type Step, type Work } from "./work.js";

const LINGER_MS = 1000; // how long a function may keep its slot while it only waits
const SIGNAL_LINGER_MS = 250;
const POLL_PAUSE_MS = 20;
const LOOK_MS_MAX = 60_000;
const NAMES_TOLD = 20;

/** Whether a function has used the journal. A task can get signals without being a durable function. */
export function hasHistory(page: Api.JournalPage | undefined): boolean {
  if (!page) return false;
  if (page.is_cancel_pending || page.next_page_token || page.first_new_number) return true;
  return page.entries.some((entry) => entry.key?.kind !== "signal" || entry.outcome === "canceled");
}

export class Journal {
  readonly ledger = new Ledger();
  readonly generation: number;
  /** The recorded entries that the function has not asked for yet, by id. */
  readonly unasked = new Map<string, Key>();
  readonly running = new Set<Step>();
  /** The highest number that the function has received. */
  seenNumber = 0;
  /** The report that ends the attempt, whatever the function does from now on. */
  ending: Body | "stopped" | undefined;
  readonly #waits = new Waits(this.ledger.closed);
  /** What the function is waiting for. */
  readonly #roots = new Set<Wait>();
  readonly #queue = new Map<string, Work>();
  readonly #counts = new Map<string, number>();
  readonly #toldSignals = new Map<string, number>();
  /** Results above this number are withheld, so that the function is replayed. */
  readonly #horizon: number;
  /** The code before this number's result has run in an earlier attempt. */
  #firstNewNumber: number;
  /** Running steps and unanswered records. */
  #busy = 0;
  #loudRecords = 0;
  #activeAt = performance.now();
  #timer: NodeJS.Timeout | undefined;
  #poll: AbortController | undefined;
  #onFinished: (() => void) | undefined;
  #isFinishing = false;
  #isScheduled = false;
  #isWithholding = false;
  #hasBegunWork = false;
  #hasTakenWork = false;
  #hasWaits = false;
  #hasMetCancel: boolean;
  /** The first canceled result that was handed over, and what else the function was waiting for then. */
  #cancel: { wait: Wait; roots: Set<Wait> } | undefined;

  constructor(
    readonly link: Link,
    page: Api.JournalPage | undefined,
  ) {
    if (page) this.ledger.addPage(page);
    for (const key of page?.entries.map(Key.of) ?? []) if (key.kind !== "signal") this.unasked.set(key.id, key);
    this.generation = page?.generation ?? 0;
    this.#firstNewNumber = page?.first_new_number ?? 0;
    this.#horizon = link.services.replaysAlways ? this.ledger.knownNumber : Number.POSITIVE_INFINITY;
    this.#hasMetCancel = this.ledger.canceledNumber > 0;
  }

  // For the function's calls

  /** Whether the code that runs now has run before. */
  get isReplaying(): boolean {
    if (this.#isFinishing) return false;
    return (this.unasked.size > 0 && !this.#hasBegunWork) || this.seenNumber < this.#firstNewNumber;
  }

  /** Whether work is under way whose record resets the task's count of failures. */
  get willResetFailures(): boolean {
    if (this.ledger.isCancelPending || this.ledger.canceledNumber > 0) return false;
    return (this.#busy > 0 && this.#hasTakenWork) || [...this.#queue.values()].some((work) => !this.#isObsolete(work));
  }

  #isObsolete(work: Work): boolean {
    return this.ledger.closed.has(work.key.id) || Boolean(work.wait?.number);
  }

  /** Fails the task if the body of one of its steps makes a journal call. A replay would skip that call. */
  checkCall(what: string): void {
    const step = inStep.getStore();
    if (step?.journal !== this || !this.running.has(step)) return;
    const message = `the step ${step.key} calls ${what}, but a step cannot use the journal`;
    this.end({ failed: finalFailure(message) });
    throw new HiveError("failed_precondition", message);
  }

  /** Counts a call. */
  nextKey(kind: Kind, name: string): Key {
    const count = (this.#counts.get(`${kind} ${name}`) ?? 0) + 1;
    if (count === 1) checkName(name);
    this.checkCall(`the ${kind === "timeout" ? "signal" : kind} ${name}`);
    this.#counts.set(`${kind} ${name}`, count);
    const key = new Key(kind, name, count);
    this.unasked.delete(key.id);
    this.#hasWaits ||= kind !== "step";
    return key;
  }

  /** Queues work. It starts when the function has no recorded result left to receive. */
  addWork(work: Work): void {
    this.#queue.set(work.key.id, work);
    this.#wake();
  }

  /**
   * The function begins to wait. `onResult` gets the wait that has the result. That is the cancel, if another branch
   * meets it first: this branch would otherwise go on, and its later calls would count as cleanup.
   */
  addRoot(wait: Wait, onResult: (result: Wait) => void): void {
    this.checkCall("for the result of another entry");
    this.#roots.add(wait);
    this.#waits.listen(wait, () => {
      this.#roots.delete(wait);
      onResult(this.#cancel?.roots.has(wait) ? this.#cancel.wait : wait);
    });
    this.#wake();
  }

  // Endings

  /** Decides how the attempt ends. The first decision counts. */
  end(ending: Body | "stopped"): void {
    this.ending ??= ending;
    this.#poll?.abort();
    this.#wake();
  }

  /** Ends the attempt with a restart. Work that was asked for, such as a detached child, starts first. */
  restart(restarted: Api.JournalRestart): void {
    this.checkCall("restart");
    this.#startWork();
    this.end({ restarted });
  }

  /** The attempt is over for the node, or for the worker. */
  stop(): void {
    this.end("stopped");
    this.#interrupt();
  }

  /** The node has said that a cancel is pending. */
  noteCancel(lastNumber: number): void {
    this.ledger.noteCancel(lastNumber);
    this.#heed([]);
  }

  /**
   * After the function's end, waits for the steps that it has left behind. `Promise.all` passes a cancel on as soon as
   * one branch has ended, so after a cancel the other branches may first complete their cleanup.
   */
  finish(isCanceled: boolean): Promise<void> {
    this.#isFinishing = !isCanceled;
    this.#wake();
    return new Promise((resolve) => {
      this.#onFinished = resolve;
    });
  }

  /** Adds the signals that the function has taken to the attempt's last report. */
  close(report: Body): Body {
    this.end("stopped");
    this.#toldSignals.clear();
    const note = this.#note();
    return note ? { ...report, journal: { ...report.journal, ...note } } : report;
  }

  // The loop: hand over a result, else start work, else idle

  /** Each turn comes after the function's promise callbacks have run, so it finds the function at rest. */
  #wake(): void {
    if (this.#isScheduled) return;
    this.#isScheduled = true;
    setImmediate(() => this.#turn());
  }

  #turn(): void {
    this.#isScheduled = false;
    clearTimeout(this.#timer);
    if (this.#onFinished && this.#roots.size === 0) this.#isFinishing = true;
    if (!this.ending && !this.#isFinishing && this.#handOver()) {
      this.#wake();
      return;
    }
    this.#startWork();
    if (!this.ending && !this.#isScheduled) this.#idle();
    if (this.#busy > 0) return;
    if (this.ending && this.#roots.size > 0) this.link.abandon();
    if (this.ending || this.#isFinishing) this.#onFinished?.();
  }

  /** Hands over results until one reaches the function. The members of a group do not. */
  #handOver(): boolean {
    const roots = this.#roots.size;
    for (let number = this.#waits.nextNumber(); number; number = this.#waits.nextNumber()) {
      this.#isWithholding ||= number > this.#horizon;
      if (number > this.#horizon) break;
      this.seenNumber = Math.max(this.seenNumber, number);
      this.#activeAt = performance.now();
      const wait = this.#waits.handOver();
      if (wait instanceof Single && wait.entry?.outcome === "canceled")
        this.#cancel ??= { wait, roots: new Set(this.#roots) };
      if (this.#roots.size < roots) return true;
    }
    return false;
  }

  #startWork(): void {
    if (this.ending || this.#queue.size === 0) return;
    const { due, isCancelPending } = this.ledger;
    const isDraining = !this.#isFinishing && !isCancelPending && this.link.services.isDraining();
    const now = performance.now();
    const taken = [];
    for (const [id, work] of this.#queue) {
      if (this.#isObsolete(work)) this.#queue.delete(id);
      else if ((due.get(id) ?? 0) > now && !isCancelPending) continue;
      else if (isDraining && work.key.kind === "step") this.#isWithholding = true;
      else taken.push(work);
    }
    if (!this.#hasBegunWork && taken.some((work) => work.isNew)) this.#beginWork();
    if (this.ending) return;
    this.#busy += taken.length;
    this.#hasTakenWork ||= taken.length > 0;
    for (const work of taken) this.#queue.delete(work.key.id);
    for (const work of taken) work.start();
  }

  #beginWork(): void {
    this.#hasBegunWork = true;
    this.#firstNewNumber = 0;
    if (this.unasked.size === 0) return;
    const names = [...this.unasked.values()].slice(0, NAMES_TOLD).map(String);
    const message = `the code has changed: it starts new work, but has not asked for ${names.join(", ")}`;
    this.link.ask({ record: { known_number: this.ledger.knownNumber, passed_by: names } }, () => {});
    if (this.link.task.config.onChange === "fail") this.end({ failed: finalFailure(message) });
    else this.link.reporter.log(`hive: ${message}`, "stderr");
  }

  /** Nothing can be handed over or started. Suspends the function, or waits in place. */
  #idle(): void {
    if (this.#isFinishing) return;
    const { ledger } = this;
    const retries = [...this.#queue.values()].map((work) => work.key);
    const dueAt = retries.reduce(
      (first, { id }) => Math.min(first, ledger.due.get(id) ?? first),
      Number.POSITIVE_INFINITY,
    );
    if (this.#busy > 0 || this.#roots.size === 0) {
      const isStep = (wait: Wait) => wait instanceof Single && wait.key.kind === "step";
      if (this.running.size > 0 && this.#hasWaits && ![...this.#roots].every(isStep)) this.#startPolling();
      if (!this.#isWithholding) this.#lookAgainAt(dueAt);
      return;
    }
    if (this.#isWithholding) {
      this.#suspend([], false);
      return;
    }
    const awaited = this.#waits.awaited([...this.#roots], retries);
    const keys = awaited.keys.filter((key) => key.kind !== "timeout" || ledger.has(key));
    const suspendsAt = this.#activeAt + this.#patienceMs(keys, awaited.needsAll);
    if (suspendsAt <= performance.now()) {
      this.#suspend(keys, awaited.needsAll);
    } else {
      this.#startPolling();
      this.#lookAgainAt(Math.min(suspendsAt, dueAt));
    }
  }

  #suspend(keys: Key[], needsAll: boolean): void {
    const awaited = keys.map((key) => key.toJSON());
    this.end({ suspended: { awaited, needs_all: needsAll, seen_number: this.seenNumber } });
  }

  #lookAgainAt(time: number): void {
    if (Number.isFinite(time))
      this.#timer = setTimeout(() => this.#wake(), Math.min(time - performance.now(), LOOK_MS_MAX));
  }

  /** How long waiting in place is worth a slot. */
  #patienceMs(keys: Key[], needsAll: boolean): number {
    const { services, assignment } = this.link;
    if (this.ledger.isCancelPending || assignment.spec.limits?.length || keys.length === 0) return 0;
    if (services.replaysAlways || services.isFull() || services.isDraining()) return 0;
    const each = keys.map(({ kind, id }): number => {
      if (kind === "signal") return SIGNAL_LINGER_MS;
      const dueAt = this.ledger.due.get(id) ?? Number.POSITIVE_INFINITY;
      return kind === "call" || dueAt < this.#activeAt + LINGER_MS ? LINGER_MS : 0;
    });
    return each.reduce((left, right) => (needsAll ? Math.min(left, right) : Math.max(left, right)));
  }

  // Records

  /** Records the opening or the end of busy work. The answer to a quiet record lists no other entries. */
  send(work: Work, body: RecordBody, wantsQuiet = false): void {
    const isQuiet = wantsQuiet || this.#loudRecords > 0; // or a thousand answers would each list the others
    const news = isQuiet ? { is_quiet: true } : { known_number: this.ledger.knownNumber };
    this.#ask(work, { ...body, ...news, key: work.key.toJSON(), seen_number: work.seenNumber }, isQuiet);
  }

  /** Busy work has ended. */
  release(work?: Work): void {
    this.#busy--;
    this.#activeAt = performance.now();
    // A step that is still open gets another try.
    if (work?.key.kind === "step" && this.ledger.open.has(work.key.id)) this.#queue.set(work.key.id, work);
    this.#heed([]);
  }

  #note(): Api.JournalNote | undefined {
    const taken = [...this.#waits.signalsTaken].filter(([name, count]) => this.#toldSignals.get(name) !== count);
    for (const [name, count] of taken) this.#toldSignals.set(name, count);
    return taken.length > 0
      ? { taken_signals: taken.map(([name, count]) => ({ kind: "signal", name, count })) }
      : undefined;
  }

  #ask(work: Work | undefined, record: Api.JournalRecord, isQuiet: boolean): void {
    if (!isQuiet) this.#loudRecords++;
    this.link.ask({ record, journal: this.#note() }, (answer) => {
      if (!isQuiet) this.#loudRecords--;
      if (answer.status) {
        this.#refused(work, answer);
        return;
      }
      this.#noteClosed(this.ledger.addAnswer(answer.journal as Api.JournalAnswer, isQuiet));
      this.release(work);
    });
  }

  #refused(work: Work | undefined, { status, advice }: Answer): void {
    const instead = advice?.action === "fail_step" ? work?.afterRefusal(advice.message ?? "") : undefined;
    if (work && instead) {
      this.send(work, instead);
      return;
    }
    const what = work ? `the ${work.key.kind} ${work.key}` : "the journal";
    const failure = finalFailure(`the node refused ${what}: ${status?.message}`);
    if (advice?.action === "stop_attempt") this.stop();
    else this.end({ failed: { ...failure, is_retryable: advice?.is_retryable ?? false } });
    this.release();
  }

  #noteClosed(ids: string[]): void {
    for (const id of ids) this.#waits.noteClosed(id);
  }

  #heed(closed: string[]): void {
    const { ledger } = this;
    if (ledger.isCancelPending || (ledger.canceledNumber > 0 && !this.#hasMetCancel)) {
      this.#hasMetCancel = ledger.canceledNumber > 0;
      this.#interrupt();
    }
    this.#noteClosed(closed);
    if (ledger.lastNumber > ledger.knownNumber && this.#loudRecords === 0 && !this.ending && !this.#isFinishing) {
      this.#busy++;
      this.#ask(undefined, { known_number: ledger.knownNumber }, false);
    }
    this.#wake();
  }

  #interrupt(): void {
    for (const step of this.running) step.isInterrupted = true;
    if (this.running.size > 0) this.link.interrupt();
  }

  /** Asks for the entries that others close, until there is one. */
  async #startPolling(): Promise<void> {
    if (this.#poll) return;
    this.#poll = new AbortController();
    const query = { after: this.ledger.knownNumber, only_closed: true, wait_ms: 1000 };
    // After a failure, the suspension or the next record finds out what is wrong.
    const page = await this.link.readJournal(query, this.#poll.signal).catch(() => undefined);
    const closed = page ? this.ledger.addPage(page) : [];
    if (closed.length === 0) {
      this.#heed([]);
      await sleep(POLL_PAUSE_MS);
    }
    this.#poll = undefined;
    this.#heed(closed);
  }
}
