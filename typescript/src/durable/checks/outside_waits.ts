// Outside work: the timers, thread jobs and I/O that function code starts outside steps. A function that awaits such
// work only seems to be at rest.
import { AsyncResource, createHook, executionAsyncId } from "node:async_hooks";
import type { Socket } from "node:net";
import * as internals from "../../base/interpreter.js";
import type { Resource } from "../../base/interpreter.js";

const PRUNE_SIZE_MIN = 256;

export interface OutsideJob {
  /** How messages name the work, such as "a timer". */
  readonly what: string;
  /** When a timer fires, by `performance.now()`, or Infinity if it repeats. Other work lacks this method. */
  dueAt?(): number;
}

/**
 * - `pending`: the work is under way, and will end.
 * - `unknown`: the resource is open, but nothing shows whether the function is waiting for it.
 */
type State = "pending" | "unknown" | "ended";

interface Watched extends OutsideJob {
  readonly asyncId?: number;
  state(): State;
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
  /** The sockets of HTTP requests. A client keeps them open for its next request, so only the requests count. */
  readonly #httpSockets = new WeakSet<object>();
  #fetches: Resource[] = [];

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
        this.#addKnown("a setImmediate callback", () => internals.isScheduled(resource) && isReferenced());
        break;
      case "zlib":
        this.#addKnown("a zlib job", () => internals.isCompressing(resource));
        break;
      case "http":
        this.#httpSockets.add(internals.socketOf(resource) ?? resource);
        this.#addKnown("an HTTP request", () => internals.awaitsResponse(resource));
        break;
      case "request":
        this.#addKnown("an I/O request or child process", () => isUncalled() && isReferenced(), asyncId);
        break;
      case "crypto": {
        const isAsynchronous = internals.watchCryptoJob(resource);
        this.#addKnown("a crypto job", () => isUncalled() && isAsynchronous(), asyncId);
        break;
      }
      case "socket":
        this.#addSocket(resource);
        break;
      case "unknown":
        this.#addOther(asyncId, type, resource);
        break;
      case "passive":
        break;
    }
  }

  addFetch(request: Resource): void {
    this.#fetches.push(request);
    this.#addKnown("an HTTP request", () => internals.isFetching(request));
  }

  /** Notes a write to a connection, which may be a pool's. If that has a reader, an answer may be on its way. */
  addWrite(socket: Socket): void {
    if (!socket.readable) return;
    const { bytesRead } = socket;
    const hasReader = () => socket.listenerCount("data") + socket.listenerCount("readable") > 0;
    const isOpen = () => socket.readable && socket.bytesRead === bytesRead && hasReader();
    const state = () => (isOpen() && !internals.isUnreferenced(socket) ? "unknown" : "ended");
    this.#add({ what: "a request on a connection", state });
  }

  /** The work that is known to be under way. */
  pending(): readonly OutsideJob[] {
    return this.#select("pending");
  }

  /** The open resources that the function may be waiting for. */
  unknown(): readonly OutsideJob[] {
    return this.#select("unknown");
  }

  /** Whether no work is under way, no resource is open, and no unreferenced timer has yet to fire. */
  get isEmpty(): boolean {
    this.#prune();
    return this.#jobs.length === 0 && ![...this.#hiddenTimers].some((asyncId) => uncalled.has(asyncId));
  }

  clear(): void {
    this.#keep(() => false);
    for (const asyncId of this.#hiddenTimers) forget(asyncId);
    this.#hiddenTimers.clear();
  }

  #addKnown(what: string, isPending: () => boolean, asyncId?: number): void {
    this.#add({ what, asyncId, state: () => (isPending() ? "pending" : "ended") });
  }

  #addUnknown(what: string, isOpen: () => boolean | undefined, asyncId?: number): void {
    this.#add({ what, asyncId, state: () => (isOpen() ? "unknown" : "ended") });
  }

  #addTimer(asyncId: number, timer: Resource): void {
    const began = performance.now();
    const dueAt = () => began + internals.delayMsOf(timer);
    const isHidden = () => !timer.hasRef?.() && Number.isFinite(dueAt());
    const state = (): State => {
      if (!internals.isScheduled(timer)) return "ended";
      if (timer.hasRef?.()) return "pending";
      if (isHidden()) this.#hiddenTimers.add(asyncId);
      return "ended";
    };
    const onSettle = () => {
      if (isHidden()) this.#onHiddenTimer();
    };
    this.#add({ what: "a timer", asyncId, dueAt, state }, onSettle);
  }

  #addSocket(socket: Resource): void {
    if (this.#fetches.some(internals.isFetching)) return; // fetch does not tell which connection is its own
    const isOpen = () => socket.hasRef?.() && !internals.isStandardStream(socket) && !this.#httpSockets.has(socket);
    this.#addUnknown("a connection", isOpen);
  }

  /** Watches a resource of an unknown type: a handle while it keeps the process alive, any other until its callback. */
  #addOther(asyncId: number, type: string, resource: Resource): void {
    if (resource instanceof AsyncResource) return; // it only carries a context, as for the callback of a queue or lock
    const isActive = () => (resource.hasRef ? resource.hasRef() : uncalled.has(asyncId));
    const isOpen = () => isActive() && !internals.isStandardStream(resource);
    this.#addUnknown(`a resource of the type ${type}`, isOpen, asyncId);
  }

  #add(job: Watched, onSettle?: () => void): void {
    if (this.#jobs.length >= this.#prunesAt) this.#prune();
    this.#jobs.push(job);
    if (job.asyncId) awaitCallback(job.asyncId, onSettle);
  }

  #select(state: State): readonly OutsideJob[] {
    if (this.#jobs.length === 0) return [];
    this.#prune();
    return this.#jobs.filter((job) => job.state() === state);
  }

  #prune(): void {
    this.#keep((job) => job.state() !== "ended");
    this.#fetches = this.#fetches.filter(internals.isFetching);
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
