// Where requests and reads go: to one task, or to the tasks that hold a unique key.
import type { HiveError } from "../base/errors.js";
import type { AppRules } from "../base/target.js";
import type { Schema } from "../base/values.js";
import type * as Api from "../generated/api.js";
import { type Connection, inPath, type Query, type Request } from "../http/connection.js";

/** How long one HTTP request waits for news. Proxies end longer ones, and a node that hangs would be noticed later. */
export const LONG_POLL_MS = 10_000;
const WARN_AFTER_MS = 3000;

export interface Address {
  readonly connection: Connection;
  /** Set if an app's function has made the handle. */
  readonly app?: AppRules;
  /** One of these two is set. */
  readonly taskId?: string;
  readonly uniqueKey?: string;
  /** With a key: the task that a message would start. */
  readonly spec?: Api.TaskSpec;
}

/** Signals to an address with a unique key carry the task to start. */
export interface KeyedAddress extends Address {
  /** Call it once for each message, because it runs the submit hooks. */
  readonly start?: () => Api.TaskSpec;
  /** That task's input, if it has a schema to be checked against. */
  readonly input?: { schema: Schema; value: unknown };
}

/** For messages. */
export function nameOf({ taskId, uniqueKey }: Address): string {
  return taskId ?? `the key ${uniqueKey}`;
}

/** A read of an address that waits up to `waitMs` for news. */
export function readOf({ taskId, uniqueKey }: Address, what: string, query: Query, waitMs: number): Request {
  const path = uniqueKey === undefined ? `/tasks/${inPath(taskId as string, "taskId")}/${what}` : `/${what}`;
  const wait = waitText(waitMs);
  return { method: "GET", path, query: { ...query, unique_key: uniqueKey, wait }, waitMs, isPoll: true };
}

export function waitText(waitMs: number): string | undefined {
  return waitMs > 0 ? `${waitMs}ms` : undefined;
}

/** The wait of the next poll before a deadline, by `performance.now()`. */
export function pollMs(endsAt: number): number {
  return Math.ceil(Math.min(Math.max(endsAt - performance.now(), 0), LONG_POLL_MS));
}

/** Makes a read repeat itself for as long as the cluster is unavailable. It warns once. */
export function untilRead(address: Address, request: Request, signal: AbortSignal | undefined): Request {
  let warnsAt: number | undefined;
  const onWait = (error: HiveError) => {
    warnsAt ??= performance.now() + WARN_AFTER_MS;
    if (performance.now() < warnsAt) return;
    warnsAt = Number.POSITIVE_INFINITY;
    address.connection.logger.warn(`${error.message}; the reader of ${nameOf(address)} keeps retrying`);
  };
  return { ...request, signal, onWait };
}
