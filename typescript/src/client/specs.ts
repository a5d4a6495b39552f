// The options of schedules, limits and queues, and their form in the API.
import { optionsOf } from "../base/arguments.js";
import { type Duration, milliseconds } from "../base/duration.js";
import type * as Api from "../generated/api.js";
import {
  RETRY_OPTIONS,
  type RetryOptions,
  splitRetry,
  type TimeoutOptions,
  timeoutsOf,
  timeText,
} from "../base/options.js";
import { isByOutcome, type Retention, retentionSpec } from "../base/retention.js";

/** When a schedule fires. Give `cron` or `every`. */
export interface ScheduleOptions {
  /** Up to 16 cron expressions, such as `"30 2 * * MON-FRI"`. The schedule fires when any of them matches. */
  cron?: string | readonly string[];
  /** The time zone in which `cron` is read, such as `"Europe/Berlin"`. Default: UTC. */
  timeZone?: string;
  /** A fixed interval of at least 1 s, counted from 1970 in UTC. */
  every?: Duration;
  /** Shifts the times of `every`, and must be shorter than it. */
  offset?: Duration;
  /**
   * Spreads out schedules that have the same times. Every run is delayed by the same time, at most this long, which a
   * hash of the schedule's name picks. Default: no delay.
   */
  jitter?: Duration;
  /** What to do while an earlier run is unfinished. Default: `"skip"`. */
  overlap?: Api.ScheduleSpec["overlap"];
  /** Which missed runs to make up for. Default: `"last"`. */
  catchUp?: Api.ScheduleSpec["catch_up"];
  /** Missed runs that are older than this are never made up. Default: 1 hour. */
  catchUpWindow?: Duration;
  /** How many runs may be made up, or wait behind an unfinished one, up to 1,000. Default: 100. */
  catchUpMax?: number;
  /** The schedule has no runs after this time. By default it never ends. */
  end?: Date;
  /** The schedule ends after it has started this many runs. Default: no limit. */
  maxFirings?: number;
}

export const SCHEDULE_OPTIONS = optionsOf<ScheduleOptions>()(
  [
    "cron", "timeZone", "every", "offset", "jitter", "overlap", "catchUp", "catchUpWindow", "catchUpMax", "end",
    "maxFirings",
  ],
);

export function scheduleSpec(name: string, options: ScheduleOptions): Api.ScheduleSpec {
  const { cron, timeZone, every, offset, jitter, overlap } = options;
  const { catchUp, catchUpWindow, catchUpMax, end, maxFirings } = options;
  return {
    name,
    overlap,
    cron: [cron ?? []].flat(),
    time_zone: timeZone,
    every_ms: milliseconds(every, "every"),
    offset_ms: milliseconds(offset, "offset"),
    jitter_ms: milliseconds(jitter, "jitter"),
    catch_up: catchUp,
    catch_up_window_ms: milliseconds(catchUpWindow, "catchUpWindow"),
    catch_up_max: catchUpMax,
    end_at: end && timeText(end, "end"),
    max_firings: maxFirings,
  };
}

/** How many tasks of a queue, or of a limit's key, may run at a time, and how fast they may start. */
export interface Throttle {
  /** The concurrency limit. Default: none. */
  maxRunning?: number;
  /** The rate limit: `count` starts, spread evenly over `per`, and up to `burst` at once after a pause. */
  rate?: {
    /** The starts in each period, from 1 to 1,000,000. A task that takes several units counts as that many. */
    count: number;
    /** The length of the period, from 1 ms to 366 days. */
    per: Duration;
    /** How many may start at once after a quiet time. Default: 1. */
    burst?: number;
  };
}

/** `maxRunning` and `rate` apply to each key. */
export interface LimitOptions extends Throttle {
  /** Other settings for single keys. */
  keys?: Record<string, Throttle>;
  /** The concurrency limit of all keys together. */
  total?: number;
  /** How long smaller requests may overtake a waiting task before units are reserved for it. Default: 10 s. */
  reserveAfter?: Duration;
}

/** The retry options and timeouts are defaults for the queue's tasks. */
export interface QueueOptions extends Throttle, RetryOptions, TimeoutOptions {
  /** Creates are refused above this many waiting tasks. */
  maxQueued?: number;
  /** The queue's share of workers that serve several queues. */
  weight?: number;
  /** A task gains one priority step for each such wait. */
  aging?: Duration;
  /** How long finished tasks are kept, such as `"1d"` or `{ completed: "1h", failed: "30d" }`. */
  retention?: Duration | Retention;
  /** How long smaller tasks may overtake one that waits for resources before it reserves a worker. Default: 10 s. */
  reserveAfter?: Duration;
}

const RATE_OPTIONS = optionsOf<NonNullable<Throttle["rate"]>>()(["count", "per", "burst"]);
const THROTTLE_OPTIONS = optionsOf<Throttle>()(["maxRunning", "rate"], { nested: { rate: RATE_OPTIONS } });
export const LIMIT_OPTIONS = optionsOf<LimitOptions>()(
  [...THROTTLE_OPTIONS.names, "keys", "total", "reserveAfter"],
  { ...THROTTLE_OPTIONS, maps: { keys: THROTTLE_OPTIONS } },
);
export const QUEUE_OPTIONS = optionsOf<QueueOptions>()(
  [
    ...THROTTLE_OPTIONS.names, "maxQueued", "weight", "aging", "retention", "reserveAfter", ...RETRY_OPTIONS.names,
    "queueTimeout", "runTimeout", "totalTimeout",
  ],
  THROTTLE_OPTIONS,
);

function throttle({ maxRunning, rate }: Throttle) {
  const fields = rate && { count: rate.count, per_ms: milliseconds(rate.per, "rate.per"), burst: rate.burst };
  return { max_running: maxRunning, rate: fields };
}

export function limitSpec(name: string, { keys = {}, total, reserveAfter, ...rest }: LimitOptions): Api.Limit {
  return {
    name,
    total,
    reserve_after_ms: milliseconds(reserveAfter, "reserveAfter"),
    ...throttle(rest),
    keys: Object.entries(keys).map(([key, one]) => ({ key, ...throttle(one) })),
  };
}

export function queueSpec(name: string, options: QueueOptions): Api.Queue {
  const [retry, { maxQueued, weight, aging, retention, reserveAfter, ...rest }] = splitRetry(options);
  return {
    name,
    weight,
    retry,
    timeouts: timeoutsOf(rest),
    max_queued: maxQueued,
    aging_ms: milliseconds(aging, "aging"),
    retention_ms: isByOutcome(retention) ? undefined : milliseconds(retention, "retention"),
    retention: isByOutcome(retention) ? retentionSpec(retention) : undefined,
    reserve_after_ms: milliseconds(reserveAfter, "reserveAfter"),
    ...throttle(rest),
  };
}
