// All that the runtime knows of Node.js beyond its documented API. Each item has a test in
// tests/interpreter.test.ts or tests/unseen_work.test.ts.
//
// Node.js has no public way to ask for a timer's delay, or whether a timer, a zlib job or a crypto job is pending. Its
// `destroy` hook reports a cleared timer only in a later turn, and makes every `await` three to four times slower while
// another hook watches promises. So these functions read a few of the resources' fields.
import { AsyncResource } from "node:async_hooks";
import { types } from "node:util";

/** What an `init` hook gets. Each kind has only some of these fields. */
export interface Resource {
  hasRef?(): boolean;
  _destroyed?: boolean;
  _idleTimeout?: number;
  _repeat?: number | null;
  ondone?: unknown;
  run?(...args: unknown[]): unknown;
  buffer?: unknown;
}

/** The kinds of resource whose work is certain to end, by their type names. The first match counts. */
const KINDS = [
  ["timer", /^Timeout$/],
  ["immediate", /^Immediate$/],
  ["zlib", /^ZLIB$/],
  ["request", /^(FSREQ|FILEHANDLECLOSEREQ|GET(ADDR|NAME)INFO|QUERYWRAP|(TCP|PIPE)CONNECTWRAP|PROCESSWRAP)/],
  ["crypto", /(?<!HTTPCLIENT)REQUEST$/],
] as const;

export function kindOf(type: string): (typeof KINDS)[number][0] | undefined {
  return KINDS.find(([, pattern]) => pattern.test(type))?.[0];
}

/** Whether a timer has yet to fire. */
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

/** Reports each later `await` or `then` of a promise. The language makes both read its constructor. */
export function watchAwaits(promise: object, onAwait: () => void): void {
  const kind = promise.constructor;
  const get = () => {
    onAwait();
    return kind;
  };
  Reflect.defineProperty(promise, "constructor", { get, configurable: true });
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
    if (key.description === "context_frame") Reflect.set(resource, key, undefined);
  }
  return resource;
}
