// All that the runtime knows of Node.js beyond its documented API. Each item has a test in
// tests/interpreter.test.ts or tests/unseen_work.test.ts.
//
// Node.js has no public way to ask whether an async resource is still pending, and its `destroy` hook would slow down
// every promise. So these functions read a few of the resources' fields.
import { AsyncResource } from "node:async_hooks";
import { Socket } from "node:net";
import { types } from "node:util";

/** What an `init` hook gets, or a request of `fetch`. Each kind has only some of these fields. */
export interface Resource {
  hasRef?(): boolean;
  _destroyed?: boolean;
  _idleTimeout?: number;
  _repeat?: number | null;
  ondone?: unknown;
  run?(...args: unknown[]): unknown;
  buffer?: unknown;
  fd?: number;
  handle?: Resource;
  req?: { destroyed: boolean; res?: { complete: boolean } | null; socket?: { _handle?: { _parent?: object } } };
  completed?: boolean;
  aborted?: boolean;
}

/** Announces the requests of `fetch`, which create no resource on a pooled connection. */
export const FETCH_CHANNEL = "undici:request:create";

/** The kinds of resource by their type names. The first match counts. */
const KINDS = [
  ["timer", /^Timeout$/],
  ["immediate", /^Immediate$/],
  ["zlib", /^ZLIB$/],
  ["http", /^HTTPCLIENTREQUEST$/],
  ["request", /^(FSREQ|FILEHANDLECLOSEREQ|GET(ADDR|NAME)INFO|QUERYWRAP|(TCP|PIPE)CONNECTWRAP|PROCESSWRAP)/],
  ["crypto", /REQUEST$/],
  ["socket", /^(TCP|PIPE)WRAP$/],
  // These end before the function comes to rest, never call it, or do their work through other resources.
  ["passive", /^(TickObject|Microtask|(FILE|DIR)HANDLE|DNSCHANNEL|(TLS|TTY|SIGNAL)WRAP)$/],
  ["passive", /^(HTTPINCOMINGMESSAGE|ELDHISTOGRAM)$/],
] as const;

export function kindOf(type: string): (typeof KINDS)[number][0] | "unknown" {
  return KINDS.find(([, pattern]) => pattern.test(type))?.[0] ?? "unknown";
}

/** Whether a timer or an immediate has yet to fire. */
export function isScheduled(timer: Resource): boolean {
  return timer._destroyed === false;
}

/** Infinity for a timer that repeats. */
export function delayMsOf(timer: Resource): number {
  return timer._repeat ? Number.POSITIVE_INFINITY : (timer._idleTimeout ?? 0);
}

export function isCompressing(zlib: Resource): boolean {
  return Boolean(zlib.buffer);
}

/**
 * Returns whether a new crypto job turns out to be asynchronous. Such a job gets a callback, except that one of Web
 * Crypto only returns a promise when it starts.
 */
export function watchCryptoJob(job: Resource): () => boolean {
  const start = job.run;
  let started: unknown;
  const run = (...args: unknown[]) => {
    started = start?.apply(job, args);
    return started;
  };
  if (start) Reflect.defineProperty(job, "run", { value: run });
  return () => Boolean(job.ondone) || types.isPromise(started);
}

/** The pipe of stdout or stderr, which a function's `console.log` may open, or a write that waits for its reader. */
export function isStandardStream(resource: Resource): boolean {
  const { fd } = resource.handle ?? resource;
  return fd === 1 || fd === 2;
}

export function isUnreferenced(socket: Socket): boolean {
  const { _handle } = socket as { _handle?: Resource & { _parent?: Resource } };
  return (_handle?._parent ?? _handle)?.hasRef?.() === false;
}

export function awaitsResponse({ req }: Resource): boolean {
  return req?.destroyed === false && !req.res?.complete;
}

/** The socket resource that carries an HTTP request, also below TLS. */
export function socketOf({ req }: Resource): object | undefined {
  return req?.socket?._handle?._parent ?? req?.socket?._handle;
}

/** Reports all later writes to sockets. No hook or channel does, because most writes end at once. */
export function watchWrites(onWrite: (socket: Socket) => void): void {
  const { write } = Socket.prototype;
  Socket.prototype.write = function (this: Socket, ...args: unknown[]): boolean {
    onWrite(this);
    return Reflect.apply(write, this, args);
  };
}

export function isFetching(request: Resource): boolean {
  return request.completed === false && !request.aborted;
}

/** Reports each later `await` or `then` of a promise. The language makes both read its constructor. */
export function watchAwaits(promise: object, onAwait: () => void): void {
  const kind = promise.constructor;
  const get = () => {
    onAwait();
    return kind;
  };
  Reflect.defineProperty(promise, "constructor", { get, configurable: true });
}

/** The symbols under which a resource has its AsyncLocalStorage values, before Node.js 24 and since. */
const CONTEXT_SYMBOLS: readonly unknown[] = ["kResourceStore", "context_frame"];

/** Whether the storage keeps promise hooks on while it is enabled, as it does before Node.js 24. */
export function usesPromiseHooks(storage: object): boolean {
  return "kResourceStore" in storage;
}

/** A context without AsyncLocalStorage values, for which no runtime has a public API. Bun imports modules in one. */
export function emptyContext(): AsyncResource {
  const create = () => new AsyncResource("HIVE_SCOPE", { requireManualDestroy: true });
  const deno = Reflect.get(globalThis, "Deno");
  const resource = create().runInAsyncScope(() => {
    deno?.[deno.internal]?.core?.setAsyncContext?.(undefined);
    return create();
  });
  for (const key of Object.getOwnPropertySymbols(resource)) {
    if (CONTEXT_SYMBOLS.includes(key.description)) Reflect.set(resource, key, undefined);
  }
  return resource;
}
