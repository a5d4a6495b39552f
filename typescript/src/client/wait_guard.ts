// Lets the running task object to a wait for another task, which may need the slot that the first one holds.
import type { Address } from "./address.js";
import type { WaitOptions } from "./waiter.js";

type WaitGuard = <Value>(awaited: Address, options: WaitOptions, wait: () => Promise<Value>) => Promise<Value>;

let guard: WaitGuard | undefined;

/** The guard belongs to a higher layer, so index.ts supplies it. */
export function setWaitGuard(given: WaitGuard): void {
  guard = given;
}

/** Every call that waits for a task's end, reply, question, state or stream does so through this. */
export const guarded: WaitGuard = (awaited, options, wait) => (guard ? guard(awaited, options, wait) : wait());

/** For a wait that begins within `run`, and whose task is known to have ended. It saves the guard's request. */
export function unguarded<Value>(run: () => Value): Value {
  const usual = guard;
  guard = undefined;
  try {
    return run();
  } finally {
    guard = usual;
  }
}
