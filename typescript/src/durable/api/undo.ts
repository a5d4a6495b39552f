// Runs the blocks of `ctx.undo`, and their undos. An undo depends only on the error that leaves its block, and on the
// results that the function has received, so every replay decides in the same way.
import { invalid, TaskStoppedError } from "../../base/errors.js";
import { failureOf } from "../../reports/failures.js";
import { isBug } from "../checks/bugs.js";
import { fingerprintOf } from "../digests.js";
import { Scope } from "../drivers/places.js";
import type { Replayer } from "../drivers/replayer.js";
import { Restarting } from "../drivers/restarts.js";
import { runShielded } from "../drivers/shields.js";
import { checkName } from "../entries.js";
import { Pending } from "../event_loop/pending.js";
import { Branch, type Call, Group, reaches } from "../machine/calls.js";
import { stepOutcome, withdrawal } from "../results/values.js";
import { type GivenStepOptions, prepareStep, type StepFunction } from "./step_calls.js";

const USAGE = "write ctx.undo(name, () => refund(), async () => { ... })";

/** An undo that makes journal calls, as in `{ calls: () => ctx.send(stock, "release", 2) }`. */
export interface UndoCalls {
  /** Runs like the function's own code, in a shield. */
  calls(): unknown;
}

/**
 * Wraps an undo so that its value is dropped, and need not be JSON. The wrapper throws if the value is a function, or a
 * Response that is not ok, because `fetch` reports most failures only in its value.
 */
function withoutValue(undo: StepFunction): StepFunction {
  return async (...args: unknown[]) => {
    const value: unknown = await Reflect.apply(undo, undefined, args);
    if (typeof value === "function") throw new Error(`the undo has returned a function without calling it; ${USAGE}`);
    if (value instanceof Response && !value.ok) throw new Error(`the undo has returned HTTP status ${value.status}`);
  };
}

/** A block, from its entry to the end of its undo. */
class Block {
  readonly branch = new Branch({ sparesDetached: true, isUndoable: true });
  /** The open blocks inside it, at any depth. */
  readonly inner = new Set<Block>();
  /** Leaves the block with this error, whatever its code is waiting for. */
  abort: (error: Error) => void = () => {};
  hasThrown = false;
  noteEnd = () => {};
  readonly ended = new Promise<void>((resolve) => {
    this.noteEnd = resolve;
  });

  constructor(
    readonly name: string,
    readonly outer: Scope,
    readonly args: readonly unknown[] | undefined,
  ) {}

  run(code: () => unknown): Promise<unknown> {
    const scope = new Scope(this.outer.activity, this.outer, { branches: [this.branch] });
    return new Promise((resolve, reject) => {
      this.abort = reject;
      scope.run(async () => code()).then(resolve, reject);
    });
  }
}

/** The blocks of one attempt. */
export class Undos {
  readonly #open = new Map<Branch, Block>();
  /** Whether a block has begun to undo. A retry would then reuse steps whose effects are gone. */
  hasBegun = false;

