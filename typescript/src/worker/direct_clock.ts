interface Timer {
  readonly owner: object;
  readonly dueMs: number;
  fire(): void;
}

/** The time of a direct call and its children. It jumps to the next timer when all of them are waiting. */
export class Clock {
  readonly #beganAt = Date.now();
  readonly #busy = new Set<object>();
  /** In the order in which they fire. */
  #timers: Timer[] = [];
  #nowMs = 0;

  /** `onStuck` is called when nobody is busy, and no timer is left. */
  constructor(readonly onStuck: () => void) {}

  startTimer(owner: object, time: { duration_ms?: number; until_at?: string }, fire: () => void): void {
    const dueMs = time.until_at ? Date.parse(time.until_at) - this.#beganAt : this.#nowMs + (time.duration_ms ?? 0);
    this.#timers.splice(this.#timers.findLastIndex((timer) => timer.dueMs <= dueMs) + 1, 0, { owner, dueMs, fire });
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
    this.noteWaiting(owner);
  }

  #advance(): void {
    while (this.#busy.size === 0) {
      const timer = this.#timers.shift();
      if (!timer) {
        this.onStuck();
        return;
      }
      this.#nowMs = Math.max(this.#nowMs, timer.dueMs);
      timer.fire();
    }
  }
}
