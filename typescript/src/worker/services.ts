import type { Context } from "../authoring/context.js";
import type { TryWatch } from "../durable/links/link.js";
import type { Mode } from "../durable/machine/policy.js";
import type { Connection } from "../http/connection.js";
import type { Outbox, Report } from "../reports/outbox.js";
import type { Blockers } from "./blockers.js";
import type { FailureLog } from "./failure_log.js";
import type { Listed } from "./held_list.js";
import type { JournalCache } from "./journal_cache.js";
import type { TaskWaits } from "./task_waits.js";

/**
 * Wraps each attempt, for tracing or metrics, and returns what `next` returns. `next` also resolves when a workflow
 * suspends. The hook must make no journal calls. If it swallows an error, the task fails all the same.
 */
export type Around = (ctx: Context, next: () => Promise<unknown>) => Promise<unknown>;

/** What a worker does for all its attempts. */
export interface Services {
  readonly connection: Connection;
  readonly outbox: Outbox;
  readonly around: Around | undefined;
  readonly failures: FailureLog;
  readonly mode: Mode;
  readonly journalCache?: JournalCache;
  /** Whether entities may stay in memory between their messages. */
  readonly keepsEntities?: boolean;
  /** Whether the worker will soon have to drop some of them. */
  readonly isMemoryShort?: boolean;
  readonly canHoldEnd?: boolean;
  /** Makes sure that this held end is sent even if the event loop blocks. */
  watchHeldEnd?(end: Report): void;
  readonly blockers?: Blockers;
  readonly tries?: TryWatch;
  readonly waits?: TaskWaits;
  isDraining(): boolean;
  isFull(): boolean;
  /** Call right before a handler. False while the node or the session thread may have taken the attempt away. */
  claimStart(attempt: Listed): boolean;
}
