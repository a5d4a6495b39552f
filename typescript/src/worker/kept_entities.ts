// Keeps the live functions of entities that are suspended between two messages, so that the next needs no replay.
// Dropping one runs none of its code: its promises never settle, as after any suspension.
import { getHeapStatistics } from "node:v8";

const ENTITIES_MAX = 2000;
/** Of all entities together. A wait that has lost takes memory too, but has no entry that the journal cache counts. */
const CALLS_MAX = 200_000;
/** A call takes about 2 KiB, so calls fill at most a sixth of a small heap. */
const HEAP_BYTES_PER_CALL = 12 << 10;
/** The worker is not told if an entity is purged, or goes on elsewhere. */
const KEPT_MS = 30_000;

/** Holds the last attempt of each kept entity. Times are by `performance.now()`. */
export class KeptEntities<Attempt> {
  /** By task, from the one that was suspended longest ago. */
  readonly #kept = new Map<string, { attempt: Attempt; calls: number; keptAt: number }>();
  readonly #callsMax: number;
  #calls = 0;

  constructor(heapBytes = getHeapStatistics().heap_size_limit) {
    this.#callsMax = Math.min(CALLS_MAX, heapBytes / HEAP_BYTES_PER_CALL);
  }

  /** `calls`: how many journal calls the function has made. */
  keep(taskId: string, attempt: Attempt, calls: number, now: number): void {
    this.take(taskId);
    this.#kept.set(taskId, { attempt, calls, keptAt: now });
    this.#calls += calls;
    this.trim(now);
  }

  /** Removes and returns the attempt, if there is one. */
  take(taskId: string): Attempt | undefined {
    const kept = this.#kept.get(taskId);
    if (!kept) return undefined;
    this.#kept.delete(taskId);
    this.#calls -= kept.calls;
    return kept.attempt;
  }

  /** Drops the oldest entities until all limits hold. */
  trim(now: number): void {
    for (const [taskId, { keptAt }] of this.#kept) {
      if (now - keptAt < KEPT_MS && this.#kept.size <= ENTITIES_MAX && this.#calls <= this.#callsMax) return;
      this.take(taskId);
    }
  }

  clear(): void {
    for (const taskId of this.#kept.keys()) this.take(taskId);
  }
}
