// Finds the branches that a return would cancel although the function has never given them up, as those of
// `items.forEach(async ...)`. Awaiting them instead would never end a run that has a loop in the background.
import type { Branch, Wait } from "../machine/calls.js";
import { type Finding, findingOf } from "../machine/findings.js";
import type { MachineState } from "../machine/state.js";

const ADVICE =
  "await the branch, as with ctx.all(items.map(...)) in place of forEach, " +
  "or run it with ctx.start(async () => ...) if the end may cancel it";

export class Strays {
  /** The unfinished promises of `ctx.start`. One that was passed as a promise has no known branch. */
  readonly #started = new Map<object, Branch | undefined>();
  readonly #branches = new WeakMap<Wait, readonly Branch[]>();

  noteStart(promise: Promise<unknown>, branch: Branch | undefined): void {
    if (!this.#started.has(promise)) this.#started.set(promise, branch);
    const forget = () => this.#started.delete(promise);
    promise.then(forget, forget);
  }

  /** Remembers the branches of the code that makes or awaits this call. */
  noteWait(wait: Wait, branches: readonly Branch[]): void {
    if (branches.length > 0) this.#branches.set(wait, branches);
  }

  /**
   * The finding for a branch that the end would cancel, if there is one. Call this at the first rest after a return or
   * restart. `losers` are the unfinished members of ended joins.
   */
  judge({ awaited, unfinishedCalls }: MachineState, losers: Iterable<object>): Finding | undefined {
    const started = new Set(this.#started.values());
    const isStray = (wait: Wait) => !wait.isShielded && !this.#branches.get(wait)?.some((one) => started.has(one));
    const unfinished = [...awaited].filter(isStray).flatMap(unfinishedCalls);
    const calls = unfinished.filter((call) => isStray(call) && !call.isWithdrawn);
    const call = calls.find(({ isEndless }) => !isEndless) ?? calls[0];
    if (!call) return undefined;
    // A listener never ends by itself, and nothing shows which calls an ordinary promise is waiting for.
    const mayHaveLost = [...losers].some((one) => !this.#started.has(one));
    const mayBeMeant = call.isEndless || started.has(undefined) || mayHaveLost;
    const message = `the function ends while a branch still awaits ${call.title}; ${ADVICE}`;
    return findingOf(mayBeMeant ? "leftover" : "stray", message);
  }
}
