// The session thread's judgement: which attempts are hung, whether the event loop is blocked, and by a hung handler.
// It does no I/O. Its clock counts its own looks, so time in which the whole process was frozen does not count.
import type * as Api from "../generated/api.js";
import { nameOf } from "../reports/reporter.js";
import type { Blocker } from "./session_protocol.js";
import { NO_TIMEOUT } from "./shared_memory.js";

export const LOOK_MS = 100;
/** An event loop that has not turned for so long is blocked. It is short, because run timeouts count from the lease. */
export const BLOCKED_MS = 500;
/** How long a handler has to stop once the node has ended its attempt, and how long a hung one may block the loop. */
const STOP_MS = 2000;
/** The grace period after a run timeout, if no node tells of ended attempts. */
const OWN_GRACE_MS = 10_000;
const NODE_SILENCE_MS = 5000;
/** How long code that is only presumed to be a hung handler's may block the attempts that are not overdue. */
const PRESUMED_MS = 300_000;

interface Running {
  timesOutAt: number;
  /** When a node first said that it has ended the attempt. */
  endedAt: number;
  /** The watchdog's `#freeMs` when the attempt had first timed out or been ended. */
  freeMsAtStop?: number;
  /** Whether its grace period is over. */
  isOverdue?: boolean;
  /** Whether it has also had the time to notice its stop, which another handler's block of the event loop prevents. */
  isHung?: boolean;
}

export class Watchdog {
  #now = 0;
  /** The part of `#now` in which the event loop has turned. */
  #freeMs = 0;
  #turn = 0;
  #turnedAt = 0;
  #running = new Map<string, Running>();
  /** When a node last listed the ended attempts. */
  #heardAt = Number.NEGATIVE_INFINITY;

  /** Call every {@link LOOK_MS}, with a number that changes while the event loop turns. */
  look(turn: number): void {
    this.#now += LOOK_MS;
    this.noteTurn(turn);
    if (this.blockedMs <= LOOK_MS) this.#freeMs += LOOK_MS;
  }

  noteTurn(turn: number): void {
    if (turn !== this.#turn) this.#turnedAt = this.#now;
    this.#turn = turn;
  }

  /** How long the event loop has not turned. */
  get blockedMs(): number {
    return this.#now - this.#turnedAt;
  }

  /** The names of the running attempts. */
  get running(): string[] {
    return [...this.#running.keys()];
  }

  /** Takes the attempts that the node has ended. */
  noteEnded(ended: readonly Api.TaskAttempt[]): void {
    this.#heardAt = this.#now;
    for (const running of ended.map((attempt) => this.#running.get(nameOf(attempt)))) {
      if (running) running.endedAt = Math.min(running.endedAt, this.#now);
    }
  }

  /** Takes the marks of all held attempts, by name. Returns the names of those that have become hung. */
  judge(marks: ReadonlyMap<string, number>): string[] {
    const earlier = this.#running;
    const found = [];
    this.#running = new Map();
    for (const [name, mark] of marks) {
      if (mark <= 0) continue;
      const timesOutAt = mark === NO_TIMEOUT ? Number.POSITIVE_INFINITY : this.#now + mark;
      const running = earlier.get(name) ?? { timesOutAt, endedAt: Number.POSITIVE_INFINITY };
      this.#running.set(name, running);
      if (running.isHung || this.#now < Math.min(running.timesOutAt, running.endedAt)) continue;
      running.freeMsAtStop ??= this.#freeMs;
      running.isOverdue ||= this.#now >= this.#overdueAt(running);
      if (!running.isOverdue || this.#freeMs < running.freeMsAtStop + STOP_MS) continue;
      running.isHung = true;
      found.push(name);
    }
    return found;
  }

  #overdueAt({ timesOutAt, endedAt }: Running): number {
    if (Number.isFinite(endedAt)) return Math.min(endedAt, timesOutAt) + STOP_MS;
    // The grace period is the node's, and may be hours.
    return this.#now - this.#heardAt < NODE_SILENCE_MS ? Number.POSITIVE_INFINITY : timesOutAt + OWN_GRACE_MS;
  }

  /**
   * Whether the code that blocks the event loop is a hung handler's. Without a `blocker`, that is assumed only of a
   * long block in which all running attempts are overdue, because then it can be no legal computation of a task.
   */
  isBlockerHung(blocker: Blocker | undefined): boolean {
    if (this.blockedMs < (blocker ? STOP_MS : OWN_GRACE_MS)) return false;
    const areAllOverdue = [...this.#running.values()].every((one) => one.isOverdue);
    if (!blocker) return this.#running.size > 0 && areAllOverdue;
    if (blocker.isPresumed && !areAllOverdue && this.blockedMs < PRESUMED_MS) return false;
    return (blocker.graceLeftMs ?? 1) <= 0 || Boolean(this.#running.get(nameOf(blocker))?.isOverdue);
  }
}
