// Decides when an entity restarts before `ctx.shouldRestart` is true. A sleep of no length records that decision,
// because `finally` blocks may suspend during the restart, and a replay must then reach them. The same holds
// for a restart that was put off, because it would have canceled the work that handlers have left running.
import { jsonBytes } from "../../base/json.js";
import { Key, type Runtime, withSuffix } from "../extension.js";
import type { HandlerWork } from "./handler_work.js";

/** How many replayed messages make a restart worthwhile. Each new message would replay all earlier ones again. */
const REPLAYED_MESSAGES_MAX = 10;
/** Bounds the memory of an entity that is kept between its messages, and its replay once it is dropped. */
const KEPT_MESSAGES_MAX = 32;
const KEPT_MESSAGES_MIN = 4;
/** After its handler, a message has up to two recorded states and a reply. */
const RECORDS_MAX = 3;
const RECORD_BYTES_MAX = 1 << 20;
/** The stream size at which an entity restarts. That leaves each message 48 MiB of the stream's limit. */
const STREAM_BYTES_MAX = 16 << 20;
/** Beyond these, a restart is no longer put off for the handlers' work, but waits for it. */
const OVERDUE_ENTRIES = 10_000;
const OVERDUE_BYTES = 32 << 20;

export class EntityRestarts {
  /** The name of the sleep that stands for a restart after the current message. */
  sleepName = "";
  /** Whether `serve` is the function's first journal call. A restart would repeat any calls before it. */
  readonly #isFirstCall: boolean;
  /**
   * The highest number that was known when `serve` began. An earlier attempt may have taken the signals up to it, and a
   * restart before them would lose them.
   */
  readonly #firstKnownNumber: number;
  #messages = 0;
  #replayedMessages = 0;
  /** The stream's size before the current message. */
  #streamBytes = 0;
  #measured = 0;
  #journalBytes = 0;

  constructor(
    readonly runtime: Runtime,
    readonly work: HandlerWork,
    readonly names: readonly string[],
    readonly messagesMax: number,
  ) {
    this.#isFirstCall = runtime.machine.calls.length === 0;
    this.#firstKnownNumber = runtime.machine.knownNumber;
  }

  /** Counts the message of this name that the entity has just taken, and sets `sleepName` for it. */
  noteMessage(name: string): void {
    const { runtime } = this;
    this.sleepName = withSuffix(name, `.restart:${runtime.machine.takenSignals(name)}`);
    this.#messages++;
    this.#streamBytes = runtime.streamBytes;
    if (runtime.machine.isReplaying) this.#replayedMessages++;
  }

  /** Whether an earlier attempt has begun a restart after the current message. */
  get isRecorded(): boolean {
    return this.runtime.machine.isUnasked(new Key("sleep", this.sleepName, 1));
  }

  /** If the entity is idle and is to leave its version, the name of the sleep that records this. Otherwise empty. */
  get drainSleepName(): string {
    const name = `drain.restart:${this.#messages}`;
    const isDue = this.runtime.isVersionDraining && !this.runtime.machine.hasUnasked && !this.#hasBacklog();
    return isDue || this.runtime.machine.isUnasked(new Key("sleep", name, 1)) ? name : "";
  }

  /** Whether to restart after the current message. `isNew`: no earlier attempt has finished it. */
  isDue(isLong: boolean, isNew: boolean): boolean {
    if (this.runtime.machine.hasUnasked) return false;
    const isLate = this.#replayedMessages >= this.messagesMax; // a turn leaves a backlog
    const isOwed = (isLong || isLate) && (isNew || !this.#hasBacklog(this.#firstKnownNumber));
    if (!(isOwed || this.#isWanted)) return false;
    const { awaited, unawaited } = this.work;
    const { hasClosed } = this.runtime.machine;
    return (awaited.length === 0 && unawaited.every(({ key }) => hasClosed(key))) || this.#isOverdue();
  }

  /** Whether a restart may be due once the current message has its reply. */
  get mayBeDue(): boolean {
    const { streamBytes } = this.runtime;
    if (this.runtime.machine.shouldRestart(RECORDS_MAX, RECORDS_MAX * RECORD_BYTES_MAX)) return true;
    if (this.#messages >= this.messagesMax || streamBytes >= STREAM_BYTES_MAX) return true;
    return this.#isWorthwhile && streamBytes === 0;
  }

  #isOverdue(): boolean {
    const entries = this.runtime.machine.closedEntries();
    for (const { value } of entries.slice(this.#measured)) this.#journalBytes += jsonBytes(value);
    this.#measured = entries.length;
    const bytes = Math.max(this.#journalBytes, this.runtime.streamBytes);
    return entries.length >= OVERDUE_ENTRIES || bytes >= OVERDUE_BYTES;
  }

  get #isWanted(): boolean {
    if (this.#messages >= this.messagesMax && !this.#hasBacklog(this.#firstKnownNumber)) return true;
    if (this.#hasEmittedEnough) return true;
    return this.#isWorthwhile && this.#losesNothing;
  }

  /** Whether the journal costs more than a restart, in replays or in memory. */
  get #isWorthwhile(): boolean {
    const { areReplaysCostly, isMemoryShort, machine } = this.runtime;
    if (!areReplaysCostly || !this.#isFirstCall) return false;
    const keptMessages = isMemoryShort ? KEPT_MESSAGES_MIN : KEPT_MESSAGES_MAX;
    return this.#replayedMessages >= REPLAYED_MESSAGES_MAX || (machine.isResumed && this.#messages >= keptMessages);
  }

  /**
   * Whether the stream's size calls for a restart. A backlog puts that off, unless a step of the current message has
   * just run and emitted, which shows that no earlier attempt has got to the backlog.
   */
  get #hasEmittedEnough(): boolean {
    const usedBytes = this.runtime.streamBytes;
    if (usedBytes < STREAM_BYTES_MAX) return false;
    return usedBytes > this.#streamBytes || !this.#hasBacklog(this.#firstKnownNumber);
  }

  #hasBacklog(numberMax = Number.POSITIVE_INFINITY): boolean {
    const untaken = this.runtime.machine.untakenSignals();
    return untaken.some(({ key, number }) => number <= numberMax && this.names.includes(key.name as string));
  }

  /** Whether a restart would cut no work short, move no backlog, and bring no stream nearer to its removal. */
  get #losesNothing(): boolean {
    const { runtime } = this;
    const { hasBusyBranch, calls, hasClosed } = runtime.machine;
    if (hasBusyBranch || runtime.isEnding || runtime.streamBytes > 0 || this.#hasBacklog()) return false;
    return calls.every(
      ({ key, isSignal, isWithdrawn }) => isSignal || hasClosed(key) || (key.kind === "sleep" && isWithdrawn),
    );
  }
}
