// Runs the code of `ctx.shield`, and follows what it returns.
import { Pending } from "../event_loop/pending.js";
import { Scope } from "./places.js";
import type { Replayer } from "./replayer.js";

const LAZY_WARNING =
  "ctx.shield has made no call, and returns a thenable; calls that this makes when it is awaited are not shielded, " +
  "so await it inside the shield";

function isThenable(value: unknown): boolean {
  return typeof value === "object" && value !== null && "then" in value;
}

/**
 * Runs `run` in a new shield. Any result but a promise is returned untouched, because its `then` may start work, as in
 * a query builder.
 */
export function runShielded<Value>(replayer: Replayer, run: () => Value): Value {
  const { machine, functionEnd } = replayer;
  const outer = replayer.scopeFor("ctx.shield");
  const shield = new Scope(outer.activity, outer, { isShield: true });
  const rethrow = (error: unknown): never => {
    functionEnd.noteShieldError(error);
    throw error;
  };
  try {
    const callsBefore = replayer.callCount;
    const value = shield.run(run);
    if (value instanceof Promise) {
      const noted = shield.run(() => value.catch(rethrow)); // a lazy subclass begins its work here
      replayer.tell(() => machine.countShield(1));
      return noted.finally(() => replayer.tell(() => machine.countShield(-1))) as Value;
    }
    const hasActed = replayer.callCount > callsBefore || replayer.restart.report;
    if (value instanceof Pending) value.noteShield();
    else if (!hasActed && isThenable(value)) replayer.findInCode("lazy_shield", LAZY_WARNING);
    return value;
  } catch (error) {
    return rethrow(error);
  }
}
