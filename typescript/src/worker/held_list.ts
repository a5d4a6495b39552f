import { Raw } from "../base/json.js";
import { RUNNING_MAX, type Shared } from "./session_protocol.js";

/** How often a busy worker sends a long list. A claim without the list must not wait for longer. */
export const LIST_INTERVAL_MS = 1000;
/** Every claim has a list up to this length, which is cheaper than another claim after the interval. */
const SHORT_LIST_MAX = 8;

function listOf(names: string[]): string {
  return names.length > 0 ? `[{${names.join("},{")}}]` : "[]";
}

/**
 * The list of the attempts that a worker holds. When a claim has it, the node repeats the deliveries that were lost.
 * The session thread has a copy for new sessions, which may also name attempts that have been released since.
 */
export class HeldList {
  /** How many attempts the session thread's copy names. */
  #sharedCount = 0;
  #dueAt = 0;

  constructor(
    readonly held: ReadonlyMap<string, { readonly phase: string }>,
    readonly shared: Shared,
  ) {}

  /** Call with the attempts that have just joined `held`, before a handler can block this thread. */
  noteAdded(names: string[]): void {
    if (this.#sharedCount === 0 || this.#sharedCount + names.length > RUNNING_MAX) {
      this.#rewrite();
      return;
    }
    this.shared.addHeld(listOf(names));
    this.#sharedCount += names.length;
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

  /** If the list is too long, ended attempts go first: a repeated delivery is ignored. */
  #rewrite(): string {
    let names = [...this.held.keys()];
    if (names.length > RUNNING_MAX) {
      names = names.filter((name) => this.held.get(name)?.phase !== "ended").slice(0, RUNNING_MAX);
    }
    const text = listOf(names);
    this.shared.held = text;
    this.#sharedCount = names.length;
    return text;
  }
}
