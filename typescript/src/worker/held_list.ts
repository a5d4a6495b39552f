import { Raw } from "../base/json.js";
import { ENDED, NO_TIMEOUT, RUNNING_MAX, type Shared, WAITING } from "./shared_memory.js";

/** How often a busy worker sends a long list. A claim without the list must not wait for longer. */
export const LIST_INTERVAL_MS = 1000;
/** Every claim has a list up to this length, which is cheaper than another claim after the interval. */
const SHORT_LIST_MAX = 8;

/** An attempt in the list. Only the list changes `place` and `mark`. */
export interface Listed {
  readonly name: string;
  readonly phase: string;
  readonly timeLeftMs: number;
  /** Its index in the session thread's copy; undefined if that lacks it. */
  place?: number;
  mark?: number;
}

function listOf(attempts: Listed[]): string {
  return attempts.length > 0 ? `[{${attempts.map(({ name }) => name).join("},{")}}]` : "[]";
}

/**
 * The list of the attempts that a worker holds. When a claim has it, the node repeats the deliveries that were lost.
 * The session thread has a copy with a mark for each, which may also name attempts that have been released since.
 */
export class HeldList {
  #dueAt = 0;

  constructor(
    readonly held: ReadonlyMap<string, Listed>,
    readonly shared: Shared,
  ) {}

  /** Call with the attempts that have just joined `held`, before a handler can block this thread. */
  noteAdded(attempts: Listed[]): void {
    let place = this.shared.heldCount;
    if (place === 0 || place + attempts.length > RUNNING_MAX) {
      this.#rewrite();
      return;
    }
    for (const attempt of attempts) attempt.place = place++;
    this.shared.addHeld(listOf(attempts), attempts.length);
  }

  /** Marks an attempt as running. Returns false instead if the session thread may be returning it. */
  claim(attempt: Listed): boolean {
    this.#mark(attempt, Math.min(Math.max(Math.ceil(attempt.timeLeftMs), 1), NO_TIMEOUT));
    if (!this.shared.isSeized) return true;
    this.#mark(attempt, WAITING);
    return false;
  }

  noteEnded(attempt: Listed): void {
    this.#mark(attempt, ENDED);
  }

  /** Makes the next claim send the list. */
  makeDue(): void {
    this.#dueAt = 0;
  }

  /** The list, if the next claim has to send it. */
  takeIfDue(): Raw | undefined {
    const now = performance.now();
    if (this.held.size > SHORT_LIST_MAX && now < this.#dueAt) return undefined;
    this.#dueAt = now + LIST_INTERVAL_MS;
    return new Raw(this.#rewrite());
  }

  #mark(attempt: Listed, mark: number): void {
    attempt.mark = mark;
    if (attempt.place !== undefined) this.shared.mark(attempt.place, mark);
  }

  /** If the list is too long, ended attempts go first: a repeated delivery is ignored. */
  #rewrite(): string {
    let attempts = [...this.held.values()];
    const isCut = attempts.length > RUNNING_MAX;
    if (isCut) {
      for (const attempt of attempts) attempt.place = undefined;
      attempts = attempts.filter(({ phase }) => phase !== "ended").slice(0, RUNNING_MAX);
    }
    for (const [place, attempt] of attempts.entries()) attempt.place = place;
    const text = listOf(attempts);
    this.shared.setHeld({ text, marks: attempts.map(({ mark }) => mark ?? WAITING), isCut });
    return text;
  }
}
