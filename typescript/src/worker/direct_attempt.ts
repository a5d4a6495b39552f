// An attempt whose journal is in memory. It waits in place, so only a drill replays the handler.
import type { DirectOptions } from "../authoring/direct.js";
import { HiveError } from "../base/errors.js";
import type { TaskRef } from "../base/target.js";
import { roundTrip } from "../base/values.js";
import { Client, clientOf } from "../client/client.js";
import type { Delivery } from "../durable/api/messages.js";
import type { Entry, Key } from "../durable/entries.js";
import type { TryWatch } from "../durable/links/link.js";
import { newRunFields } from "../durable/old_runs.js";
import type { Files } from "../files/transfer.js";
import type * as Api from "../generated/api.js";
import { consoleLogger } from "../http/settings.js";
import type { Answer } from "../reports/advice.js";
import { failureOf } from "../reports/failures.js";
import type { Outbox } from "../reports/outbox.js";
import { type Body, Reporter } from "../reports/reporter.js";
import { Attempt } from "./attempt.js";
import { Audience } from "./direct_audience.js";
import type { ChildChecks } from "./direct_checks.js";
import type { Clock } from "./direct_clock.js";
import { type Child, type Host, type JournalFaults, MemoryJournal, type Outcome, wouldPark } from "./direct_journal.js";
import { assignmentOf, servicesOf } from "./dry_run.js";

/** The node's default. */
const NODE_ATTEMPTS = 3;

/** How a drill interferes with one run of a direct call. */
export interface Faults extends TryWatch, JournalFaults {
  /** The function to run as the next child of this name, and the faults of that child. */
  ofChild(name: string, task: TaskRef): [TaskRef, Faults];
  /** The called function has come to an end, and no run is stuck or parked. */
  noteEnd(outcome: Outcome): void;
}

/** What the attempts of one direct call share. */
export interface Family {
  readonly clock: Clock;
  readonly checks: ChildChecks;
  readonly mail: Pick<Host, "deliver">;
  join(attempt: DirectAttempt): void;
  leave(attempt: DirectAttempt): void;
  startChild(name: string, spec: Api.TaskSpec | undefined, task: TaskRef | undefined, faults?: Faults): Child;
  takeApproval(name: string): object | undefined;
  /** Counts a timer, retry or restart, so that an endless function fails. */
  countSkip(): void;
  /** Ends the whole call with an error that no handler can catch. */
  fail(error: unknown): void;
}

export interface Given extends DirectOptions {
  spec: Api.TaskSpec;
  itemCount?: number;
  faults?: Faults;
}

/** Passes the log and the progress to the call's hooks. */
class DirectReporter extends Reporter {
  constructor(
    outbox: Outbox,
    readonly hooks: DirectOptions,
  ) {
    super("", outbox, () => {});
  }

  override log(text: string, stream: "stdout" | "stderr"): void {
    this.hooks.onLog?.(text, stream);
  }

  override progress(fraction: number, message: string): void {
    this.hooks.onProgress?.(fraction, message);
  }
}

export class DirectAttempt extends Attempt implements Host {
  readonly memory: MemoryJournal;
  /** The entries that the function has last waited for. */
  awaited: readonly Key[] = [];
  readonly #family: Family;
  readonly #given: Given;
  readonly #audience: Audience;
  readonly #childTasks = new Map<string | undefined, TaskRef>();
  readonly #replayed: DirectAttempt | undefined;

  /** `replayed`: the suspended attempt whose journal this one takes over. Its timers last until this one ends. */
  constructor(family: Family, task: TaskRef, id: string, generation: number, given: Given, replayed?: DirectAttempt) {
    const { attempt = 1, item, itemIndex = 0, itemCount = item === undefined ? 0 : itemIndex + 1 } = given;
    const keyPrefix = `${id}/${generation}`;
    const entries: Entry[] = [];
    const assignment = assignmentOf({
      task_id: id,
      attempt,
      spec: given.spec,
      item,
      item_index: itemIndex,
      item_count: itemCount,
      journal: {
        generation,
        ...newRunFields(keyPrefix),
        get entries() {
          return replayed?.memory.page() ?? entries;
        },
      } as Api.JournalPage,
    });
    const services = servicesOf("local", () => Client.connectionOf(clientOf(task)));
    if (given.faults) Object.assign(services, { tries: given.faults });
    super("", assignment, task, services, new DirectReporter(services.outbox, given));
    this.memory = replayed?.memory ?? new MemoryJournal(this, entries);
    this.memory.host = this;
    this.#replayed = replayed;
    this.#family = family;
    this.#given = given;
    this.#audience = new Audience(given, keyPrefix);
  }

