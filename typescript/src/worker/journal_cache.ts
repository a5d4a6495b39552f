// Keeps the closed entries of the functions that this worker has suspended, so that a waking need not fetch them.
import { jsonBytes } from "../base/json.js";
import type { Entry } from "../durable/entries.js";
import type { MachineState } from "../durable/machine/state.js";
import type * as Api from "../generated/api.js";

export const JOURNAL_CACHE_BYTES = 64 << 20;

interface Cached {
  generation: number;
  attempt: number;
  /** It has all closed entries up to this number. */
  number: number;
  entries: Entry[];
  bytes: number;
}

const sizes = new WeakMap<Entry, number>();

function sizeOf(entry: Entry): number {
  const size = sizes.get(entry) ?? jsonBytes(entry);
  sizes.set(entry, size);
  return size;
}

export class JournalCache {
  /** By task, from the one that was suspended longest ago. */
  readonly #journals = new Map<string, Cached>();
  #bytes = 0;

  /** `bytesMax` counts the entries as JSON. `onRemove` is called when a task's entries leave the cache. */
  constructor(
    readonly bytesMax: number,
    private readonly onRemove: (taskId: string) => void,
  ) {}

  /** Returns the number up to which the entries are kept, or undefined if they are not. */
  keep({ task_id, attempt, journal }: Api.TaskAssignment, machine: MachineState): number | undefined {
    this.#remove(task_id);
    if (this.bytesMax === 0 || machine.knownNumber === 0) return undefined;
    const entries = machine.closedEntries();
    const bytes = entries.reduce((sum, entry) => sum + sizeOf(entry), 0);
    if (bytes > this.bytesMax) return undefined;
    for (const oldest of this.#journals.keys()) {
      if (this.#bytes + bytes <= this.bytesMax) break;
      this.#remove(oldest);
    }
    entries.sort((left, right) => left.number - right.number);
    const number = machine.knownNumber;
    this.#journals.set(task_id, { generation: journal?.generation ?? 0, attempt, number, entries, bytes });
    this.#bytes += bytes;
    return number;
  }

  /** Removes the entries that an assignment has left out from the cache, and returns them. Undefined is a miss. */
  take({ task_id, attempt, journal }: Api.TaskAssignment): Entry[] | undefined {
    const cached = this.#remove(task_id);
    if (!cached || !journal || cached.generation !== journal.generation || cached.attempt !== attempt - 1) {
      return undefined;
    }
    if (cached.number < journal.cached_number) return undefined;
    return cached.entries.filter((entry) => entry.number <= journal.cached_number);
  }

  /** The size of a task's cached entries. */
  bytesOf(taskId: string): number {
    return this.#journals.get(taskId)?.bytes ?? 0;
  }

  #remove(taskId: string): Cached | undefined {
    const cached = this.#journals.get(taskId);
    this.#journals.delete(taskId);
    this.#bytes -= cached?.bytes ?? 0;
    if (cached) this.onRemove(taskId);
    return cached;
  }
}