  constructor(private readonly replayer: Replayer) {
    // A promise cannot be canceled, so the innermost blocks are left without it.
    replayer.onStranded = () => {
      const innermost = [...this.#open.values()].filter((block) => block.inner.size === 0 && !block.hasThrown);
      for (const block of innermost) {
        const problem = `the block of the undo '${block.name}' still awaits a plain promise after the cancel`;
        replayer.link.log(`${problem}, so it is undone without waiting for its cleanup; move that wait into a step`);
        block.abort(new TaskStoppedError("the task was canceled"));
      }
      return innermost.length > 0;
    };
  }

  /** Runs `code` as a block with this undo. A mistake in the arguments throws at once, not when the undo is needed. */
  enter(name: string, undo: StepFunction | UndoCalls, code: () => unknown, how: GivenStepOptions): Promise<unknown> {
    const { replayer } = this;
    const outer = replayer.scopeFor("ctx.undo");
    checkName(name);
    if (typeof code !== "function") throw invalid("block", "must be a function", USAGE);
    const block = new Block(name, outer, how.args);
    if (typeof undo === "function") return this.#run(block, code, this.#prepare(name, undo, how));
    if (typeof undo?.calls !== "function") throw invalid("undo", "must be a function, or { calls }", USAGE);
    const [option] = Object.keys(how);
    if (option) throw invalid(option, "is an option of a step", "pass it to the call inside calls");
    // Record the same entry as a plain undo, so that a parked run can go on after its code has changed to this form.
    const begin = this.#prepare(name, () => {}, {});
    return this.#run(block, code, () => begin().then(() => undo.calls()));
  }

  /** Throws if a block is open. */
  checkRestart(): void {
    for (const { name } of this.#open.values()) {
      const problem = `ctx.restart was called inside ctx.undo(${name}), which could then never run`;
      this.replayer.refuse(`${problem}; restart after the block`);
    }
  }

  /** Throws if the calling code is inside a block. */
  checkServe(): void {
    if (this.#open.size === 0) return;
    const [block] = this.replayer.scopeFor("ctx.serve").branches.flatMap((branch) => this.#open.get(branch) ?? []);
    if (!block) return;
    const problem = `ctx.serve is inside ctx.undo(${block.name}), which cannot outlast the entity's restarts`;
    this.replayer.tell((machine) => machine.noteServing()); // so that the run is parked, and keeps its messages
    this.replayer.refuse(`${problem}; end the block before ctx.serve, or move it into a handler`);
  }

  #prepare(name: string, undo: StepFunction, how: GivenStepOptions): () => Promise<unknown> {
    const prepare = () => prepareStep(this.replayer, name, withoutValue(undo), how);
    prepare(); // checks the options
    const fingerprint = fingerprintOf(how.args);
    return () => {
      const call = prepare();
      if (fingerprintOf(how.args) !== fingerprint) {
        const problem = `the block has changed the arguments of the undo '${name}', which gets their new values`;
        this.replayer.findInCode("mutated", `${problem}; pass a copy, or enter one block for each item`);
      }
      return call();
    };
  }

  async #run(block: Block, code: () => unknown, undo: () => unknown): Promise<unknown> {
    const { machine, link } = this.replayer;
    const traits = { undoAfter: machine.seenNumber, persists: true };
    const isCleanup = Boolean(machine.metCancel);
    const around = block.outer.branches.flatMap((branch) => this.#open.get(branch) ?? []);
    for (const { inner } of around) inner.add(block);
    this.#open.set(block.branch, block);
    const { name, args = [] } = block;
    const { hasDigests } = link.policy;
    const recorded = hasDigests && machine.enterBlock(name, fingerprintOf(args));
    try {
      const value = await block.run(code);
      await this.#join(block);
      this.#throwIfCanceled(block, isCleanup);
      return value;
    } catch (error) {
      block.hasThrown = true;
      if (!this.#callsForUndo(block, error)) throw error;
      this.hasBegun = true;
      const scope = new Scope(link.activity, block.outer, { branches: [new Branch(traits)] });
      await scope.run(() => runShielded(this.replayer, () => this.#stop(block).then(undo)));
      throw error;
    } finally {
      for (const { inner } of around) inner.delete(block);
      this.#open.delete(block.branch);
      if (recorded) machine.leaveBlock(recorded);
      block.noteEnd();
    }
  }

  /** Like a workflow's end, a block's end awaits the work that nobody has awaited, and throws its first failure. */
  async #join({ branch }: Block): Promise<void> {
    const { machine } = this.replayer;
    const calls = branch.calls.filter((call) => call.needsJoin && !machine.wasWatched(call));
    if (calls.length > 0) await this.#waitFor(calls, { isAll: true });
    for (const { entry } of calls) if (entry) stepOutcome(entry);
  }

  /**
   * Throws if a block has returned although a cancel has reached it. Any `catch` also catches a cancel, so such a block
   * has not finished its work.
   */
  #throwIfCanceled({ name, outer }: Block, isCleanup: boolean): void {
    const { metCancel, cancelsBranches } = this.replayer.machine;
    const shield = outer.shields.at(-1) ?? 0;
    if (shield === 0 && metCancel && !isCleanup) throw new TaskStoppedError("the task was canceled");
    const isCutShort = (shield === 0 && cancelsBranches) || outer.branches.some((branch) => branch.refuses(shield));
    if (isCutShort) throw withdrawal(`the block of the undo ${name}`);
  }

  #callsForUndo({ name }: Block, error: unknown): boolean {
    const { machine, link } = this.replayer;
    if (machine.ending || error instanceof Restarting) return false;
    if (!isBug(error, link.task.config.retryIf)) return true;
    const cause = `${failureOf(error).error?.type} counts as a bug`;
    const advice = "fix the code, or throw TaskError for an expected failure";
    const message = `the undo '${name}' does not run, even after a cancel, because ${cause}; ${advice}`;
    this.replayer.findInCode("leftover", message);
    return false;
  }

  /** Cancels the block's work, and waits for that, for its shielded work, and for the undos of the blocks inside it. */
  async #stop({ branch, outer, inner }: Block): Promise<void> {
    const { machine } = this.replayer;
    this.replayer.tell((machine) => machine.cancel(branch, outer.shields));
    for (;;) {
      await this.#waitFor([], { isAll: true }); // the block's branches make their next calls
      for (const other of inner) {
        const isReached = reaches(outer.shields, other.outer.shields.at(-1) ?? 0);
        if (isReached) other.abort(withdrawal(`the block of the undo ${other.name}`));
      }
      const unfinished = branch.calls.filter((call) => !call.number && !call.spec.isDetached);
      const work = unfinished.filter((call) => call.isOwnWork || call.isWithdrawn);
      const awaited = unfinished.filter((call) => machine.isWatched(call));
      if (inner.size > 0) await Promise.all(Array.from(inner, ({ ended }) => ended));
      else if (work.length > 0) await this.#waitFor(work, { isAll: true });
      else if (awaited.length > 0) await this.#waitFor(awaited, { isAll: false }); // the others may lose a race
      else return;
    }
  }

  #waitFor(calls: readonly Call[], { isAll }: { isAll: boolean }): Promise<unknown> {
    const isShielded = true;
    return new Pending(this.replayer, new Group(calls, isAll, isShielded), () => undefined);
  }
}
