// The node's side of a journal, in memory.
import { HiveError } from "../base/errors.js";
import type { Delivery } from "../durable/api/messages.js";
import { type Entry, Key } from "../durable/entries.js";
import type { StepEnd } from "../durable/machine/calls.js";
import type * as Api from "../generated/api.js";

/** The tries of a step that a node would retry for ever. */
const PERSISTENT_TRIES_MAX = 10;
/** A function that cannot be suspended in this time repeats a lost step in place, as it would on a node. */
const LOST_STEP_PAUSE_MS = 10_000;

/** The fields that close an entry. */
export type Outcome = Partial<Entry>;

/** A signal or request that has arrived. */
export interface Message {
  name: string;
  value: unknown;
  isRequest?: boolean;
  /** Closes the entry of the `ctx.ask` that has sent it. */
  onReply?(outcome: Outcome): void;
}

/** A running child task or array. */
export interface Child {
  readonly id: string;
  /** Never rejects. */
  readonly ended: Promise<Outcome>;
  /** Whether it is a task with the default attempts, and has failed with a retryable error. */
  readonly wouldBeRetried?: boolean;
  signal(name: string, value: unknown): void;
  stop(): void;
}

/** How a drill interferes with a journal. */
export interface JournalFaults {
  /** Whether this step's result is lost, so that the step runs again after a replay. */
  losesResult(key: Key): boolean;
  /** Whether this signal must not arrive before the function waits for it, because the cancel may take its place. */
  withholds(key: Key): boolean;
  /** Whether the run's cancel takes the place of the outcome with which this entry is about to close. */
  cancelsAt(key: Key, entry: Entry): boolean;
}

/** What a journal needs of its direct call. */
export interface Host {
  readonly maxAttempts: number;
  readonly now: Date;
  /** Resolves with the outcome of the sender's entry. */
  deliver(delivery: Delivery, isRequest: boolean): Promise<Outcome>;
  startTimer(wait: NonNullable<Api.JournalRecord["wait"]>, fire: () => void): void;
  /** Returns the child, or why a node would refuse it. Throws if the child needs a node. */
  startChild(name: string, call: NonNullable<Api.JournalRecord["call"]>): Child | string;
  takeApproval(name: string): object | undefined;
  readonly faults: JournalFaults | undefined;
  noteRetry(): void;
  /** An entry was closed by something other than the function's own record. */
  wake(): void;
}

/** The outcome of a message that has failed, with one of the node's error types. */
export function failedMessage(type: "Rejected" | "Unanswered" | "Undeliverable", message = ""): Outcome {
  return { outcome: "failed", error: { type }, message };
}

/** The error that ends a direct call in which a step or child keeps failing. */
export function wouldPark(problem: string, message = ""): HiveError {
  const nextStep = "to give up instead, set maxAttempts, or throw a TaskError that is not retryable";
  return new HiveError("failed_precondition", `${problem}, so the run would park and keep trying: ${message}`, {
    nextStep,
  });
}

export class MemoryJournal {
  /** Whether a drill has lost a step's result since the last replay. */
  hasLostStep = false;
  readonly #withheld: Key[] = [];
  readonly #messages = new Map<string, Message>();
  readonly #entries = new Map<string, Entry>();
  readonly #children = new Map<string, { child: Child; isDetached: boolean }>();
  readonly #signalCounts = new Map<string, number>();

  /** Appends the entries to `closed` as they close. */
  constructor(
    public host: Host,
    readonly closed: Entry[],
  ) {}

