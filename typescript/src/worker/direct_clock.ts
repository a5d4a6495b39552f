import { unscoped } from "../durable/drivers/places.js";

const TIMEOUT_MS_MAX = 2 ** 31 - 1;

interface Timer {
  readonly owner: object;
  readonly dueMs: number;
  fire(): void;
}

/**
 * The time of a direct call and its children. It jumps to the next timer when all of them are waiting. While one is busy,
 * the timer takes its real time, so that a deadline can beat a slow step.
 */
export class Clock {
  readonly #beganAt = Date.now();
  readonly #busy = new Set<object>();
  /** In the order in which they fire. */
  #timers: Timer[] = [];
  #nowMs = 0;
  #watched: Timer | undefined;
  #timeout: NodeJS.Timeout | undefined;

  /** `onStuck` is called when nobody is busy, and no timer is left. `mayJump` is asked before time is skipped. */
  constructor(
    readonly onStuck: () => void,
    readonly mayJump: () => boolean,
  ) {}

  /** Includes the skipped time. */
  get now(): Date {
    return new Date(this.#beganAt + this.#nowMs);
  }

  startTimer(owner: object, time: { duration_ms?: number; until_at?: string }, fire: () => void): void {
    const dueMs = time.until_at ? Date.parse(time.until_at) - this.#beganAt : this.#nowMs + (time.duration_ms ?? 0);
    this.#timers.splice(this.#timers.findLastIndex((timer) => timer.dueMs <= dueMs) + 1, 0, { owner, dueMs, fire });
    this.#watchNext();
  }

  noteBusy(owner: object): void {
    this.#busy.add(owner);
  }

  noteWaiting(owner: object): void {
    this.#busy.delete(owner);
    setImmediate(() => this.#advance()); // after the promise callbacks that pass a child's result to its parent
  }

  noteEnded(owner: object): void {
    this.#timers = this.#timers.filter((timer) => timer.owner !== owner);
    this.#watchNext();
    this.noteWaiting(owner);
  }

  #advance(): void {
    while (this.#busy.size === 0) {
      const [timer] = this.#timers;
      if (!timer) {
        this.onStuck();
        return;
      }
      if (timer.dueMs > this.#nowMs && !this.mayJump()) return;
      this.#fire(timer);
    }
  }

  #fire(next: Timer): void {
    this.#timers.shift();
    this.#nowMs = Math.max(this.#nowMs, next.dueMs);
    this.#watchNext();
    next.fire();
  }

  #watchNext(): void {
    const [next] = this.#timers;
    if (next === this.#watched) return;
    this.#watched = next;
    clearTimeout(this.#timeout);
    if (!next) return;
    const waitMs = Math.min(Math.max(next.dueMs - this.#nowMs, 0), TIMEOUT_MS_MAX);
    this.#timeout = unscoped(() => setTimeout(() => this.#fire(next), waitMs));
  }
}
