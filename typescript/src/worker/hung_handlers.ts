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
/** After a longer block of the event loop, silence counts anew, because no task could give a sign of life. */
const STANDSTILL_MS = 5000;
const CAUSE = "because it cannot get rid of its hung handlers";

interface WorkerFacts {
  /** Without it, hung handlers are only named. */
  abandonsHung: boolean;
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
  /** The attempts that have long been silent beside a hung handler, and may be waiting for it. */
  #stalled = new Set<Attempt>();
  /** Since when the worker has had a hung handler, and a working event loop. */
  #since = 0;
  readonly #bound: number;

  constructor(
    private readonly slots: Slots,
    private readonly worker: WorkerFacts,
    /** Gets all hung handlers after each change of them, or of the pause. */
    private readonly onChange: (hung: Api.HungHandler[], isPaused: boolean) => void,
    /** When an attempt without a run timeout last gave a sign of life. */
    private readonly aliveAt: (attempt: Attempt, now: number) => number,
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

  /** `canFreeSlot`: the node can stop counting the attempt, or else it would send no task for that slot. */
  addAttempt(attempt: Attempt, canFreeSlot: boolean): void {
    if (this.#all.has(attempt)) return;
    for (const [key, { link, keepsSlot }] of this.#all) if (link === attempt && keepsSlot) this.#all.delete(key);
    const keepsSlot = !this.worker.abandonsHung || !canFreeSlot || this.count >= this.#bound;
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
    const answers = Array.from(this.worker.abandonsHung ? this.#all.values() : [], ({ link, step, isGivenUp }) => {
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

  /** Call regularly. A drain does not wait for a stalled attempt, unless the worker is embedded. */
  findStalled(held: Iterable<Attempt>, now: number, sinceLastCallMs: number): void {
    if (sinceLastCallMs > STANDSTILL_MS) this.#since = now;
    const { abandonsHung, drainTimeoutMs, connection } = this.worker;
    const silentSince = now - Math.max(STAY_MS, drainTimeoutMs);
    const earlier = this.#stalled;
    this.#stalled = new Set();
    if (!abandonsHung || this.count === 0 || this.#since > silentSince) return;
    const hung = new Set(Array.from(this.#all.values(), (one) => (one.keepsSlot || one.isGivenUp()) && one.link));
    for (const one of held) {
      if (one.phase !== "running" || hung.has(one) || this.#lastSign(one, now) > silentSince) continue;
      this.#stalled.add(one);
      const name = describeHandler(handlerOf(one));
      if (!earlier.has(one)) connection.logger.warn(`a task may be waiting for a hung handler ${name}`);
    }
  }

  /**
   * Logs and returns the reason if the worker must now drain and end. A drain cannot be undone, so beside other
   * attempts the worker only pauses, if the node allows that. Beside one that has been alive for longer than the drain
   * timeout, it works on, or one long job would leave all slots idle.
   */
  checkBound(held: Iterable<Attempt>, now: number, canPause: boolean): HiveError | undefined {
    const { abandonsHung, ownsProcess, drainTimeoutMs } = this.worker;
    if (!abandonsHung) return undefined;
    const reason = this.#reasonToGo(now);
    if (!reason) return this.#setPaused();
    const heldUp = this.#attemptsWith((one) => one.keepsSlot || one.isGivenUp());
    const others = [...held].filter((one) => one.phase === "running" && !heldUp.has(one));
    const isLong = (one: Attempt) => (ownsProcess ? this.#lastSign(one, now) : now) > one.beganAt + drainTimeoutMs;
    if (others.some(isLong)) return this.#setPaused();
    this.#setPaused(canPause && others.length > 0 ? reason : undefined);
    if (this.isPaused) return undefined;
    this.#warn("drains", reason);
    const nextStep = "restart the process, and pass ctx.abortSignal to the calls that its tasks await";
    return new HiveError("failed_precondition", `the worker has stopped, ${CAUSE}`, { nextStep });
  }

  #reasonToGo(now: number): string | undefined {
    if (this.#attemptsWith((one) => one.keepsSlot, []).size >= this.slots.count) return "they keep all slots";
    if (this.count >= this.#bound) return "they have reached their limit";
    const [oldest] = this.#all.values();
    return this.worker.ownsProcess && oldest && now - oldest.since >= STAY_MS ? "one has not ended in time" : undefined;
  }

  #lastSign(attempt: Attempt, now: number): number {
    return Number.isFinite(attempt.timeLeftMs) ? now : Math.max(attempt.beganAt, this.aliveAt(attempt, now));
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

  #attemptsWith(isWanted: (hung: Hung) => boolean, stalled: Iterable<Attempt> = this.#stalled): Set<Link> {
    const attempts = new Set<Link>();
    for (const one of this.worker.ownsProcess ? stalled : []) if (one.phase === "running") attempts.add(one);
    for (const hung of this.worker.abandonsHung ? this.#all.values() : []) {
      if (isWanted(hung) && (hung.link as Attempt).phase === "running") attempts.add(hung.link);
    }
    return attempts;
  }

  #add(key: Attempt | StepTry, hung: Omit<Hung, "since">): void {
    const since = performance.now();
    if (this.count === 0) this.#since = since;
    this.#all.set(key, { ...hung, since });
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
