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
  readonly #all = new Map<Attempt | StepTry, Hung>();
  readonly #bound: number;

  constructor(
    private readonly slots: Slots,
    private readonly worker: WorkerFacts,
    /** Gets all hung handlers after each change. */
    private readonly onChange: (hung: Api.HungHandler[]) => void,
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

  addTry(link: Link, step: StepTry, isAwaited: boolean): void {
    if (isAwaited && this.#all.has(link as Attempt)) return;
    // Unless the try ends with the process, its undo could overtake it on another worker.
    this.#add(step, { link, step, isGivenUp: isAwaited && this.worker.ownsProcess, keepsSlot: isAwaited });
  }

  /** Call when a handler or a try has ended. */
  delete(handler: Attempt | StepTry): void {
    if (this.count > 0 && this.#all.delete(handler)) this.#tell();
  }

  /**
   * Logs and returns the reason if the worker must now drain and end. While it has usable slots, that waits for the
   * other attempts that began before `longSince`, or one long job would leave all slots idle.
   */
  checkBound(held: Iterable<Attempt>, longSince: number): HiveError | undefined {
    if (!this.worker.abandonsHung || this.count === 0) return undefined;
    const hasUsableSlots = this.#attemptsWith((one) => one.keepsSlot).size < this.slots.count;
    if (hasUsableSlots) {
      if (this.count < this.#bound) return undefined;
      const heldUp = this.#attemptsWith((one) => one.keepsSlot || one.isGivenUp);
      for (const one of held)
        if (one.phase === "running" && one.beganAt < longSince && !heldUp.has(one)) return undefined;
    }
    const cause = "because it cannot get rid of its hung handlers";
    const reason = hasUsableSlots ? "they have reached their limit" : "they keep all slots";
    const { connection, spec } = this.worker;
    connection.logger.warn(`the worker drains, ${cause} name=${spec.name} hung=${this.count}: ${reason}`);
    const nextStep = "restart the process, and pass ctx.abortSignal to the calls that its tasks await";
    return new HiveError("failed_precondition", `the worker has stopped, ${cause}`, { nextStep });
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
    );
  }
}
