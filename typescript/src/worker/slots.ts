import { setImmediate as nextTurn } from "node:timers/promises";
import { Queue } from "../base/queue.js";
import type { Attempt } from "./attempt.js";

const AHEAD_MS = 20; // how much work is worth holding beyond the slots
const SHORT_MS = 5; // longer tasks are not prefetched
const OVERHEAD_MS = 0.02; // the cost of a task beside its handler
const TURN_MS = 10; // handlers that never wait must still let timers and reports run
const IN_LINE_MS = 200; // a task that waits longer goes back, because another worker may be free

/** Runs attempts, so many at a time, and measures how many more are worth prefetching. */
export class Slots {
  /** The slots beyond `count`, for workflows that only wait, but cannot be suspended. */
  extra = 0;
  readonly #line = new Queue<Attempt>();
  /** The attempts that still run, but whose slots have gone to others. */
  readonly #vacated = new Set<Attempt>();
  #used = 0;
  #isStarting = false;
  /** Set while no slot may be filled before the event loop's next turn. */
  #turn: Promise<void> | undefined;
  #meanMs = 2 * SHORT_MS;
  /** A task's run time divided by the slots in use. It is a mean over many tasks, so that one pause counts little. */
  #sharedMs = 0;

  constructor(
    readonly count: number,
    readonly run: (attempt: Attempt) => Promise<void>,
    /** While this is false, attempts stay in line. */
    readonly mayStart: () => boolean,
  ) {}

  get isFull(): boolean {
    return this.#used >= this.count + this.extra;
  }

  get used(): number {
    return this.#used;
  }

  /** How many tasks the worker finishes in 20 ms; 0 if each takes more than a few. */
  get tasksAhead(): number {
    if (this.#meanMs > SHORT_MS) return 0;
    // Handlers that never wait run one by one, so more slots do not make them faster.
    const leastMs = Math.min(this.#sharedMs, this.#meanMs);
    return Math.floor(AHEAD_MS / Math.max(this.#meanMs / this.count, leastMs, OVERHEAD_MS));
  }

  add(attempt: Attempt): void {
    this.#line.push(attempt);
    this.resume();
  }

  /**
   * Starts waiting attempts in the free slots. Each gets as far as it can before the next begins, which may block the
   * event loop: it would hold up a handler that was about to be called, or the result of one that has returned.
   */
  resume(): void {
    if (this.#isStarting || this.#turn || this.isFull || this.#line.size === 0 || !this.mayStart()) return;
    this.#isStarting = true;
    const startNext = () => {
      this.#isStarting = false;
      this.resume();
    };
    void Promise.resolve().then(() => process.nextTick(startNext)); // after all promise callbacks
    this.#work();
  }

  /** Frees the slot of a running attempt. Call it at most once for each. */
  vacate(attempt: Attempt): void {
    this.#vacated.add(attempt);
    this.#used--;
  }

  /** Removes the attempts that have waited too long for a slot, or all that wait. */
  takeWaiting(which: "late" | "all"): Attempt[] {
    const before = which === "all" ? Number.POSITIVE_INFINITY : performance.now() - IN_LINE_MS;
    const taken = [];
    while (this.#line.first && this.#line.first.arrivedAt < before) taken.push(this.#line.shift() as Attempt);
    if (taken.length > 0) this.#meanMs = Math.max(this.#meanMs, 2 * SHORT_MS);
    return taken.filter((attempt) => attempt.phase === "waiting");
  }

  async #work(): Promise<void> {
    this.#used++;
    const yieldsAt = performance.now() + TURN_MS;
    while (this.#line.size > 0 && this.#used <= this.count + this.extra && this.mayStart()) {
      const attempt = this.#line.shift() as Attempt;
      if (attempt.phase !== "waiting") continue;
      attempt.begin();
      const used = this.#used;
      await this.run(attempt);
      if (this.#vacated.size > 0 && this.#vacated.delete(attempt)) return;
      const now = performance.now();
      this.#meanMs += (now - attempt.beganAt - this.#meanMs) / 16;
      this.#sharedMs += ((now - attempt.beganAt) / used - this.#sharedMs) / 256;
      if (now < yieldsAt || this.#line.size === 0) continue;
      // All free slots wait too, or the next would take over the line, and the node would idle until that is empty.
      this.#turn ??= nextTurn().then(() => {
        this.#turn = undefined;
        this.resume();
      });
      break;
    }
    this.#used--;
  }
}
