// Outside work: the timers, thread jobs and I/O that function code starts outside steps. A function that awaits such
// work only seems to be at rest. An open connection or thread does not count, because nothing shows who waits for it.
import { createHook, executionAsyncId } from "node:async_hooks";
import * as internals from "../../base/interpreter.js";
import type { Resource } from "../../base/interpreter.js";

const PRUNE_SIZE_MIN = 256;

export interface OutsideJob {
  /** How messages name the work, such as "a timer". */
  readonly what: string;
  /** When a timer fires, by `performance.now()`, or Infinity if it repeats. Other work lacks this method. */
  dueAt?(): number;
}

interface Watched extends OutsideJob {
  readonly asyncId?: number;
  isPending(): boolean;
}

/**
 * The resources whose first callback has not ended yet, by id, each with what to do if that callback settles a promise.
 * The hook is enabled only while there are any.
 */
const uncalled = new Map<number, (() => void) | undefined>();
let callbacks: ReturnType<typeof createHook> | undefined;

function awaitCallback(asyncId: number, onSettle?: () => void): void {
  // Enable the hook in a microtask, because one that is enabled from inside another hook is not told of promises.
  if (uncalled.set(asyncId, onSettle).size === 1) queueMicrotask(watchCallbacks);
}

function watchCallbacks(): void {
  callbacks ??= createHook({ after: forget, promiseResolve: () => uncalled.get(executionAsyncId())?.() });
  if (uncalled.size > 0) callbacks.enable();
}

function forget(asyncId: number): void {
  if (uncalled.delete(asyncId) && uncalled.size === 0) callbacks?.disable();
}

/** The outside work of one attempt. */
export class OutsideWaits {
  readonly #onHiddenTimer: () => void;
  #jobs: Watched[] = [];
  #prunesAt = PRUNE_SIZE_MIN;
  /** The unreferenced timers, by id. Nothing waits for them, but they are watched until they fire. */
  readonly #hiddenTimers = new Set<number>();

  /** `onHiddenTimer` is called when an unreferenced timer, as in `AbortSignal.timeout`, settles a promise. */
  constructor(onHiddenTimer: () => void) {
    this.#onHiddenTimer = onHiddenTimer;
  }

  /** Takes in a resource that function code has created. It is not fully constructed yet. */
  addResource(asyncId: number, type: string, resource: Resource): void {
    const isUncalled = () => uncalled.has(asyncId);
    const isReferenced = () => !resource.hasRef || resource.hasRef() === true;
    switch (internals.kindOf(type)) {
      case "timer":
        this.#addTimer(asyncId, resource);
        break;
      case "immediate":
        this.#add({ what: "a setImmediate callback", isPending: isReferenced });
        break;
      case "zlib":
        this.#add({ what: "a zlib job", isPending: () => internals.isCompressing(resource) });
        break;
      case "request": {
        const isPending = () => isUncalled() && isReferenced();
        this.#add({ what: "an I/O request or child process", asyncId, isPending });
        break;
      }
      case "crypto": {
        const isAsynchronous = internals.watchCryptoJob(resource);
        this.#add({ what: "a crypto job", asyncId, isPending: () => isUncalled() && isAsynchronous() });
        break;
      }
    }
  }

  addRequest(isPending: () => boolean): void {
    this.#add({ what: "an HTTP request", isPending });
  }

  /** The work that is under way. */
  pending(): readonly OutsideJob[] {
    if (this.#jobs.length === 0) return [];
    this.#prune();
    return [...this.#jobs];
  }

  /** Whether no work is under way, and no unreferenced timer has yet to fire. */
  get isEmpty(): boolean {
    this.#prune();
    return this.#jobs.length === 0 && ![...this.#hiddenTimers].some((asyncId) => uncalled.has(asyncId));
  }

  clear(): void {
    this.#keep(() => false);
    for (const asyncId of this.#hiddenTimers) forget(asyncId);
    this.#hiddenTimers.clear();
  }

  #addTimer(asyncId: number, timer: Resource): void {
    const began = performance.now();
    const dueAt = () => began + internals.delayMsOf(timer);
    const isHidden = () => !timer.hasRef?.() && Number.isFinite(dueAt());
    const isPending = () => {
      if (!internals.isScheduled(timer)) return false;
      if (isHidden()) this.#hiddenTimers.add(asyncId);
      return timer.hasRef?.() === true;
    };
    const onSettle = () => {
      if (isHidden()) this.#onHiddenTimer();
    };
    this.#add({ what: "a timer", asyncId, dueAt, isPending }, onSettle);
  }

  #add(job: Watched, onSettle?: () => void): void {
    if (this.#jobs.length >= this.#prunesAt) this.#prune();
    this.#jobs.push(job);
    if (job.asyncId) awaitCallback(job.asyncId, onSettle);
  }

  #prune(): void {
    this.#keep((job) => job.isPending());
    this.#prunesAt = Math.max(2 * this.#jobs.length, PRUNE_SIZE_MIN);
  }

  #keep(isKept: (job: Watched) => boolean): void {
    this.#jobs = this.#jobs.filter((job) => {
      if (isKept(job)) return true;
      if (job.asyncId && !this.#hiddenTimers.has(job.asyncId)) forget(job.asyncId);
      return false;
    });
  }
}
