import { optionsOf } from "../base/arguments.js";
import { errorOf, HiveError, hasCode, type Refusal } from "../base/errors.js";
import type * as Api from "../generated/api.js";
import { backoffMs, type Connection, pause } from "../http/connection.js";
import { isRecord, parse } from "../base/json.js";
import { warnOnce } from "../base/logger.js";

/** The node sends something this often. */
const HEARTBEAT_MS = 10_000;
const SILENCE_MS = 3 * HEARTBEAT_MS;
const SILENT_WARNING = "the event stream has received nothing, and keeps retrying; a proxy must not buffer it";

/** An event of the log. The details are in one of `task`, `workflow`, `worker` and so on. */
export interface HiveEvent extends Api.Event {
  /** What has happened, such as `task.completed`, or the name that was given to `client.publish`. */
  name: string;
  /** Pass it as `after` to continue behind this event. */
  cursor: string;
}

/** An event must match every filter that is given. */
export interface EventOptions {
  /** Only events with one of these names. A name may end with a star, as in `task.*`. */
  names?: readonly string[];
  /** Only events of these tasks. To also get those from before the iteration, pass `after`. */
  taskIds?: readonly string[];
  /** Only events of these plans and of their steps. */
  planIds?: readonly string[];
  /** Only events of these workers, given by id and not by name. */
  workerIds?: readonly string[];
  /** Only events of tasks with these types. Include the app's prefix, as in `shop.ship`. */
  taskTypes?: readonly string[];
  /** Only published events with one of these subjects; see `client.publish`. */
  subjects?: readonly string[];
  /** A cursor, or `"e0"` for the oldest event that is kept. Default: when the iteration starts. */
  after?: string;
  /** Ends the iteration with the signal's reason. */
  signal?: AbortSignal;
}

export const EVENT_OPTIONS = optionsOf<EventOptions>()(
  ["names", "taskIds", "planIds", "workerIds", "taskTypes", "subjects", "after", "signal"],
);

/** The fields of each server-sent event in a stream. */
async function* blocksOf(chunks: AsyncIterable<Uint8Array>): AsyncGenerator<Map<string, string>> {
  const decoder = new TextDecoder();
  let rest = "";
  let fields = new Map<string, string>();
  for await (const chunk of chunks) {
    const lines = (rest + decoder.decode(chunk, { stream: true })).split(/\r?\n/);
    rest = lines.pop() ?? "";
    for (const line of lines) {
      const [, name, value = ""] = /^(\w+): ?(.*)$/s.exec(line) ?? [];
      if (name) fields.set(name, fields.has(name) ? `${fields.get(name)}\n${value}` : value);
      if (line) continue;
      yield fields;
      fields = new Map();
    }
  }
  throw new HiveError("unavailable", "the node closed the event stream");
}

/** Delivers each event once and in order, over any number of reconnects and failovers. */
export async function* followEvents(connection: Connection, options: EventOptions): AsyncGenerator<HiveEvent> {
  const { names, taskIds, planIds, workerIds, taskTypes, subjects, after, signal } = options;
  const filter = {
    names,
    task_ids: taskIds,
    plan_ids: planIds,
    worker_ids: workerIds,
    task_types: taskTypes,
    subjects,
  };
  let cursor = after;
  for (let failures = 1; ; failures++) {
    const { url } = connection;
    let silentAt = performance.now() + HEARTBEAT_MS;
    try {
      const request = { method: "GET", path: "/events", query: { ...filter, after: cursor }, signal };
      for await (const block of blocksOf(connection.stream(url, request, SILENCE_MS))) {
        signal?.throwIfAborted();
        silentAt = Number.POSITIVE_INFINITY;
        const data = block.get("data");
        if (data && block.get("event") === "end") throw errorOf(parse(data) as Refusal);
        if (!block.has("id")) continue;
        cursor = block.get("id");
        failures = 1;
        if (!data) continue;
        const event = parse(data) as HiveEvent;
        yield { ...event, name: String(Object.values(event).find(isRecord)?.name) };
      }
    } catch (error) {
      signal?.throwIfAborted();
      if (!hasCode(error, "unavailable", "not_leader", "resource_exhausted", "deadline_exceeded")) throw error;
      if (performance.now() > silentAt) warnOnce(connection.logger, SILENT_WARNING);
      const rounds = failures / connection.settings.urls.length;
      if (rounds === 7) connection.logger.warn(`${error.message}; the event stream keeps retrying`);
      connection.leave(url);
      await pause(Math.max(backoffMs(rounds), error.retryAfter), signal);
    }
  }
}
