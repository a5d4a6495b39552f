// The checks that a node makes before it creates a task, for direct calls.
import { stringify } from "../base/json.js";
import type * as Api from "../generated/api.js";
import { checkRequest } from "../outbox/spec_check.js";
import type { Clock } from "./direct_clock.js";
import type { Child } from "./direct_journal.js";

/** Throws `invalid_argument` for a field that a node with default limits refuses. */
export function checkFields(spec: Api.TaskSpec): void {
  checkRequest(stringify(spec, "options"));
}

interface Hold {
  type: string | undefined;
  expiresAt: number;
  /** Stops the child; undefined once that has been stopped or has ended. */
  stop?(): void;
}

/** Checks the children of one direct call, and keeps their unique keys. */
export class ChildChecks {
  readonly #holds = new Map<string, Hold>();

  constructor(private readonly clock: Clock) {}

  /** Starts a child, or returns why a node would refuse it. */
  admit(spec: Api.TaskSpec, start: () => Child): Child | string {
    try {
      checkFields(spec);
    } catch (error) {
      return (error as Error).message;
    }
    if (!spec.unique) return start();
    const { key = "", lasting, for_ms, on_conflict, is_type_checked, is_serial } = spec.unique;
    const now = this.clock.now.getTime();
    const earlier = this.#holds.get(key);
    if (earlier && now < earlier.expiresAt) {
      const mayRestart = on_conflict?.toLowerCase() === "restart" && (earlier.type === spec.type || !is_type_checked);
      if (!mayRestart || !earlier.stop) return `a task of the type ${earlier.type} holds the unique key ${key}`;
      earlier.stop();
      this.#holds.delete(key);
    }
    const child = start();
    // The child has started already. A serial key stays taken, because no other child can wait behind it.
    if (lasting?.toLowerCase() === "waiting" && !is_serial) return child;
    const release = () => {
      hold.stop = undefined;
      if (lasting?.toLowerCase() !== "always") hold.expiresAt = 0;
    };
    const stop = () => {
      release();
      child.stop();
    };
    const hold: Hold = { type: spec.type, expiresAt: now + (Number(for_ms) || Number.POSITIVE_INFINITY), stop };
    this.#holds.set(key, hold);
    void child.ended.then(release);
    return { id: child.id, ended: child.ended, signal: (name, value) => child.signal(name, value), stop };
  }
}