  addSignal(message: Message): void {
    const { name } = message;
    const count = (this.#signalCounts.get(name) ?? 0) + 1;
    this.#signalCounts.set(name, count);
    const key = new Key("signal", name, count);
    this.#messages.set(key.id, message);
    if (this.#withheld[0]?.name === name || this.host.faults?.withholds(key)) this.#withheld.push(key);
    else this.#closeSignal(key, { mayCancel: true });
  }

  /**
   * Lets the withheld signals arrive if the function waits for the first, or only for other signals. Returns
   * whether they have. `isExposed`: code outside a shield is waiting.
   */
  releaseSignals(awaited: readonly Key[], isExposed: boolean): boolean {
    const [first] = this.#withheld;
    const isAwaited = awaited.some(({ id }) => id === first?.id);
    if (!first || !(isAwaited || awaited.every(({ kind }) => kind === "signal" ))) return false;
    for (const key of this.#withheld.splice(0)) this.#closeSignal(key, { mayCancel: isAwaited && isExposed });
    return true;
  }

  /** The entries for a replay. */
  page(): Entry[] {
    return [...this.closed, ...[...this.#entries.values()].filter(({ number }) => !number)];
  }

  /** The signals that a restart carries over. */
  untakenSignals(taken: readonly Api.JournalKey[]): Message[] {
    const counts = new Map(taken.map(({ name, count }) => [name, count]));
    return [...this.closed.map(Key.of), ...this.#withheld].flatMap(({ kind, name, ordinal, id }) => {
      const isUntaken = kind === "signal" && ordinal > (counts.get(name) ?? 0);
      return isUntaken ? [this.#messages.get(id) as Message] : [];
    });
  }

  /** The function has ended or restarted. Only the requests that it has `carried` over can still get a reply. */
  endRequests(carried: readonly Message[]): void {
    for (const message of this.#messages.values()) {
      if (!carried.includes(message)) message.onReply?.(failedMessage("Unanswered", "the task has ended or restarted"));
    }
  }

  answer(record: Api.JournalRecord): Api.JournalAnswer {
    const key = record.key && Key.of(record as Entry);
    if (key && !this.#isClosed(key)) {
      const { digest, position, is_marker, is_memo, is_shielded } = record;
      const open = { key: record.key, number: 0, tries: record.step?.try_number, prompt: record.wait?.prompt };
      this.#entries.set(key.id, { ...open, digest, position, is_marker, is_memo, is_shielded } as Entry);
      const outcome = this.#apply(key, record);
      if (outcome) this.#close(key, outcome);
    }
    const closed = record.is_quiet ? [] : this.closed.slice(record.known_number);
    const numbers = { known_number: this.closed.length, last_number: this.closed.length };
    const now_at = this.host.now.toISOString();
    return { entry: key && this.#entries.get(key.id), closed, now_at, ...numbers } as Api.JournalAnswer;
  }

  /** Stops the children that do not outlive the function. In a drill, they run on, so that they skip no undo. */
  stopChildren(): void {
    if (this.host.faults) return;
    for (const { child, isDetached } of this.#children.values()) if (!isDetached) child.stop();
  }

  /** Returns undefined if the entry stays open. */
  #apply(key: Key, { step, wait, call, send, reply, withdraw, deliver }: Api.JournalRecord): Outcome | undefined {
    const { host } = this;
    if (withdraw) {
      if (host.faults && this.#children.has(key.id)) return undefined;
      this.#children.get(key.id)?.child.stop();
      return { outcome: "withdrawn" };
    }
    if (send) return this.#send(send);
    if (reply) return this.#reply(reply);
    if (step?.outcome === "completed" && host.faults?.losesResult(key)) {
      const due_at = new Date(host.now.getTime() + LOST_STEP_PAUSE_MS).toISOString();
      Object.assign(this.#entries.get(key.id) ?? {}, { tries: (step.try_number ?? 1) - 1, due_at });
      this.hasLostStep = true;
    } else if (step) {
      if (!step.is_retryable || !this.#hasTriesLeft(key, step)) return step as Outcome;
      host.noteRetry();
    } else if (deliver) {
      const duration_ms = deliver.timeout_ms;
      void host.deliver(deliver, key.kind === "ask").then((outcome) => this.#closeAndWake(key, outcome));
      if (duration_ms) host.startTimer({ duration_ms }, () => this.#closeAndWake(key, { outcome: "timed_out" }));
    } else if (call) {
      const child = host.startChild(key.name, call);
      if (typeof child === "string") return { outcome: "failed", message: child };
      this.#children.set(key.id, { child, isDetached: Boolean(call.is_detached) });
      void child.ended.then((outcome) => this.#closeAndWake(key, { ...outcome, child_task_id: child.id }));
    } else if (wait && key.kind === "approval") {
      const value = host.takeApproval(key.name);
      if (value) return { outcome: "completed", value };
      if (wait.duration_ms) host.startTimer(wait, () => this.#closeAndWake(key, { outcome: "timed_out" }));
    } else if (wait) {
      host.startTimer(wait, () => this.#closeAndWake(key, { outcome: "completed" }));
    }
    return undefined;
  }

  #hasTriesLeft(key: Key, { try_number = 1, retry, is_persistent, message }: StepEnd): boolean {
    if (retry?.max_attempts || !is_persistent) return try_number < (retry?.max_attempts || this.host.maxAttempts);
    if (try_number < PERSISTENT_TRIES_MAX) return true;
    throw wouldPark(`the step ${key} has failed ${try_number} times`, message);
  }

  #reply({ request, value, is_rejected, message }: NonNullable<Api.JournalRecord["reply"]>): Outcome {
    const sender = this.#messages.get(Key.of({ key: request } as Entry).id);
    sender?.onReply?.(is_rejected ? failedMessage("Rejected", message) : { outcome: "completed", value });
    return { outcome: "completed" };
  }

  #send({ call, signal, value }: NonNullable<Api.JournalRecord["send"]>): Outcome {
    const key = Key.of({ key: call } as Entry);
    const child = this.#children.get(key.id)?.child;
    if (!child) return { outcome: "failed", message: "the child was never started" };
    if (!signal) return { outcome: "completed", value: child.id };
    if (this.#isClosed(key)) return { outcome: "failed", message: "the child has ended" };
    child.signal(signal, value);
    return { outcome: "completed" };
  }

  #isClosed(key: Key): boolean {
    return Boolean(this.#entries.get(key.id)?.number);
  }

  #closeSignal(key: Key, options: { mayCancel: boolean }): void {
    const { value, isRequest } = this.#messages.get(key.id) as Message;
    this.#close(key, { outcome: "completed", value, is_request: isRequest }, options);
  }

  #close(key: Key, outcome: Outcome, { mayCancel } = { mayCancel: true }): void {
    const end = { key: key.toJSON(), number: this.closed.length + 1, closed_at: this.host.now.toISOString() };
    const open = this.#entries.get(key.id);
    const isCanceled = mayCancel && this.host.faults?.cancelsAt(key, { ...open, ...outcome } as Entry);
    const entry = { ...open, ...(isCanceled ? { outcome: "canceled" } : outcome), ...end };
    this.#entries.set(key.id, entry as Entry);
    this.closed.push(entry as Entry);
    if (isCanceled) this.#cancelWaits();
  }

  /** Steps and children may be running, so they end by themselves. */
  #cancelWaits(): void {
    for (const entry of this.#entries.values()) {
      const key = Key.of(entry);
      const isWait = key.kind !== "step" && key.kind !== "call";
      if (isWait && !entry.number && !entry.is_shielded) this.#close(key, { outcome: "canceled" });
    }
  }

  #closeAndWake(key: Key, outcome: Outcome): void {
    if (this.#isClosed(key)) return;
    this.#close(key, outcome);
    this.host.wake();
  }
}
