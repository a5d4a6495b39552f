// Runs the code of `ctx.shield`, and follows what it returns.
import type { Journal } from "./journal.js";
import { Pending } from "./pending.js";
import { Scope } from "./places.js";

function isThenable(value: unknown): value is PromiseLike<unknown> {
  return typeof value === "object" && value !== null && "then" in value && typeof value.then === "function";
}

/** Stands in for a thenable, such as a query builder, and keeps its other members. The first wait calls `start`. */
function standIn(thenable: object, start: () => Promise<unknown>): unknown {
  let started: Promise<unknown> | undefined;
  const get = (_: unknown, name: string | symbol) => {
    if (name === "then" || name === "catch" || name === "finally") {
      return (...callbacks: unknown[]) => {
        started ??= start();
        return Reflect.apply(started[name], started, callbacks);
      };
    }
    const member = Reflect.get(thenable, name);
    return typeof member === "function" ? member.bind(thenable) : member;
  };
  return new Proxy(Object.create(thenable), { get }); // a frozen target would forbid another `then`
}

/** A lazy result begins its work only in `then`, so that is called in the shield too. */
export function runShielded<Value>(journal: Journal, run: () => Value): Value {
  const outer = journal.scopeForNew("ctx.shield");
  const shield = new Scope(outer.activity, outer, { isShield: true });
  const rethrow = (error: unknown): never => {
    journal.functionEnd.noteShieldError(error);
    throw error;
  };
  const follow = (promise: Promise<unknown>) => {
    const noted = shield.run(() => promise.catch(rethrow));
    journal.tell((machine) => machine.countShield(1));
    return noted.finally(() => journal.tell((machine) => machine.countShield(-1)));
  };
  try {
    const value = shield.run(run);
    if (value instanceof Pending) value.noteShield();
    else if (value instanceof Promise) return follow(value) as Value;
    else if (isThenable(value)) return standIn(value, () => follow(shield.run(() => subscribeTo(value)))) as Value;
    return value;
  } catch (error) {
    return rethrow(error);
  }
}

/** Unlike `Promise.resolve`, this calls `then` at once, and so in the current scope. */
function subscribeTo(thenable: PromiseLike<unknown>): Promise<unknown> {
  return new Promise((resolve, reject) => thenable.then(resolve, reject));
}
