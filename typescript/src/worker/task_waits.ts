// A task that waits for another keeps its slot, so a worker whose slots all wait for tasks of its own never goes on.
// Under edition 2028 such a wait is an error. Earlier editions get a warning once all slots wait.
import { type Duration, milliseconds } from "../base/duration.js";
import type { TaskRef } from "../base/target.js";
import { type Address, nameOf } from "../client/address.js";
import { FINAL_STATES } from "../client/published.js";
import { unscoped } from "../durable/drivers/places.js";
import type * as Api from "../generated/api.js";
import { type Connection, inPath } from "../http/connection.js";
import { TaskError } from "../reports/failures.js";
import { currentAttempt } from "./executing.js";

const WARN_AFTER_MS = 1000;
const LOOKUP_MS_MIN = 5000;
const STEPS_MAX = 1000;

interface Waiting {
  readonly task: TaskRef;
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
  /** How many waits each attempt has open. */
  readonly #open = new Map<Waiting, number>();
  /** What each attempt may wait for. Its lookups run in turn, or 1,000 waits would open 1,000 sockets. */
  readonly #checked = new WeakMap<Waiting, { names: Set<string>; last: Promise<unknown> }>();
  #hasWarned = false;

  constructor(
    private readonly worker: Api.OpenSessionRequest & { slots: number },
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

  /** Waits, and warns once if all slots have been waiting for a while, and this worker could run the awaited task. */
  async follow<Value>(attempt: Waiting, awaited: Address, wait: () => Promise<Value>): Promise<Value> {
    const count = (change: number) => {
      const open = (this.#open.get(attempt) ?? 0) + change;
      if (open > 0) this.#open.set(attempt, open);
      else this.#open.delete(attempt);
    };
    const { name, slots } = this.worker;
    const warn = async () => {
      if (!(await this.#ownTypeIn(awaited)) || this.#open.size < slots || this.#hasWarned) return;
      this.#hasWarned = true;
      const problem = `all slots wait for the results of other tasks name=${name} slots=${slots}`;
      this.connection.logger.warn(`${problem}: those tasks cannot start on this worker; use ctx.call in a workflow`);
    };
    const isFirst = !this.#open.has(attempt);
    count(1);
    const isLastSlot = isFirst && this.#open.size >= slots && !this.#hasWarned;
    const timer = isLastSlot ? unscoped(() => setTimeout(warn, WARN_AFTER_MS).unref()) : undefined;
    try {
      return await wait();
    } finally {
      clearTimeout(timer);
      count(-1);
    }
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

/** Applies the rule of the running task's edition to a wait. A `timeout` of 0 only asks, and does not wait. */
export function guardWait<Value>(
  awaited: Address,
  options: { timeout?: Duration; signal?: AbortSignal },
  wait: () => Promise<Value>,
): Promise<Value> {
  const attempt = currentAttempt() as Waiting | undefined;
  const waits = attempt?.services.waits;
  if (!waits) return wait();
  if ((attempt.task.app?.edition ?? 0) < 2028) return waits.follow(attempt, awaited, wait);
  const check = async () => {
    const timeoutMs = milliseconds(options.timeout, "timeout");
    if (timeoutMs === 0) return;
    const limit =
      timeoutMs && timeoutMs < 2 ** 31 ? AbortSignal.timeout(Math.max(timeoutMs, LOOKUP_MS_MIN)) : undefined;
    await waits.refuse(attempt, awaited, options.signal ?? limit);
  };
  return check().then(wait);
}
