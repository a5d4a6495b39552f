// Tells the machine when to put off a decision because of outside work, and explains why a function has stalled.
import { failureOf } from "../../reports/failures.js";
import type { Link } from "../links/link.js";
import type { Call } from "../machine/calls.js";
import { STEP_ADVICE } from "../machine/changes.js";
import type { Finding, FindingKind } from "../machine/findings.js";
import type { Decision, Objection, RivalTimers } from "../machine/protocol.js";
import type { OutsideJob } from "./outside_waits.js";

const LOOK_MS = 5;
/** How long outside work may take. */
const OUTSIDE_MS = 60_000;
/** How long a replayed result waits for outside work that may lead to an earlier call. */
const ORDER_MS = 5000;

/** The topics of warnings about outside work. An attempt gets one warning about each. */
type Subject = "pending" | "late";

function endsBefore(job: OutsideJob, time: number): boolean {
  return (job.dueAt?.() ?? 0) < time;
}

/** The time limit for one kind of outside work. Once a wait has used it up, that kind is no longer waited for. */
class Patience {
  #beganAt: number | undefined;
  #hasGivenUp = false;

  /** Begins or continues a wait. Returns when it began, or undefined if the time is used up. */
  wait(limitMs: number): number | undefined {
    const now = performance.now();
    this.#beganAt ??= now;
    this.#hasGivenUp ||= now >= this.#beganAt + limitMs;
    return this.#hasGivenUp ? undefined : this.#beganAt;
  }

  reset(): void {
    this.#beganAt = undefined;
  }
}

export class OutsideWork {
  readonly #end = new Patience();
  readonly #order = new Patience();
  readonly #warnedOf = new Set<Subject>();
  /** For each set of equal calls, whether one of them has followed outside work. */
  readonly #equals = new Map<string, boolean>();
  /** The timers that were pending when the divergence showed. */
  #rivals: Set<OutsideJob> | undefined;
  /** The decisions that were put off when they were last asked for. */
  readonly #putOff = new Set<Decision>();

  constructor(
    private readonly link: Link,
    private readonly findOnce: (kind: FindingKind, message: string) => void,
  ) {}

