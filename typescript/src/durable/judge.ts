// Decides what is a warning and what is a bug: changed code, outside work, and functions that have stalled.
import type { TaskRef } from "../base/target.js";
import { failureOf } from "../reports/failures.js";
import { ADVICE, type History } from "./history.js";
import type { Link } from "./link.js";
import type { Job } from "./outside.js";

const PATIENCE_MS = 10_000;
const STRICT_PATIENCE_MS = 60_000;
const UNCERTAIN_PATIENCE_MS = 5000;
const PAUSE_MS_MAX = 500; // a later timer of a plain task may be a deadline
const WARNINGS_MAX = 20; // of one attempt, because changed arguments can affect every call
const STEP_ADVICE = "move it into a step, or use ctx.sleep";

export class Judge {
  readonly isStrict: boolean;
  /** Whether the function may have been written for release 1.1.0. */
  readonly #isPlain: boolean;
  readonly #link: Link;
  readonly #onBug: (message: string) => void;
  readonly #patienceMs: number;
  #warnings = 0;
  #waitsSince: number | undefined;
  #hasLeftWork = false;
  #hasRunOut = false;
  #uncertainSince: number | undefined;
  #hasWarnedOfUncertain = false;
  #hasLeftUncertain = false;
  /** The timers that were pending when the divergence showed. */
  #suspects: Set<Job> | undefined;

  constructor(link: Link, onBug: (message: string) => void) {
    this.#link = link;
    this.#onBug = onBug;
    this.isStrict = link.task.config.onChange === "strict";
    this.#isPlain = !this.isStrict && link.task.config.onChange !== "fail" && !link.assignment.is_structured;
    this.#patienceMs = patienceOf(link.task);
  }

  /** A sign of changed code. `bugFrom` is the mildest `onChange` under which it is a bug. */
  mismatch(message: string, bugFrom: "fail" | "strict"): void {
    const { onChange } = this.#link.task.config;
    const advice = 'with onChange: "strict", the default of workflow(), the run would stop here';
    if (this.isStrict || onChange === bugFrom) this.#onBug(message);
    else if (this.#warnings++ < WARNINGS_MAX) this.#link.warn(`${message}; ${advice}`);
  }

  /** Call this for as long as new work waits because of unasked entries. */
  suspectDivergence(): void {
    this.#suspects ??= new Set(this.#timers());
  }

  /**
   * Whether a timer may have lost a race that it had won before. One that is set again and again has not. Nor has a
   * distant one beaten a signal, because the function is suspended before it fires.
   */
  #blamesTimer(history: History): boolean {
    const [suspects, pending] = [this.#suspects, this.#timers()];
    if (!suspects?.size || !pending.every((timer) => suspects.has(timer))) return false;
    return history.mayFollowRace(pending.length < suspects.size);
  }

  #timers(): Job[] {
    return this.#link.activity.outside.pending().filter((job) => Number.isFinite(job.dueAt?.()));
  }

