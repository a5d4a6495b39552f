// Keeps the live functions of entities that are suspended between two messages, so that the next needs no replay.
// Dropping one runs none of its code: its promises never settle, as after any suspension.
import { getHeapStatistics } from "node:v8";

const ENTITIES_MAX = 2000;
const BYTES_MAX = 160 << 20;
const HEAP_SHARE_MAX = 0.4;
/** Above this share of the bytes, entities restart early. That is cheaper than the replay of a dropped one. */
const SHORT_SHARE = 0.85;
const ENTITY_BYTES = 20_000;
/** A wait that has lost takes memory too, but has no entry. */
const CALL_BYTES = 1500;
const BYTES_PER_JSON_BYTE = 5;
/** The worker is not told if an entity is purged, or goes on elsewhere. */
const KEPT_MS = 30_000;

/** The memory of a paused function. It has several copies of its payload. The sizes are those of JSON. */
export function estimateBytes(calls: number, journalBytes: number, payloadBytes: number): number {
  return ENTITY_BYTES + CALL_BYTES * calls + BYTES_PER_JSON_BYTE * (journalBytes + 3 * payloadBytes);
}

/** Holds the last attempt of each kept entity. Times are by `performance.now()`. */
export class KeptEntities<Attempt> {
  /** By task, from the one that was suspended longest ago. */
  readonly #kept = new Map<string, { attempt: Attempt; bytes: number; keptAt: number }>();
  readonly #bytesMax: number;
  #bytes = 0;

  constructor(heapBytes = getHeapStatistics().heap_size_limit) {
    this.#bytesMax = Math.min(BYTES_MAX, heapBytes * HEAP_SHARE_MAX);
  }

  get isMemoryShort(): boolean {
    return this.#bytes >= SHORT_SHARE * this.#bytesMax;
  }

  keep(taskId: string, attempt: Attempt, bytes: number, now: number): void {
    this.take(taskId);
    if (bytes > this.#bytesMax) return;
    this.#kept.set(taskId, { attempt, bytes, keptAt: now });
    this.#bytes += bytes;
    this.trim(now);
  }

  /** Removes and returns the attempt, if there is one. */
  take(taskId: string): Attempt | undefined {
    const kept = this.#kept.get(taskId);
    if (!kept) return undefined;
    this.#kept.delete(taskId);
    this.#bytes -= kept.bytes;
    return kept.attempt;
  }

  /** Drops the oldest entities until all limits hold. */
  trim(now: number): void {
    for (const [taskId, { keptAt }] of this.#kept) {
      if (now - keptAt < KEPT_MS && this.#kept.size <= ENTITIES_MAX && this.#bytes <= this.#bytesMax) return;
      this.take(taskId);
    }
  }

  clear(): void {
    for (const taskId of this.#kept.keys()) this.take(taskId);
  }
}
