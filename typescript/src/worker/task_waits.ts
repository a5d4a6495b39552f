// A task that waits for another keeps its slot, so a worker whose slots all wait for tasks of its own never goes on.
// Such a wait is therefore an error.
import { type Duration, milliseconds } from "../base/duration.js";
import { type Address, nameOf } from "../client/address.js";
import { FINAL_STATES } from "../client/published.js";
import type * as Api from "../generated/api.js";
import { type Connection, inPath } from "../http/connection.js";
import { TaskError } from "../reports/failures.js";
import { currentAttempt } from "./executing.js";

const LOOKUP_MS_MIN = 5000;
const STEPS_MAX = 1000;

interface Waiting {
  readonly services: { readonly waits?: TaskWaits };
}

const isNone = (amount: unknown = 0) => amount === "[]" || Number(amount) === 0;

/** The specs of the tasks that must run before the wait can end, as far as one request shows them. */
async function unfinishedOf(
  { connection, taskId, uniqueKey, spec }: Address,
  signal?: AbortSignal,
): Promise<Api.TaskSpec[]> {
  if (spec) return [spec];
  const list = async (query: Record<string, string | number | undefined>) =>
    (await connection.json<Api.ListTasksResponse>("GET", "/tasks", { query, signal })).tasks;
  const isUnfinished = ({ status }: Api.Task) => !FINAL_STATES.includes(status.state);
  const [task] = taskId
    ? [await connection.json<Api.Task>("GET", `/tasks/${inPath(taskId, "taskId")}`, { signal })]
    : await list({ unique_key: uniqueKey });
  if (!task || !isUnfinished(task)) return [];
  const tasks = task.status.is_plan_parent ? await list({ plan_id: task.id, limit: STEPS_MAX }) : [task];
  return tasks.filter(isUnfinished).map((one) => one.spec);
}

/** The waits of one worker's tasks. */
export class TaskWaits {
  /** What each attempt may wait for. Its lookups run in turn, or 1,000 waits would open 1,000 sockets. */
  readonly #checked = new WeakMap<Waiting, { names: Set<string>; last: Promise<unknown> }>();

  constructor(
    private readonly worker: Api.OpenSessionRequest,
    private readonly connection: Connection,
  ) {}

  /** Throws if the wait is for a task that this worker could run. */
  async refuse(attempt: Waiting, awaited: Address, signal: AbortSignal | undefined): Promise<void> {
    const name = nameOf(awaited);
    const checked = this.#checked.get(attempt) ?? { names: new Set(), last: Promise.resolve() };
    if (checked.names.has(name)) return;
    const lookup = checked.last.then(() => this.#ownTypeIn(awaited, signal));
    this.#checked.set(attempt, Object.assign(checked, { last: lookup }));
    const type = await lookup;
    if (!type) return void checked.names.add(name);
    const problem = `the task waits for ${name} (${type}), which may need the slot that it holds`;
    throw new TaskError(`${problem}; use ctx.call in a workflow`, { isRetryable: false });
  }

  /** The type of an awaited task that this worker could run. If the lookup fails, the wait itself reports why. */
  async #ownTypeIn(awaited: Address, signal?: AbortSignal): Promise<string | undefined> {
    const { urls } = this.connection.settings;
    if (!awaited.connection.settings.urls.some((url) => urls.includes(url))) return undefined; // another cluster
    const { task_types = [], queues = [], capabilities = [], labels = {}, resources: pools = {} } = this.worker;
    const couldRun = (spec: Api.TaskSpec) =>
      task_types.includes(spec.type ?? "") &&
      (queues.length === 0 || queues.includes(spec.queue || "default")) &&
      (spec.required_capabilities ?? []).every((capability) => capabilities.includes(capability)) &&
      Object.entries(spec.worker_selector ?? {}).every(([key, value]) => labels[key] === value) &&
      Object.entries(spec.resources ?? {}).every(([name, amount]) => isNone(amount) || !isNone(pools[name]));
    return (await unfinishedOf(awaited, signal).catch(() => [])).find(couldRun)?.type;
  }
}

/** Checks a wait of the running task. A `timeout` of 0 only asks, and does not wait. */
export function guardWait<Value>(
  awaited: Address,
  options: { timeout?: Duration; signal?: AbortSignal },
  wait: () => Promise<Value>,
): Promise<Value> {
  const attempt = currentAttempt() as Waiting | undefined;
  const waits = attempt?.services.waits;
  if (!waits) return wait();
  const check = async () => {
    const timeoutMs = milliseconds(options.timeout, "timeout");
    if (timeoutMs === 0) return;
    const limit =
      timeoutMs && timeoutMs < 2 ** 31 ? AbortSignal.timeout(Math.max(timeoutMs, LOOKUP_MS_MIN)) : undefined;
    await waits.refuse(attempt, awaited, options.signal ?? limit);
  };
  return check().then(wait);
}
