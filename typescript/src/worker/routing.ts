// Notices that a load balancer sends a worker's requests to nodes that do not have its session.
// python/src/hive_orchestration/worker/routing.py does the same.
import { hasCode } from "../base/errors.js";

const YOUNG_MS = 5000;
const MISSES_TO_SUSPECT = 2;
const MISSES_TO_WARN = 3;
const CHECK_REQUESTS = 12;
const FAILED_CHECKS_TO_GIVE_UP_TASKS = 6;
const PAUSE_AFTER_MISS_MS = 500;
const PAUSE_FIRST_MS = 100;
const PAUSE_MAX_MS = 15_000;

/** What has become of a worker's latest sessions. */
export class Routing {
  /** Sessions in a row that were unknown soon after they had been opened. */
  #misses = 0;
  /** In a row. */
  #failedChecks = 0;

  constructor(readonly warn: (text: string) => void) {}

  /**
   * How long to wait before opening a session. A balancer that keeps each connection at one node lets {@link check}
   * pass, and a later session may be lucky, so the worker then takes no risk with its tasks.
   */
  pauseMs(holdsTasks: boolean): number {
    if (this.#failedChecks > 0) return Math.min(PAUSE_FIRST_MS * 2 ** (this.#failedChecks - 1), PAUSE_MAX_MS);
    return this.#misses >= MISSES_TO_WARN && !holdsTasks ? PAUSE_AFTER_MISS_MS : 0;
  }

  /** The worker has left a session. `isUnknown`: because a node did not have it. */
  noteLeft(url: string, ageMs: number, isUnknown: boolean): void {
    if (ageMs >= YOUNG_MS) this.#misses = 0;
    else if (isUnknown) this.#noteMiss(url);
  }

  /**
   * The node assigns tasks to a session at once. If the same incarnation registers again without them, they count as
   * returned, and fail in the end. For a new incarnation, the node queues them again at no cost.
   */
  needsNewIncarnation(holdsTasks: boolean): boolean {
    return holdsTasks ? this.#failedChecks >= FAILED_CHECKS_TO_GIVE_UP_TASKS : this.#misses >= MISSES_TO_SUSPECT;
  }

  /** Whether a new session may be used. Sends requests only if the routing is in doubt. */
  async check(url: string, sendHeartbeat: () => Promise<unknown>): Promise<boolean> {
    try {
      for (let left = this.#misses >= MISSES_TO_SUSPECT ? CHECK_REQUESTS : 0; left > 0; left--) await sendHeartbeat();
    } catch (error) {
      // Another failure says nothing about the routing, and the session's next request meets it too.
      if (hasCode(error, "not_found")) {
        this.#noteMiss(url);
        this.#failedChecks++;
        return false;
      }
    }
    this.#failedChecks = 0;
    return true;
  }

  #noteMiss(url: string): void {
    if (++this.#misses !== MISSES_TO_WARN) return;
    this.warn(
      `the worker keeps losing new sessions url=${url}: behind a load balancer, turn on sticky routing or give ` +
        "the worker the nodes' own URLs; otherwise check that no other worker has its name",
    );
  }
}
