// What a worker does with the handlers that still run after their grace period.
import { HiveError } from "../base/errors.js";
import type { Logger } from "../base/logger.js";
import type { StepTry } from "../durable/drivers/places.js";
import type { Link } from "../durable/links/link.js";
import type * as Api from "../generated/api.js";
import type { Attempt } from "./attempt.js";
import { handlerOf } from "./blockers.js";
import { describeHandler } from "./session_protocol.js";
import type { Slots } from "./slots.js";

const BOUND_MIN = 4;
const CAUSE = "because it cannot get rid of its hung handlers";
const AT_LIMIT = "they have reached their limit";

interface WorkerFacts {
  /** Without it, hung handlers are only named. */
  abandonsHung: boolean;
  ownsProcess: boolean;
  spec: { name?: string };
  connection: { logger: Logger };
}

interface Hung {
  link: Link;
  step?: StepTry;
  /** Whether a drain leaves its attempt behind. */
  isGivenUp: boolean;
  keepsSlot: boolean;
}

export class HungHandlers {
  /** Whether the worker takes no work, so that it can end once its running tasks have. */
  isPaused = false;
  readonly #all = new Map<Attempt | StepTry, Hung>();
  /** The tries that have timed out, but can still succeed. They do not count as hung yet. */
  readonly #late = new Map<Attempt | StepTry, Link>();
  readonly #bound: number;

  constructor(
    private readonly slots: Slots,
    private readonly worker: WorkerFacts,
    /** Gets all hung handlers after each change of them, or of the pause. */
    private readonly onChange: (hung: Api.HungHandler[], isPaused: boolean) => void,
  ) {
    this.#bound = Math.max(slots.count, BOUND_MIN);
  }

  get count(): number {
    return this.#all.size;
  }

  /** How many held attempts a drain does not wait for. */
  get givenUp(): number {
    return this.#attemptsWith((one) => one.isGivenUp).size;
  }

  /** How many of those keep their slots. */
  get givenUpWithSlots(): number {
    return this.#attemptsWith((one) => one.isGivenUp && one.keepsSlot).size;
  }

  /** `canFreeSlot`: the node can stop counting the attempt, or else it would send no task for that slot. */
  addAttempt(attempt: Attempt, canFreeSlot: boolean): void {
    if (this.#all.has(attempt)) return;
    for (const [key, { link, keepsSlot }] of this.#all) if (link === attempt && keepsSlot) this.#all.delete(key);
    const keepsSlot = !this.worker.abandonsHung || !canFreeSlot || this.count >= this.#bound;
    if (!keepsSlot) this.slots.vacate(attempt);
    this.#add(attempt, { link: attempt, isGivenUp: true, keepsSlot });
  }

  /** Adds a slot while the attempt waits for this try. The report of the log line tells the node. */
  addLateTry(link: Link, step: StepTry): void {
    this.#late.set(step, link);
    this.#countLate();
    link.log(`the step ${step.name} has timed out, and gets up to a minute to finish`);
  }

  addTry(link: Link, step: StepTry, isAwaited: boolean): void {
    if (this.#late.delete(step)) this.#countLate();
    if (isAwaited && this.#all.has(link as Attempt)) return;
    // Unless the try ends with the process, its undo could overtake it on another worker.
    this.#add(step, { link, step, isGivenUp: isAwaited && this.worker.ownsProcess, keepsSlot: isAwaited });
  }

  /** Records the tries that a drain leaves behind as timed out. Uncounted, one could end every worker in turn. */
  async recordGivenUp(): Promise<void> {
    const answers = Array.from(this.worker.abandonsHung ? this.#all.values() : [], ({ link, step, isGivenUp }) => {
      const record = isGivenUp && step?.timeoutRecord();
      return record && new Promise((resolve) => link.ask({ record }, resolve));
    });
    await Promise.all(answers);
  }

  /** Call when a handler or a try has ended. */
  delete(handler: Attempt | StepTry): void {
    if (this.#late.size > 0 && this.#late.delete(handler)) this.#countLate();
    if (this.count > 0 && this.#all.delete(handler)) this.#tell();
  }

  /**
   * Logs and returns the reason if the worker must now drain and end. A drain cannot be undone, so beside other
   * attempts the worker only pauses, if the node allows that. Beside one that began before `longSince`, it works on, or
   * one long job would leave all slots idle.
   */
  checkBound(held: Iterable<Attempt>, longSince: number, canPause: boolean): HiveError | undefined {
    if (!this.worker.abandonsHung) return undefined;
    const hasUsableSlots = this.#attemptsWith((one) => one.keepsSlot).size < this.slots.count;
    if (hasUsableSlots && this.count < this.#bound) return this.#setPaused(false);
    const heldUp = this.#attemptsWith((one) => one.keepsSlot || one.isGivenUp);
    const others = [...held].filter((one) => one.phase === "running" && !heldUp.has(one));
    if (others.some((one) => one.beganAt < longSince)) return this.#setPaused(false);
    this.#setPaused(canPause && others.length > 0);
    if (this.isPaused) return undefined;
    this.#warn("drains", hasUsableSlots ? AT_LIMIT : "they keep all slots");
    const nextStep = "restart the process, and pass ctx.abortSignal to the calls that its tasks await";
    return new HiveError("failed_precondition", `the worker has stopped, ${CAUSE}`, { nextStep });
  }

  #countLate(): void {
    this.slots.extra = Math.min(new Set(this.#late.values()).size, this.#bound);
  }

  #setPaused(isPaused: boolean): undefined {
    if (isPaused === this.isPaused) return;
    this.isPaused = isPaused;
    if (isPaused) this.#warn("pauses", AT_LIMIT);
    this.#tell();
  }

  #warn(verb: string, reason: string): void {
    const { connection, spec } = this.worker;
    connection.logger.warn(`the worker ${verb}, ${CAUSE} name=${spec.name} hung=${this.count}: ${reason}`);
  }

  #attemptsWith(isWanted: (hung: Hung) => boolean): Set<Link> {
    const attempts = new Set<Link>();
    for (const hung of this.worker.abandonsHung ? this.#all.values() : []) {
      if (isWanted(hung) && (hung.link as Attempt).phase === "running") attempts.add(hung.link);
    }
    return attempts;
  }

  #add(key: Attempt | StepTry, hung: Hung): void {
    this.#all.set(key, hung);
    const name = describeHandler(handlerOf(hung.link, hung.step));
    this.worker.connection.logger.warn(`a handler is hung ${name}: it has ignored its timeout or cancel`);
    this.#tell();
  }

  #tell(): void {
    this.onChange(
      Array.from(this.#all.values(), ({ link: { assignment }, step, keepsSlot }) => ({
        task_id: assignment.task_id,
        attempt: assignment.attempt,
        step: step?.name.toWellFormed(),
        keeps_slot: keepsSlot,
      })),
      this.isPaused,
    );
  }
}
