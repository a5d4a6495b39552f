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
/** How long a hung handler may stay in the worker's own process, where other tasks may wait for its lock or pool. */
const STAY_MS = 60_000;
const NAMED_MAX = 20;
const CAUSE = "because it cannot get rid of its hung handlers";

interface WorkerFacts {
  ownsProcess: boolean;
  drainTimeoutMs: number;
  spec: { name?: string };
  connection: { logger: Logger };
}

interface Hung {
  link: Link;
  step?: StepTry;
  /** Whether a drain leaves its attempt behind. */
  isGivenUp(): boolean;
  keepsSlot: boolean;
  since: number;
}

export class HungHandlers {
  /** Whether the worker takes no work, so that it can end once its running tasks have. */
  isPaused = false;
  readonly #all = new Map<Attempt | StepTry, Hung>();
  /** The tries that have timed out, but can still succeed. They do not count as hung yet. */
  readonly #late = new Map<Attempt | StepTry, Link>();
  /** The long attempts without a timeout that have been named, and whether they leave no slot free. */
  readonly #waiters = new WeakSet<Attempt>();
  #isFull = false;
  readonly #bound: number;

  constructor(
    private readonly slots: Slots,
    private readonly worker: WorkerFacts,
    /** Gets all hung handlers after each change of them, or of whether they keep the worker from taking tasks. */
    private readonly onChange: (hung: Api.HungHandler[], isBlocked: boolean) => void,
  ) {
    this.#bound = Math.max(slots.count, BOUND_MIN);
  }

  get count(): number {
    return this.#all.size;
  }

  /** How many held attempts a drain does not wait for. */
  get givenUp(): number {
    return this.#attemptsWith((one) => one.isGivenUp()).size;
  }

  /** How many of those keep their slots. */
  get givenUpWithSlots(): number {
    return this.#attemptsWith((one) => one.isGivenUp() && one.keepsSlot).size;
  }

  /** Whether the node still counts one of those as running, so that it would continue on another worker. */
  get hasOpenAttempts(): boolean {
    return this.#attemptsWith((one) => one.isGivenUp() && one.step !== undefined).size > 0;
  }

  addAttempt(attempt: Attempt): void {
    if (this.#all.has(attempt)) return;
    for (const [key, { link, keepsSlot }] of this.#all) if (link === attempt && keepsSlot) this.#all.delete(key);
    const keepsSlot = this.count >= this.#bound;
    if (!keepsSlot) this.slots.vacate(attempt);
    this.#add(attempt, { link: attempt, isGivenUp: () => true, keepsSlot });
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
    const isGivenUp = () => this.worker.ownsProcess && (isAwaited || step.holdsUpUndo);
    this.#add(step, { link, step, isGivenUp, keepsSlot: isAwaited });
  }

  /** Records the tries that a drain leaves behind as timed out. Uncounted, one could end every worker in turn. */
  async recordGivenUp(): Promise<void> {
    const answers = Array.from(this.#all.values(), ({ link, step, isGivenUp }) => {
      const record = isGivenUp() && step?.timeoutRecord();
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
   * Call regularly. Logs each long attempt without a timeout once the hung handlers should be gone. It may be waiting
   * for their lock or pool, but a healthy attempt looks the same, so it runs on.
   */
  nameWaiters(held: Iterable<Attempt>, now: number): void {
    const isDue = this.count >= this.#bound || this.#isOverstaying(now);
    const late = new Set(this.#late.values());
    const waiters = (isDue ? this.#othersOf(held) : []).filter(
      (one) => this.#isLong(one, now) && !Number.isFinite(one.timeLeftMs) && !late.has(one),
    );
    for (const one of waiters.filter((one) => !this.#waiters.has(one))) {
      this.#waiters.add(one);
      const hung = [...new Set(Array.from(this.#all.values(), ({ link }) => link.assignment.task_id))];
      this.worker.connection.logger.warn(
        `a task may be waiting for a hung handler ${describeHandler(handlerOf(one))} ` +
          `hung_tasks=${hung.slice(0, NAMED_MAX)}: it has no timeout, so the process cannot be replaced until it ` +
          "ends; give it a timeout, cancel it, or restart the worker",
      );
    }
    const wasFull = this.#isFull;
    this.#isFull = waiters.length > 0 && waiters.length + this.#keptSlots >= this.slots.count;
    if (this.#isFull !== wasFull) this.#tell();
  }

  /**
   * Logs and returns the reason if the worker must now drain and end. A drain cannot be undone, so beside other
   * attempts the worker only pauses. Beside one that has run for longer than the drain timeout, it works on, or one
   * long job would leave all slots idle.
   */
  checkBound(held: Iterable<Attempt>, now: number): HiveError | undefined {
    const reason = this.#reasonToGo(now);
    if (!reason) return this.#setPaused();
    const others = this.#othersOf(held);
    if (others.some((one) => this.#isLong(one, now))) return this.#setPaused();
    this.#setPaused(others.length > 0 ? reason : undefined);
    if (this.isPaused) return undefined;
    this.#warn("drains", reason);
    const nextStep = "restart the process, and pass ctx.abortSignal to the calls that its tasks await";
    return new HiveError("failed_precondition", `the worker has stopped, ${CAUSE}`, { nextStep });
  }

  #reasonToGo(now: number): string | undefined {
    if (this.#keptSlots >= this.slots.count) return "they keep all slots";
    if (this.count >= this.#bound) return "they have reached their limit";
    return this.worker.ownsProcess && this.#isOverstaying(now) ? "one has not ended in time" : undefined;
  }

  get #keptSlots(): number {
    return this.#attemptsWith((one) => one.keepsSlot).size;
  }

  #isOverstaying(now: number): boolean {
    const [oldest] = this.#all.values();
    return oldest !== undefined && now - oldest.since >= STAY_MS;
  }

  /** The running attempts that no hung handler holds up. */
  #othersOf(held: Iterable<Attempt>): Attempt[] {
    const heldUp = this.#attemptsWith((one) => one.keepsSlot || one.isGivenUp());
    return [...held].filter((one) => one.phase === "running" && !heldUp.has(one));
  }

  /** One that was asked to stop does not count, because it soon ends or is hung. */
  #isLong(attempt: Attempt, now: number): boolean {
    return !attempt.stopReason && now - attempt.beganAt > this.worker.drainTimeoutMs;
  }

  #countLate(): void {
    this.slots.extra = Math.min(new Set(this.#late.values()).size, this.#bound);
  }

  #setPaused(reason?: string): undefined {
    if (Boolean(reason) === this.isPaused) return;
    this.isPaused = Boolean(reason);
    if (reason) this.#warn("pauses", reason);
    this.#tell();
  }

  #warn(verb: string, reason: string): void {
    const { connection, spec } = this.worker;
    connection.logger.warn(`the worker ${verb}, ${CAUSE} name=${spec.name} hung=${this.count}: ${reason}`);
  }

  #attemptsWith(isWanted: (hung: Hung) => boolean): Set<Link> {
    const attempts = new Set<Link>();
    for (const hung of this.#all.values()) {
      if (isWanted(hung) && (hung.link as Attempt).phase === "running") attempts.add(hung.link);
    }
    return attempts;
  }

  #add(key: Attempt | StepTry, hung: Omit<Hung, "since">): void {
    this.#all.set(key, { ...hung, since: performance.now() });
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
      this.isPaused || this.#isFull,
    );
  }
}