  /** The function does something although it has not asked for all entries. */
  divergence(history: History, position: number, doing: string): void {
    const message = `the code has changed: it ${doing}, but has not asked for ${history.passedBy().join(", ")}`;
    const guard = history.skippedGuard(position);
    if (guard) this.mismatch(`${message}; ${skipped(guard)}`, "fail");
    else if (this.#blamesTimer(history)) {
      const blame = `${message}; a timer outside steps may have decided this; ${STEP_ADVICE}`;
      // A skipped reminder is harmless, and the journal cannot tell it from a skipped refund.
      if (this.#isPlain && !history.missesLastWait) this.mismatch(blame, "fail");
      else this.#onBug(blame);
    } else this.mismatch(this.isStrict ? `${message}; ${ADVICE}` : message, "fail");
  }

  lostGuard(guard: string): void {
    const message = `the code has changed: it starts new work, but has not asked for ${guard}`;
    this.mismatch(`${message}; ${skipped(guard)}`, "fail");
  }

  /** Call this while a journal call is under way. A replay gets results at once, so a timer would lose other races. */
  checkTimers(): void {
    if (!this.isStrict || !this.#link.activity.outside.pending().some((job) => job.dueAt)) return;
    this.#onBug(`a timer outside steps is pending during a journal call; ${STEP_ADVICE}`);
  }

  /**
   * Whether to put off a decision, because outside work may still lead to journal calls. With `delaysCalls`, the
   * function's calls cannot proceed meanwhile, so they would miss a deadline of its own.
   */
  waitsForOutsideWork(delaysCalls: boolean): boolean {
    const jobs = this.#link.activity.outside.pending();
    if (jobs.length > 0) {
      const now = performance.now();
      this.#waitsSince ??= now;
      const endsAt = this.#waitsSince + this.#patienceMs;
      this.#hasRunOut ||= now >= endsAt;
      const dueBy = delaysCalls && this.#isPlain ? this.#waitsSince + PAUSE_MS_MAX : endsAt;
      if (!this.#hasRunOut && jobs.some((job) => (job.dueAt?.() ?? 0) < dueBy)) return true;
      const message = `${jobs[0]?.what} outside steps is still pending, and the function goes on without it`;
      if (this.isStrict) this.#onBug(`${jobs[0]?.what} outside steps does not end in time; move it into a step`);
      else if (!this.#hasLeftWork) this.#link.warn(`${message}; ${STEP_ADVICE}`);
      this.#hasLeftWork = true;
    }
    this.#waitsSince = undefined;
    return this.#waitsForUncertainWork(delaysCalls);
  }

  /** The function may not be waiting for such work at all, so the wait is short, and its end is never a bug. */
  #waitsForUncertainWork(delaysCalls: boolean): boolean {
    const jobs = this.#link.activity.outside.uncertain();
    if (jobs.length === 0 || this.#hasLeftUncertain) return false;
    const now = performance.now();
    this.#uncertainSince ??= now;
    const endsAt = this.#uncertainSince + (delaysCalls && this.#isPlain ? PAUSE_MS_MAX : UNCERTAIN_PATIENCE_MS);
    const job = jobs.find((one) => (one.dueAt?.() ?? 0) < endsAt);
    if (!job) return false;
    if (now < endsAt) return true;
    this.#hasLeftUncertain = true;
    this.warnOfUncertainWork(`${job.what} outside steps is still open, and the function goes on without it`);
    return false;
  }

  /** This goes only to the log, because it must not fail a rehearsal. */
  warnOfUncertainWork(message: string): void {
    if (!this.#hasWarnedOfUncertain) this.#link.reporter.log(`hive: ${message}; ${STEP_ADVICE}`, "stderr");
    this.#hasWarnedOfUncertain = true;
  }

  /** The function has received a result, so a later wait for outside work begins anew. */
  noteProgress(): void {
    this.#waitsSince = this.#uncertainSince = this.#suspects = undefined;
  }
}

function skipped(guard: string): string {
  return `newer code has passed ctx.changed as true at ${guard}, so this run needs the code with that guard`;
}

function patienceOf({ config }: TaskRef): number {
  return config.onChange === "strict" ? STRICT_PATIENCE_MS : PATIENCE_MS;
}

function causeOfStall({ activity }: Link, isCanceled: boolean): string {
  const advice = "if the function awaits a promise that a branch resolves, race it with that branch's result";
  const errors = [...activity.unhandled.values()];
  if (errors.length > 0)
    return `a branch that nobody is awaiting has thrown ${failureOf(errors[0]).message}; ${advice}`;
  if (isCanceled) return `the task was canceled, but a cancel reaches only code that awaits a journal call; ${advice}`;
  return "if it waits for a shared lock or limiter, a function that was suspended may still hold that";
}

/** What to say of a function that has neither made nor awaited a journal call for so long, if that is too long. */
export function stallOf(link: Link, idleMs: number, isCanceled: boolean): string | undefined {
  const ms = patienceOf(link.task);
  if (idleMs < ms) return undefined;
  const cause = causeOfStall(link, isCanceled);
  return `the function has neither made nor awaited a journal call for ${ms / 1000} s; ${cause}`;
}
