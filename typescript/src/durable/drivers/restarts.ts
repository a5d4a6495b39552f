// Takes a function from `ctx.restart` to its end, so that its `finally` blocks run.
import type { Body } from "../../reports/reporter.js";
import { type Machine, restartExit } from "../machine/core.js";
import type { Exit } from "../machine/protocol.js";
import { SIGNAL_ADVICE } from "../machine/refusals.js";
import { type Thrown, withdrawal } from "../results/values.js";

/** What a restart needs of its replayer. The class Replayer describes these members. */
interface RestartReplayer {
  tell(input: (machine: Machine) => void): void;
  noteExit(exit: Exit): void;
  find(kind: "skipped", message: string): void;
  bug(message: string): void;
}

/** Awaiting `ctx.restart` in a workflow throws this, so that `finally` blocks run. If you catch it, throw it again. */
export class Restarting extends Error {
  /** Always `"Restarting"`. */
  override name = "Restarting";
}

/** The restart of one call of a function. */
export class Restart {
  /** The report of a restart whose cleanup is running. */
  report: Body | undefined;
  /** Whether `ctx.serve` has asked for it. */
  #isOfEntity = false;
  #isThrown = false;
  /** The names of the signals whose waits the restart has ended, by their errors. */
  readonly #endedWaits = new WeakMap<object, string>();

  constructor(private readonly replayer: RestartReplayer) {}

  /**
   * The error with which the restart ends an unshielded wait for a signal. The new payload is fixed, so a signal that
   * the wait took would be lost.
   */
  endOfWait(name: string): Error {
    const error = withdrawal(`the wait for the signal ${name}`);
    error.message += `; ${SIGNAL_ADVICE}`;
    this.#endedWaits.set(error, name);
    return error;
  }

  /**
   * Begins the restart. Returns a promise that rejects only once it is awaited, so `return ctx.restart()` bypasses
   * `catch` blocks. Returns undefined if the function ends where it stands, as a loop that catches everything must.
   */
  begin(report: Body, { isOfEntity }: { isOfEntity: boolean }): Promise<never> | undefined {
    this.replayer.tell((machine) => machine.restart());
    const isRepeated = this.report !== undefined;
    this.report = report;
    this.#isOfEntity = isOfEntity;
    if (isRepeated) return void this.force("ctx.restart is called again before the function has ended");
    const reject = () => {
      this.#isThrown = true;
      return Promise.reject(new Restarting("the function restarts; a catch block must throw this again"));
    };
    return {
      [Symbol.toStringTag]: "Promise",
      // biome-ignore lint/suspicious/noThenProperty: this object is meant to be awaited
      then: (onValue, onError) => reject().then(onValue, onError),
      catch: (onError) => reject().catch(onError),
      finally: (onEnd) => reject().finally(onEnd),
    };
  }

  /**
   * Reports a call that the cleanup around `ctx.serve` makes at a restart as a bug. The program has not asked for an
   * entity's restarts, and cannot tell when they come.
   */
  checkCall(title: string): void {
    if (!this.#isOfEntity) return;
    const problem = `the cleanup around ctx.serve calls ${title} at a restart, although the entity lives on`;
    const message = `${problem}; make that call after ctx.serve, or in a catch block unless the error is Restarting`;
    this.replayer.bug(message);
  }

  /** Restarts before the function's end. The function is canceled like a branch. */
  force(why: string): void {
    const report = this.#take();
    if (!report) return;
    this.replayer.find("skipped", `${why}, so the rest of the function is canceled; cleanup needs ctx.shield`);
    this.replayer.noteExit(restartExit(report));
  }

  /** Finishes the restart at the function's end. Any error but Restarting replaces the restart, and is returned. */
  conclude(thrown: Thrown | undefined): Thrown | undefined {
    const { replayer } = this;
    const isCaught = this.#isThrown && !thrown;
    const report = this.#take();
    const signal = report && this.#endedWaits.get(thrown?.error as object);
    if (signal) return void replayer.bug(`the function still waits for the signal ${signal}, but ${SIGNAL_ADVICE}`);
    if (thrown && !(report && thrown.error instanceof Restarting)) return thrown;
    if (isCaught) replayer.bug("the function returns after it has awaited ctx.restart; it must pass Restarting on");
    else if (report) replayer.noteExit(restartExit(report));
    return undefined;
  }

  #take(): Body | undefined {
    const { report } = this;
    this.report = undefined;
    this.#isOfEntity = false;
    this.#isThrown = false;
    return report;
  }
}