  /** Returns the last report, and what the handler has thrown. */
  async run(): Promise<{ report: Body; thrown?: { error: unknown } }> {
    this.#family.join(this);
    if (this.#replayed) this.#family.clock.noteWaiting(this.#replayed);
    this.begin();
    const report = await this.execute();
    if (report.suspended && !this.stopReason) this.end();
    else this.#leave();
    return { report, thrown: this.thrown };
  }

  /** Aborts the handler's signal, and ends the attempt where it stands. */
  halt(): void {
    if (this.phase === "ended") return;
    this.stop("canceled");
    this.abandon();
    this.#leave();
  }

  #leave(): void {
    this.end();
    this.memory.stopChildren();
    this.#family.leave(this);
    if (this.#replayed) this.#replayed.#leave();
  }

  override get isLast(): boolean {
    return this.#given.isLastAttempt ?? this.assignment.attempt >= this.maxAttempts;
  }

  override get inputs(): Record<string, unknown> {
    return this.#given.inputs ?? {};
  }

  override get files(): Files {
    return clientOf(this.task).files;
  }

  /** Stores no outputs. */
  protected override async settle(report: Body): Promise<Body> {
    const closed = this.withJournalNote(report);
    try {
      this.#audience.heard(roundTrip({ journal: closed.journal }, "report") as Body);
      this.#audience.close();
    } catch (error) {
      this.#family.fail(error);
    }
    return closed;
  }

  // Link

  override ask(body: Body, onAnswer: (answer: Answer) => void): void {
    let answer: object = { status: {}, advice: { action: "stop_attempt" } };
    try {
      if (this.phase === "running") {
        this.#family.clock.noteBusy(this);
        const report = roundTrip(body, "report") as Body;
        this.#audience.heard(report);
        answer = { journal: report.record && this.memory.answer(report.record) };
      }
    } catch (error) {
      this.#family.fail(error);
    }
    queueMicrotask(() => onAnswer(answer as Answer));
  }

  override readJournal(): Promise<Api.JournalPage> {
    return Promise.reject(new HiveError("unavailable", "a journal in memory announces its entries itself"));
  }

  override renewFiles(): undefined {
    return undefined;
  }

  override warn(message: string): void {
    consoleLogger.warn(`${this.task.type}: ${message}`);
  }

  override logBranchError(error: unknown): void {
    this.warn(`an error in an unawaited branch was not handled: ${failureOf(error).message}`);
  }

  noteChild(task: TaskRef): void {
    this.#childTasks.set(task.type, task);
  }

  waitInPlace(keys: readonly Key[]): void {
    const { memory, replayer } = this;
    const isExposed = [...replayer.machine.awaited].some((wait) => !wait.isShielded);
    if (memory.hasLostStep) {
      memory.hasLostStep = false;
      replayer.tell((machine) => machine.end({ suspended: {} }));
    } else if (memory.releaseSignals(keys, isExposed)) {
      this.wake();
    } else {
      this.awaited = keys;
      this.#family.clock.noteWaiting(this);
    }
  }

  // Host

  get maxAttempts(): number {
    return this.spec.retry?.max_attempts || this.spec.retry?.fallback_attempts || NODE_ATTEMPTS;
  }

  get faults(): Faults | undefined {
    return this.#given.faults;
  }

  get now(): Date {
    return this.#family.clock.now;
  }

  deliver(delivery: Delivery, isRequest: boolean): Promise<Outcome> {
    return this.#family.mail.deliver(delivery, isRequest);
  }

  startTimer(wait: NonNullable<Api.JournalRecord["wait"]>, fire: () => void): void {
    this.#family.clock.startTimer(this, wait, fire);
    this.#family.countSkip();
  }

  startChild(name: string, { task: spec, is_persistent }: NonNullable<Api.JournalRecord["call"]>): Child | string {
    const start = () => {
      const child = this.#family.startChild(name, spec, this.#childTasks.get(spec?.type), this.#given.faults);
      const checkEnd = ({ message }: Outcome) => {
        if (child.wouldBeRetried) this.#family.fail(wouldPark(`the child ${name} has a retryable error`, message));
      };
      if (is_persistent) void child.ended.then(checkEnd);
      return child;
    };
    return spec ? this.#family.checks.admit(spec, start) : start();
  }

  takeApproval(name: string): object | undefined {
    return this.#family.takeApproval(name);
  }

  noteRetry(): void {
    this.#family.countSkip();
  }

  wake(): void {
    if (this.phase !== "running" || !this.isWorkflow) return;
    this.#family.clock.noteBusy(this);
    this.replayer.heard({ last_number: this.memory.closed.length });
  }
}
