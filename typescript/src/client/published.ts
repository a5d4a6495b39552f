// Reads the state that a durable function has published.
import { optionsOf } from "../base/arguments.js";
import { milliseconds } from "../base/duration.js";
import { HiveError, hasCode, invalid } from "../base/errors.js";
import type * as Api from "../generated/api.js";
import { jsonOf, type Request } from "../http/connection.js";
import { type Address, LONG_POLL_MS, nameOf, pollMs, readOf, untilRead } from "./address.js";
import { guarded } from "./wait_guard.js";
import type { WaitOptions } from "./waiter.js";

/** The revision of a key that no task has held. */
const NO_REVISION = "0";
export const FINAL_STATES: readonly unknown[] = ["completed", "failed", "canceled", "skipped"];

/** All that a task has published. */
export interface PublishedState {
  /** The latest value of each name that was given to `ctx.publish`. An entity's state is under `state`. */
  values: Record<string, unknown>;
  /** Pass it as `after` to wait for a change. */
  revision: string;
  /** Pass it as the stream's `after` to get the items that came after these values. */
  streamAfter: string;
  /** The task that has published the values; undefined if no task has held the key. */
  taskId: string | undefined;
  /** The state of the task itself, such as `running` or `completed`; undefined if no task has held the key. */
  state: Api.TaskState | undefined;
}

/** Makes `publishedState` wait for a change. Without `after`, it answers at once. */
export interface PublishedOptions extends WaitOptions {
  /** Waits until the revision differs from this one. The handle of a task also answers when that task has ended. */
  after?: string;
}

export const PUBLISHED_OPTIONS = optionsOf<PublishedOptions>()(["after", "timeout", "signal"]);

async function read(address: Address, request: Request): Promise<PublishedState> {
  const response = await address.connection
    .bytes(request)
    .then((bytes) => jsonOf<Partial<Api.GetPublishedResponse>>(bytes, address.connection.url))
    .catch((error): Partial<Api.GetPublishedResponse> => {
      if (address.uniqueKey === undefined || !hasCode(error, "not_found")) throw error;
      return {};
    });
  return {
    values: Object.fromEntries((response.values ?? []).map(({ name, value }) => [name, value])),
    revision: response.revision || NO_REVISION,
    streamAfter: response.stream_after || "0",
    taskId: response.task_id,
    state: response.state,
  };
}

/** A key may get another holder, so only a task's own state can be final. */
function isFinal(address: Address, { state }: PublishedState): boolean {
  return address.uniqueKey === undefined && FINAL_STATES.includes(state);
}

/** The value of a name, or all values. */
export async function readValues(address: Address, name: string | undefined): Promise<unknown> {
  if (name !== undefined && (typeof name !== "string" || !name)) throw invalid("name", "must be a name or undefined");
  const { values } = await read(address, readOf(address, "published", { name }, 0));
  if (name === undefined) return values;
  return Object.hasOwn(values, name) ? values[name] : undefined;
}

export async function readState(address: Address, options: PublishedOptions): Promise<PublishedState> {
  const { after, timeout, signal } = options;
  const timeoutMs = milliseconds(timeout, "timeout") ?? Number.POSITIVE_INFINITY;
  for (const endsAt = performance.now() + timeoutMs; ; ) {
    const waitMs = after ? pollMs(endsAt) : 0;
    const poll = () => read(address, { ...readOf(address, "published", { after }, waitMs), signal });
    const state = await (after ? guarded(address, options, poll) : poll());
    if (state.revision !== after || isFinal(address, state)) return state;
    if (performance.now() < endsAt) continue;
    throw new HiveError("deadline_exceeded", `${nameOf(address)} has published nothing new in ${timeoutMs} ms`);
  }
}

/** Yields the state as it is, and then after each change. */
export async function* watchState(
  address: Address,
  { signal }: { signal?: AbortSignal },
): AsyncGenerator<PublishedState> {
  for (let after: string | undefined; ; ) {
    const request = readOf(address, "published", { after }, after ? LONG_POLL_MS : 0);
    const poll = () => read(address, untilRead(address, request, signal));
    const state: PublishedState = await (after ? guarded(address, { signal }, poll) : poll());
    if (state.revision !== after) yield state;
    if (isFinal(address, state)) return;
    after = state.revision;
  }
}
