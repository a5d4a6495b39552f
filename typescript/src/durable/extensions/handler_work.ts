// The work that an entity's handlers have left running, which a restart or a return would cancel. It goes by the
// results that the function has received, and not by the journal, so a replay finds the same.
import { failureOf } from "../../reports/failures.js";
import { Branch, type Call, type Runtime } from "../extension.js";

function isEndless(call: Call): boolean {
  return call.isEndless;
}

export class HandlerWork {
  /** The branch in which all handlers run. */
  readonly branch = new Branch();
  /** The calls that branches are waiting for. */
  awaited: Call[] = [];
  /** The steps and children that nobody is waiting for. They may have ended. */
  unawaited: Call[] = [];
  #open: Call[] = [];
  /** How many of the branch's calls have been reviewed. */
  #reviewed = 0;
  /** The steps that no handler has awaited. They are listed, as the entity's own wait would make them look awaited. */
  readonly #forgotten = new Set<Call>();

  constructor(
    readonly runtime: Runtime,
    readonly log: (message: string) => void,
  ) {}

  get isEmpty(): boolean {
    return this.awaited.length + this.unawaited.length === 0;
  }

  /** Updates the lists, and logs the failures that would otherwise fail the run at its end. Branches must be at rest. */
  review(): void {
    const { runtime, branch } = this;
    this.#open = [...this.#open, ...branch.calls.slice(this.#reviewed)].filter(({ number }) => !number);
    this.#reviewed = branch.calls.length;
    this.awaited = this.#open.filter((call) => runtime.machine.isWatched(call));
    this.unawaited = this.#open.filter((call) => !runtime.machine.isWatched(call) && this.#runsOn(call));
    for (const call of this.#forgotten) {
      const { key, number, entry } = call;
      if (number) this.#forgotten.delete(call);
      if (entry?.outcome === "failed") this.log(`the step ${key} has failed after its handler: ${entry.message}`);
    }
    for (const error of runtime.takeFailures(branch)) {
      this.log(`a handler's branch has failed: ${failureOf(error).message}`);
    }
  }

  /**
   * Resolves with the next result that a branch awaits, or else once all other work has ended. It is a single group, so
   * it takes no signal after it has lost a race.
   */
  nextResult(): Promise<undefined> {
    return this.#group(this.awaited.length > 0);
  }

  /** Waits for all that ends by itself. `pause` lets the branches make their next calls. */
  async finish(pause: () => Promise<void>): Promise<void> {
    this.review();
    const isRunning = (call: Call) => !call.isEndless && !this.runtime.machine.hasClosed(call.key);
    const running = [...this.awaited, ...this.unawaited].find(isRunning);
    if (running) this.log(`the entity must restart, so new messages wait for the ${running.key.kind} ${running.key}`);
    while (this.unawaited.length > 0 || !this.awaited.every(isEndless)) {
      await this.#group(!this.awaited.every(isEndless));
      if (this.awaited.length > 0) await pause();
      this.review();
    }
    if (!this.isEmpty) this.log("ctx.serve ends, and gives up on a handler's branch that waits without a timeout");
  }

  #group(isForBranches: boolean): Promise<undefined> {
    return this.runtime.waitFor(isForBranches ? this.awaited : this.unawaited, { isAll: !isForBranches });
  }

  /**
   * Whether the entity must wait for this unawaited call. A step that has lost `ctx.first` does not count, because the
   * handler has no more use for it.
   */
  #runsOn(call: Call): boolean {
    if (call.isWithdrawn || !call.isOwnWork || call.isMarker) return false;
    if (call.key.kind === "step" && !this.runtime.machine.wasWatched(call)) this.#forgotten.add(call);
    return call.key.kind === "call" || this.#forgotten.has(call);
  }
}