  get #isBug(): boolean {
    return !this.link.policy.acceptsChangedArguments;
  }

  objection(decision: Decision): Objection | undefined {
    if (decision === "proceed") return this.#checkTimers();
    const objection = this.#objectionOfWork(decision);
    // Node.js emits `close` only after the turn in which a handle has ended, so ended work gets one more look.
    const hasJustEnded = !objection?.ms && this.#putOff.delete(decision);
    if (objection?.ms) this.#putOff.add(decision);
    return hasJustEnded ? { ...objection, ms: LOOK_MS } : objection;
  }

  #objectionOfWork(decision: Decision): Objection | undefined {
    if (decision === "deliver") return this.#waitsForOrder() ? { ms: LOOK_MS } : undefined;
    if (decision === "judge") this.#rivals ??= new Set(this.#timers());
    const jobs = this.link.activity.outsideWaits.pending();
    if (jobs.length > 0 && this.#waitsForEnd(jobs)) return { ms: LOOK_MS };
    this.#end.reset();
    return jobs[0] && { finding: this.#leave(jobs[0]) };
  }

  /**
   * Whether the timers that were pending at the divergence have fired. The answer is `none` if there are newer ones,
   * because a timer that is set again and again has not decided a race.
   */
  rivalTimers(): RivalTimers {
    const [rivals, pending] = [this.#rivals, this.#timers()];
    if (!rivals?.size || !pending.every((timer) => rivals.has(timer))) return "none";
    return pending.length < rivals.size ? "fired" : "pending";
  }

  /** Resets the waits for outside work, because the function has received a result. */
  noteProgress(): void {
    this.#end.reset();
    this.#order.reset();
    this.#rivals = undefined;
  }

  /** Reports that an unreferenced timer has settled a promise during a journal call. */
  noteHiddenTimer(): void {
    const problem = "a timer outside steps has fired during a journal call, and may not in a replay";
    this.findOnce("hidden_timer", `${problem}; ${STEP_ADVICE}`);
  }

  /**
   * Reports equal calls whose order outside work has decided. They are known only by their count, so a replay may give
   * their results to other branches.
   */
  noteCall({ spec, isMarker }: Call, { followsOutsideWork }: { followsOutsideWork: boolean }): void {
    const { kind, name, fingerprint, child } = spec;
    if (!fingerprint || isMarker || child) return;
    const id = `${kind} ${name} ${fingerprint}`;
    const before = this.#equals.get(id);
    const isUnordered = before || followsOutsideWork;
    this.#equals.set(id, isUnordered);
    if (before === undefined || !isUnordered) return;
    const problem = `work outside steps has decided the order of the ${kind}s ${name}`;
    const advice = "give each its own name, or move that work into a step";
    this.findOnce("order", `${problem}, so a replay may swap their results; ${advice}`);
  }

  /** Warns of a call that comes after the suspension. The function was waiting for outside work that went unseen. */
  noteLateCall(title: string): void {
    const problem = `${title} is put off until the run wakes, because a wait outside steps has outlasted the attempt`;
    if (this.#isFirst("late")) this.link.warnLate(`${problem}; move that wait into a step`);
  }

  /**
   * Reports a timer that is pending during a journal call, if the policy makes that a bug. A replay gets results at
   * once, so the timer's races would end differently.
   */
  #checkTimers(): Objection | undefined {
    if (!this.#isBug || !this.link.activity.outsideWaits.pending().some((job) => job.dueAt)) return undefined;
    return { finding: this.#finding(`a timer outside steps is pending during a journal call; ${STEP_ADVICE}`) };
  }

  #timers(): OutsideJob[] {
    return this.link.activity.outsideWaits.pending().filter((job) => Number.isFinite(job.dueAt?.()));
  }

  #waitsForEnd(jobs: readonly OutsideJob[]): boolean {
    const beganAt = this.#end.wait(OUTSIDE_MS);
    if (beganAt === undefined) return false;
    return jobs.some((job) => endsBefore(job, beganAt + OUTSIDE_MS));
  }

  /**
   * Whether to hold a result back, because outside work may lead to an unasked call. It may not, so the wait is short.
   * Timers are left to the check for lost races.
   */
  #waitsForOrder(): boolean {
    if (this.link.activity.outsideWaits.pending().every((job) => job.dueAt)) return false;
    return this.#order.wait(ORDER_MS) !== undefined;
  }

  #leave({ what }: OutsideJob): Finding | undefined {
    if (this.#isBug) return this.#finding(`${what} outside steps does not end in time; move it into a step`);
    if (!this.#isFirst("pending")) return undefined;
    return this.#finding(`${what} outside steps is still pending, and the function goes on without it; ${STEP_ADVICE}`);
  }

  #isFirst(subject: Subject): boolean {
    const isFirst = !this.#warnedOf.has(subject);
    this.#warnedOf.add(subject);
    return isFirst;
  }

  #finding(message: string): Finding {
    return { kind: "outside", message, isBug: this.#isBug };
  }
}

function causeOfStall({ activity }: Link, isCanceled: boolean): string {
  const advice = "if the function awaits a promise that a branch resolves, race it with that branch's result";
  const errors = [...activity.unhandled.values()];
  if (errors.length > 0)
    return `a branch that nobody is awaiting has thrown ${failureOf(errors[0]).message}; ${advice}`;
  if (isCanceled) return `the task was canceled, but a cancel reaches only code that awaits a journal call; ${advice}`;
  const cause = "if it waits for a shared lock, limiter or pool, a function that was suspended may still hold that";
  return `${cause}; a suspension runs no finally block, so take and release it inside a step`;
}

/** What to say of a function that has neither made nor awaited a journal call for so long, if that is too long. */
export function stallOf(link: Link, idleMs: number, isCanceled: boolean): string | undefined {
  if (idleMs < OUTSIDE_MS) return undefined;
  const cause = causeOfStall(link, isCanceled);
  return `the function has neither made nor awaited a journal call for ${OUTSIDE_MS / 1000} s; ${cause}`;
}
