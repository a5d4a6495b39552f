// The messages between a worker and its session thread.
import type { Refusal } from "../base/errors.js";
import type * as Api from "../generated/api.js";
import type { Settings } from "../http/settings.js";
import type { Memory } from "./shared_memory.js";

/** The status of a process that has ended to get rid of hung handlers. It is EX_TEMPFAIL of sysexits.h. */
export const HUNG_EXIT_STATUS = 75;

export const UPGRADE_WARNING = "the worker takes no tasks until all nodes run release 1.4.0 or later";

/** Nanoseconds of this thread's monotonic clock. Shared times are those of the worker's thread. */
export const clockNs = (): bigint => process.hrtime.bigint();

/** One moment, by {@link clockNs} and by `Date.now()`. */
interface Moment {
  ns: bigint;
  wallMs: number;
}

/** The clock of the thread that has started this one. In Bun and Deno, each thread's own clock begins at 0. */
export function clockOfParent(started: Moment): () => bigint {
  if (clockNs() >= started.ns) return clockNs;
  const offsetNs = started.ns + BigInt(Date.now() - started.wallMs) * 1_000_000n - clockNs();
  return () => clockNs() + offsetNs;
}

/** An attempt's handler, or a try of one of its steps. */
export interface HandlerName {
  task_id: string;
  attempt: number;
  type?: string;
  step?: string;
}

/** A handler, as log lines name it. */
export function describeHandler({ task_id, type, attempt, step }: HandlerName): string {
  return `task=${task_id} type=${type} attempt=${attempt}${step ? ` step=${step}` : ""}`;
}

/** The handler whose code is running on the worker's thread. */
export interface Blocker extends HandlerName {
  /** For a step with a timeout: the time until the end of its grace period. */
  graceLeftMs?: number;
  /** The record that fails that step's try. */
  record?: Api.JournalRecord;
  /** The code only has this handler's async context, and may be doing the work of another task. */
  isPresumed?: boolean;
}

/** What the session thread finds when it interrupts the worker's thread. */
export interface Sighting {
  blocker?: Blocker;
  stack: string;
}

export interface ThreadData {
  settings: Settings;
  spec: Api.OpenSessionRequest;
  /** The end of the worker's lifetime, by `Date.now()`. */
  retiresAt: number | undefined;
  /** Whether a hung handler that blocks the event loop ends the process. */
  endsProcess: boolean;
  /** The key of the global symbol whose function returns a {@link Sighting}. Undefined outside the main thread. */
  probeKey: string | undefined;
  memory: Memory;
  started: Moment;
}

export type ThreadMessage =
  | { kind: "opened"; number: number; url: string; path: string; graceMs: number; kept: Api.TaskAttempt[] }
  | { kind: "left" }
  | { kind: "cancel"; attempts: Api.TaskAttempt[] }
  /** Attempts that have become hung. */
  | { kind: "hung"; names: string[] }
  /** Attempts that the thread returns to the node, and that must never start. The worker then ends the seizure. */
  | { kind: "taken"; names: string[] }
  | { kind: "exit" }
  | { kind: "warning"; text: string }
  | { kind: "refused"; refusal: Refusal };

/** Each of these also makes the thread send a heartbeat now. */
export interface WorkerMessage {
  /** The worker has ended, but keeps its session until it sends `leaves`, at the end of the process. */
  hasEnded?: boolean;
  leaves?: boolean;
  /** The worker has begun to hold the ends of steps. */
  watchesHeldEnds?: boolean;
  /** The number of a session that a node did not have when the worker asked. */
  unknownSession?: number;
  /** The number of a drained session whose cluster is too old. The thread ends it, and opens another after a pause. */
  outdatedSession?: number;
  /** All hung handlers, and whether the worker takes no tasks because of them. */
  health?: { hung: Api.HungHandler[]; isBlocked: boolean };
}
