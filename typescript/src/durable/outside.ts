// Outside work: the timers, thread jobs and I/O requests that function code starts outside steps. A function that
// awaits such work only seems to be at rest.
//
// Node.js has no public way to ask whether a resource is still pending, and its `destroy` hook would slow down every
// promise. So this reads a few of the resources' fields. If one is missing, the work counts as finished.
import { createHook } from "node:async_hooks";

/** The fields that are read, of all kinds of resource. */
interface Resource {
  hasRef?(): boolean;
  _destroyed?: boolean;
  _idleTimeout?: number;
  _repeat?: number | null;
  ondone?: unknown;
  buffer?: unknown;
  req?: { destroyed: boolean; res?: { complete: boolean } | null };
  completed?: boolean;
  aborted?: boolean;
}

export interface Job {
  /** For messages. */
  readonly what: string;
  isPending(): boolean;
  /** Only a timer has this. It gives the time by `performance.now()`, or Infinity if the timer repeats. */
  dueAt?(): number;
}

const REQUESTS = /^(FSREQ|FILEHANDLECLOSEREQ|GET(ADDR|NAME)INFO|QUERYWRAP|(TCP|PIPE)CONNECTWRAP|PROCESSWRAP)/;
const PRUNE_SIZE_MIN = 256;

/** The ids of the requests that end with a single callback, until that has run. */
const uncalled = new Set<number>();
const callbacks = createHook({ after: forget });

function forget(asyncId: number): void {
  if (uncalled.delete(asyncId) && uncalled.size === 0) callbacks.disable();
}

function isLive(timer: Resource): boolean {
  return timer._destroyed === false && timer.hasRef?.() === true;
}

/** The outside work of one attempt. */
export class OutsideWork {
  #jobs: (Job & { asyncId?: number })[] = [];
  #prunesAt = PRUNE_SIZE_MIN;

  /** Takes in a resource that function code has created. It is not fully constructed yet. */
  addResource(asyncId: number, type: string, resource: Resource): void {
    if (type === "Timeout") {
      const began = performance.now();
      const dueAt = () => (resource._repeat ? Number.POSITIVE_INFINITY : began + (resource._idleTimeout ?? 0));
      this.#add({ what: "a timer", isPending: () => isLive(resource), dueAt });
    } else if (type === "Immediate") {
      this.#add({ what: "a setImmediate callback", isPending: () => isLive(resource) });
    } else if (type === "ZLIB") {
      this.#add({ what: "a zlib job", isPending: () => Boolean(resource.buffer) });
    } else if (type === "HTTPCLIENTREQUEST") {
      const { req } = resource;
      this.#add({ what: "an HTTP request", isPending: () => req?.destroyed === false && !req.res?.complete });
    } else if (REQUESTS.test(type)) {
      this.#addRequest(asyncId, "an I/O request or child process", () => resource.hasRef?.() ?? true);
    } else if (type.endsWith("REQUEST")) {
      this.#addRequest(asyncId, "a crypto job", () => Boolean(resource.ondone)); // a synchronous one has no callback
    }
  }

  /** Takes in a request of `fetch`, which creates no resource on a pooled connection. */
  addFetch(request: Resource): void {
    this.#add({ what: "an HTTP request", isPending: () => request.completed === false && !request.aborted });
  }

  pending(): readonly Job[] {
    if (this.#jobs.length > 0) this.#keep((job) => job.isPending());
    return this.#jobs;
  }

  clear(): void {
    this.#keep(() => false);
  }

  #addRequest(asyncId: number, what: string, isAwaited: () => boolean): void {
    this.#add({ what, asyncId, isPending: () => uncalled.has(asyncId) && isAwaited() });
    if (uncalled.add(asyncId).size === 1) callbacks.enable();
  }

  #add(job: Job & { asyncId?: number }): void {
    if (this.#jobs.length >= this.#prunesAt) this.#prunesAt = Math.max(2 * this.pending().length, PRUNE_SIZE_MIN);
    this.#jobs.push(job);
  }

  #keep(isKept: (job: Job) => boolean): void {
    this.#jobs = this.#jobs.filter((job) => {
      if (isKept(job)) return true;
      if (job.asyncId) forget(job.asyncId);
      return false;
    });
  }
}
