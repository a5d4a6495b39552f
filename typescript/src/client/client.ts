// biome-ignore-all lint/complexity/noArguments: checkArguments also needs those that have no parameter
import { readFile } from "node:fs/promises";
import {
  checkArguments,
  checkMethods,
  type OptionsAt,
  type OptionSet,
  optionsOf,
  type Parameter,
  promises,
  takes,
  yields,
} from "../base/arguments.js";
import { checkCreate } from "../base/creates.js";
import { confirmAllHeldEnds, confirmHeldEnd } from "../base/held_end.js";
import { type Duration, milliseconds } from "../base/duration.js";
import { checkUniqueKey, optionsFor, shortened } from "../base/defaults.js";
import { HiveError, hasCode, invalid } from "../base/errors.js";
import { showsAdvice } from "../base/logger.js";
import { decodeText } from "../base/text.js";
import { dueIn } from "../files/renewal.js";
import { Files } from "../files/transfer.js";
import type * as Api from "../generated/api.js";
import { Connection, inPath, pause, type Query, REQUEST_OPTIONS, type RequestOptions } from "../http/connection.js";
import { senderFor } from "../http/senders.js";
import { CLIENT_OPTIONS, type ClientOptions, consoleLogger, readSettings } from "../http/settings.js";
import { ITEM_MARKER } from "../base/markers.js";
import {
  ARRAY_OPTIONS,
  type ArrayOptions,
  arraySpec,
  ITEMS,
  type Items,
  newKey,
  TASK_OPTIONS,
  type TaskOptions,
  taskSpec,
} from "../base/options.js";
import { runSubmitHooks } from "../base/submit_hooks.js";
import { APP, type AppSender, refOf, type Target, type TaskRef } from "../base/target.js";
import { encodeJson, roundTrip, validate } from "../base/values.js";
import { Creator } from "./creator.js";
import { EVENT_OPTIONS, type EventOptions, followEvents, type HiveEvent } from "./events.js";
import { CONNECTION, Handle, PlanHandle, TOKEN_OPTIONS } from "./handle.js";
import { KeyedHandle, type KeyedOptions } from "./keyed.js";
import { documentOf, type PlanLike, splitDefinition } from "./plan.js";
import * as specs from "./specs.js";
import { traced } from "./tracing.js";
import { guarded } from "./wait_guard.js";
import { WAIT_OPTIONS, Waiter, type WaitOptions } from "./waiter.js";

/** The query parameters of `GET /tasks`. `limit` is the size of a page. */
export type TaskFilter = NonNullable<Api.operations["ListTasks"]["parameters"]["query"]>;

/** The query parameters of `GET /plans`. */
export type PlanFilter = NonNullable<Api.operations["ListPlans"]["parameters"]["query"]>;

/** The choices for one run of a plan, whether it comes from a builder, a file or a stored definition. */
export interface PlanOptions {
  /** The values of the plan's parameters. */
  params?: object;
  /** Runs only these steps and their dependencies. */
  targets?: readonly string[];
  /** Runs these steps, or with `true` all, although the cache has their results. */
  noCache?: boolean | readonly string[];
  /** A text of up to 256 bytes that lists and the dashboard show for the plan's parent task. */
  title?: string;
  /** Only one unfinished plan has this key at a time. */
  unique?: string | Api.Unique;
  /** The same key starts the plan only once. Default: a new key, which makes the client's own retries safe. */
  idempotencyKey?: string;
}

/** The path of a YAML or JSON plan file, or its text with those of the files that it includes. */
export type PlanFile = string | Api.PlanFile;

/** What a schedule starts. Text in the input and in `params` can use `${{ schedule.fire_time }}`. */
export type ScheduleAction<Input> =
  | {
      /** The task function, or the name of the type, of which each run creates one task. */
      task: Target<Input, unknown>;
      /** The payload of every run's task. */
      input?: NoInfer<Input>;
      /** Options for every run's task, which override those of its function. */
      options?: TaskOptions;
    }
  | {
      /** The plan that each run starts. The schedule stores a copy, so later changes to the builder have no effect. */
      plan: PlanLike;
    }
  | {
      /** The stored definition that each run starts: `NAME` for its newest version, or `NAME@VERSION`. */
      definition: string;
      /** The values of the definition's parameters, by name. */
      params?: object;
    };

const MOVE_CHECK_MS = 100;

/** The fields in which responses carry warnings. */
interface Warned {
  plan_id?: string;
  task_id?: string;
  warning?: string;
  warnings?: string[];
  notes?: string[];
  warning_codes?: Api.WarningCode[];
  /** Those of the warnings that are mere advice. */
  advice?: string[];
}

/** The routes whose warnings are all mere advice. */
const ADVISING_ROUTES = /^\/(limits|queues)$/;

async function planFileOf(file: PlanFile): Promise<Api.PlanFile> {
  return typeof file === "string" ? { name: file, text: decodeText(await readFile(file)) } : file;
}

function planFields({ params, targets, noCache, title, unique, idempotencyKey }: PlanOptions) {
  const parent = title || unique ? { title, unique: typeof unique === "string" ? { key: unique } : unique } : undefined;
  return {
    arguments: encodeJson(params, "params"),
    targets,
    no_cache: noCache === true ? ["*"] : noCache || undefined,
    parent_spec: traced(parent),
    idempotency_key: idempotencyKey || newKey(),
  };
}

function documentWith(plan: PlanLike, choices: object): Api.PlanDocument {
  const given = Object.entries(choices).filter(([, value]) => value !== undefined);
  return { ...documentOf(plan), ...Object.fromEntries(given) };
}

/**
 * Calls the nodes of one cluster. It retries a call on all of them when that is safe, and needs no closing. Create one
 * and share it, because it sends concurrent submits in batches.
 */
export class Client {
  /** Uploads and downloads files and folders. */
  readonly files: Files;
  readonly #connection: Connection;
  /** By submit timeout, because the creates of a batch share theirs. */
  readonly #creators = new Map<number | undefined, Creator>();
  readonly #waiter: Waiter;

  /**
   * Takes missing options from the environment, and opens no connection. Throws `invalid_argument` for an unknown
   * option or a malformed URL.
   */
  constructor(options: ClientOptions = {}) {
    const logger = options.logger ?? consoleLogger;
    checkArguments("new Client", arguments, takes(CLIENT_OPTIONS));
    const settings = readSettings(options);
    const renewFiles = (body: string, connection: Connection) => {
      const due = dueIn(body, connection);
      return due.length > 0 ? Files.renew(this.files, due) : undefined;
    };
    this.#connection = new Connection(settings, logger, senderFor(settings), renewFiles);
    this.#waiter = new Waiter(this.#connection);
    this.files = new Files(this.#connection);
  }

  /** For workers, which connect as their client does. */
  static connectionOf(client: Client): Connection {
    return client.#connection;
  }

  /** @hidden */
  [CONNECTION](): Connection {
    return this.#connection;
  }

  /** Calls any route below `/api/v1`, and logs the response's warnings. The type `Api` has the bodies. */
  async request<Body = unknown>(method: string, path: string, options?: RequestOptions): Promise<Body> {
    const held = method === "GET" ? confirmHeldEnd() : confirmAllHeldEnds(this.#connection.settings.timeoutMs);
    if (held) await held;
    const body = await this.#connection.json<Body>(method, path, options);
    if (method === "GET") return body;
    const { plan_id, task_id, warning, warnings, notes, warning_codes: codes, advice } = (body ?? {}) as Warned;
    const subject = plan_id ? `plan ${plan_id}` : (task_id ?? `${method} ${path}`);
    const { logger } = this.#connection;
    for (const [at, line] of (warning ? [warning] : (warnings ?? notes ?? [])).entries()) {
      const isAdvice = ADVISING_ROUTES.test(path) || advice?.includes(line) || codes?.[at]?.kind === "dropped_settings";
      if (!isAdvice || showsAdvice(logger)) logger.warn(`${subject}: ${line}`);
    }
    return body;
  }

  // Tasks

  /**
   * Creates a task, and resolves once it is durable. Concurrent calls share requests.
   *
   * `target` is a task function or the name of a type. A name brings no schemas and no default options.
   */
  async submit<Input = unknown, Result = unknown>(
    target: Target<Input, Result>,
    input?: NoInfer<Input>,
    options?: TaskOptions,
  ): Promise<Handle<Result>> {
    const task = refOf(target);
    const { type, config } = task;
    const spec = taskSpec(type, input, optionsFor(task, options));
    checkCreate(`the task ${type}`, spec.idempotency_key);
    if (config.input) await validate(config.input, roundTrip(input, "payload"), "payload");
    return this.#create(task, runSubmitHooks(task.app, spec, input));
  }

  /** Creates an array: one record that runs a task for each of up to a million items. Each item is a task's input. */
  async submitArray<Input = unknown, Result = unknown>(
    target: Target<Input, Result>,
    items: NoInfer<Items<Input>>,
    options?: ArrayOptions,
  ): Promise<Handle<Result[]>> {
    const task = refOf(target);
    const { type, config } = task;
    const spec = arraySpec(type, ITEM_MARKER, items, optionsFor(task, options));
    checkCreate(`the task ${type}`, spec.idempotency_key);
    if (config.input && Array.isArray(items)) {
      const list = roundTrip(items, "items") as unknown[];
      for (const [index, item] of list.entries()) await validate(config.input, item, `items[${index}]`);
    }
    return this.#create(task, runSubmitHooks(task.app, spec, items));
  }

  /** The handle of a task that exists. The task function gives the result its type. */
  handle<Result = unknown>(taskId: string, task?: TaskRef<never, Result>): Handle<Result> {
    return new Handle(this, taskId, task?.config.output, task?.app);
  }

  /** Addresses the task that holds a unique key. The first signal or request starts one with this input. */
  keyed<Input = unknown, Result = unknown>(
    target: Target<Input, Result>,
    key: string,
    input?: NoInfer<Input>,
    options?: KeyedOptions,
  ): KeyedHandle<Result> {
    return new KeyedHandle(this, refOf(target), key, input, options);
  }

  /** A task with its payload and result; undefined if there is none. */
  async getTask(taskId: string): Promise<Api.Task | undefined> {
    try {
      return await this.handle(taskId).get();
    } catch (error) {
      if (hasCode(error, "not_found")) return undefined;
      throw error;
    }
  }

  /**
   * The task that holds a unique key now, with its payload and result; undefined if the key is free. Give the whole
   * key, such as `shop.ship:42`, or use the `find` of the task function. With `lasting: "waiting"`, a running task does
   * not hold its key, so neither finds it.
   */
  async findTask(uniqueKey: string): Promise<Api.Task | undefined> {
    const query = { unique_key: shortened(uniqueKey), with_payload: true, with_result: true };
    checkUniqueKey(query.unique_key, "uniqueKey");
    return (await this.request<Api.ListTasksResponse>("GET", "/tasks", { query })).tasks[0];
  }

  /**
   * A token for a browser that follows one task; see {@link Handle.createToken}.
   *
   * @param options.lifetime How long the token is valid, up to an hour. Default: 15 minutes.
   */
  createTaskToken(taskId: string, options?: { lifetime?: Duration }): Promise<Api.CreateTaskTokenResponse> {
    return this.handle(taskId).createToken(options);
  }

  /** A task with its result, once it has ended. Concurrent waits share requests. */
  waitForTask(taskId: string, options?: WaitOptions): Promise<Api.Task> {
    return guarded({ connection: this.#connection, taskId }, options ?? {}, () => this.#waiter.ended(taskId, options));
  }

  /**
   * Yields all tasks that match, oldest first unless the filter has `newest_first`. It fetches pages as you iterate:
   * `limit` is their size, 1,000 by default, and does not end the list.
   *
   * An empty list of `states` selects all tasks. A time filter takes `date.toISOString()`, or an age such as `"1h"`.
   */
  listTasks(filter: TaskFilter = {}): AsyncGenerator<Api.Task> {
    return this.#list("/tasks", "tasks", "page_token", filter as Query);
  }

  /**
   * The workflows that need attention. `status.journal.parking` says why: a bug, a step that keeps failing, or
   * attempts that are used up. `retry()` or `cancel()` on a task's handle moves it on.
   */
  listParked(filter: TaskFilter = {}): AsyncGenerator<Api.Task> {
    return this.listTasks({ ...filter, is_parked: true });
  }

  /**
   * The 100 largest groups of failures, as in `hivectl task failures`. They include the cleanups and entity messages
   * that have failed for good. `listTasks({ error_group: group.id })` gives the tasks of one.
   */
  async listFailureGroups(filter: TaskFilter = {}): Promise<Api.ErrorGroup[]> {
    const query = { ...(filter as Query), with_error_groups: true, limit: 1 };
    return (await this.request<Api.ListTasksResponse>("GET", "/tasks", { query })).error_groups;
  }

  /**
   * Each task type's attempts, failures, and wait and run times, beside an earlier period, as in `hivectl top`.
   *
   * @param options Selects the period and the type.
   * @param options.period How far to look back, from 1 minute to 12 hours. Default: 15 minutes.
   * @param options.type Gives only this task type, and adds its series.
   */
  async getTypeStats({ period, type }: { period?: Duration; type?: string } = {}): Promise<Api.GetTypeStatsResponse> {
    return this.request("GET", "/type-stats", { query: { period_ms: milliseconds(period, "period"), type } });
  }

  // Versions of the workers' code

  /** The versions that have workers or unfinished runs, sorted by name. */
  async listWorkerVersions(): Promise<Api.WorkerVersion[]> {
    return (await this.request<Api.ListWorkerVersionsResponse>("GET", "/worker-versions")).versions;
  }

  /**
   * Gives the workers of a version only the runs that are pinned to it.
   *
   * @param version The option `version` of those workers.
   * @param options Can reverse the drain.
   * @param options.undrain Gives the workers new tasks again.
   */
  async drainWorkerVersion(version: string, { undrain = false } = {}): Promise<Api.WorkerVersion> {
    const path = `/worker-versions/${inPath(version, "version")}/drain`;
    const request = { body: { undrain }, isRepeatable: true };
    return (await this.request<Api.DrainVersionResponse>("POST", path, request)).version as Api.WorkerVersion;
  }

  /**
   * Pins the unfinished runs of one version to another, from their next attempts on. Resolves with the counts when all
   * have been moved.
   *
   * @param how.version The version to which the runs are pinned so far.
   * @param how.toVersion Their new version. An empty text removes their pins.
   * @param how.type Moves only the runs of this task type. Default: those of all types.
   */
  async moveRuns(how: { version: string; toVersion: string; type?: string }): Promise<Api.BulkChange> {
    const { version, toVersion, type } = how;
    if (typeof version !== "string" || !version) throw invalid("version", "must name the version that the runs have");
    if (typeof toVersion !== "string") throw invalid("toVersion", "must name a version, or be empty");
    const body = { action: "move", filter: { version, type }, to_version: toVersion };
    let { change } = await this.request<Api.StartBulkChangeResponse>("POST", "/bulk-changes", { body });
    while (!change.ended_at) {
      await pause(MOVE_CHECK_MS, undefined);
      ({ change } = await this.request<Api.GetBulkChangeResponse>("GET", `/bulk-changes/${change.id}`));
    }
    return change;
  }

  // Plans and definitions

  /**
   * Starts a plan from a builder or a document, and resolves once it is durable. The handle's `result` waits for its
   * end. Throws `invalid_argument` if the plan or its parameters are invalid.
   */
  async submitPlan(plan: PlanLike, options: PlanOptions = {}): Promise<PlanHandle> {
    checkCreate("a plan", options.idempotencyKey);
    const { parent_spec, idempotency_key, ...choices } = planFields(options);
    const body = { document: documentWith(plan, choices), parent_spec, idempotency_key };
    return this.#startPlan("/plans", body, (plan as { [APP]?: AppSender })[APP]?.submitTimeoutMs());
  }

  /**
   * Like {@link submitPlan}, for a YAML or JSON plan file, which the node parses. A path sends only that one file, so
   * pass a plan that includes others as an object with all their texts.
   */
  async submitPlanFile(file: PlanFile, options: PlanOptions = {}): Promise<PlanHandle> {
    checkCreate("a plan", options.idempotencyKey);
    return this.#startPlan("/plan_files", { ...planFields(options), file: await planFileOf(file) });
  }

  /**
   * Says which steps would hit the cache if the plan were submitted now. Starts nothing.
   *
   * @param plan.file A plan file's path or text, in place of a builder or a document.
   */
  async forecastPlan(
    plan: PlanLike | { file: PlanFile },
    options: Pick<PlanOptions, "params" | "targets" | "noCache"> = {},
  ): Promise<Api.CacheForecast> {
    const { arguments: values, targets, no_cache } = planFields(options);
    const choices = { arguments: values, targets, no_cache };
    const source =
      "file" in plan ? { file: await planFileOf(plan.file), ...choices } : { document: documentWith(plan, choices) };
    // Another try would start the node's simulation again, so the first one gets more time.
    const request = { body: { with_forecast: true, is_dry_run: true, ...source }, isRepeatable: true, waitMs: 50_000 };
    const { forecast } = await this.request<Api.SubmitPlanFileResponse>("POST", "/plan_files", request);
    return forecast as Api.CacheForecast;
  }

  /** The handle of a plan that exists. */
  plan(planId: string): PlanHandle {
    return new PlanHandle(this, planId);
  }

  /** Yields all plans that match, newest first. It fetches pages as you iterate, and `limit` is their size. */
  listPlans(filter: PlanFilter = {}): AsyncGenerator<Api.Plan> {
    return this.#list("/plans", "plans", "before_id", filter as Query);
  }

  /**
   * Stores a plan or a plan file as the next version of a definition, unless the newest one has the same content.
   *
   * @param plan.file A plan file's path or text, in place of a builder or a document.
   * @param options.name The name to store it under, without `/` and `@`. Default: the plan's own name.
   */
  async definePlan(
    plan: PlanLike | { file: PlanFile },
    options: { name?: string } = {},
  ): Promise<Api.DefinePlanResponse> {
    const source = "file" in plan ? { file: await planFileOf(plan.file) } : { document: documentOf(plan) };
    return this.request("POST", "/definitions", { body: { name: options.name, ...source }, isRepeatable: true });
  }

  /** Starts a plan from the definition `NAME` or `NAME@VERSION`. */
  async runDefinition(definition: string, options: PlanOptions = {}): Promise<PlanHandle> {
    checkCreate("a plan", options.idempotencyKey);
    const { name, version } = splitDefinition(definition);
    return this.#startPlan(`/definitions/${inPath(name, "name")}/runs`, { version, ...planFields(options) });
  }

  /**
   * The plan and parameters of `NAME@VERSION`, or of the newest version of `NAME`, with a list of all its versions.
   * Throws `not_found` if there is none.
   */
  async getDefinition(definition: string): Promise<Api.GetDefinitionResponse> {
    const { name, version } = splitDefinition(definition);
    return this.request("GET", `/definitions/${inPath(name, "name")}`, { query: { version } });
  }

  /** Yields the stored definitions by name, each with its newest run. {@link getDefinition} gives the plan of one. */
  listDefinitions(): AsyncGenerator<Api.Definition> {
    return this.#list("/definitions", "definitions", "after_name");
  }

  /** Yields the plans that were started from the definition `NAME` or `NAME@VERSION`, newest first. */
  listDefinitionRuns(definition: string): AsyncGenerator<Api.DefinitionRun> {
    const { name, version } = splitDefinition(definition);
    return this.#list(`/definitions/${inPath(name, "name")}/runs`, "runs", "before_id", { version, limit: 100 });
  }

  /** Deletes all versions. The runs remain. */
  async deleteDefinition(name: string): Promise<void> {
    await this.request("DELETE", `/definitions/${inPath(name, "name")}`);
  }

  // Schedules

  /** Creates or replaces a schedule. The response has its next times. */
  async setSchedule<Input = unknown>(
    name: string,
    when: specs.ScheduleOptions,
    action: ScheduleAction<Input>,
  ): Promise<Api.SetScheduleResponse> {
    const spec = specs.scheduleSpec(name, when);
    if ("plan" in action) spec.plan = documentOf(action.plan);
    else if ("definition" in action)
      spec.definition = { ...splitDefinition(action.definition), arguments: action.params };
    else {
      const task = refOf(action.task);
      spec.task = taskSpec(task.type, action.input, optionsFor(task, action.options));
    }
    return this.request("POST", "/schedules", { body: { spec }, isRepeatable: true });
  }

  /** A schedule with its next 10 times. */
  async getSchedule(name: string): Promise<Api.GetScheduleResponse> {
    return this.request("GET", `/schedules/${inPath(name, "name")}`, { query: { next_count: 10 } });
  }

  /** Yields all schedules by name, without their payloads and steps. {@link getSchedule} gives those. */
  listSchedules(): AsyncGenerator<Api.Schedule> {
    return this.#list("/schedules", "schedules", "after_name");
  }

  /** Keeps a schedule from firing until it is resumed. Runs that have started go on. `message` tells others why. */
  pauseSchedule(name: string, message?: string): Promise<void> {
    return this.#set("schedules", name, "pause", { message });
  }

  /** Lets a paused schedule fire again from its next time. The times that it has missed meanwhile do not run. */
  resumeSchedule(name: string): Promise<void> {
    return this.#set("schedules", name, "resume", {});
  }

  /**
   * Runs a schedule now, or once for each of its times in a past period.
   *
   * @param period.from The start of the period to backfill.
   * @param period.to Its end, which is not included.
   */
  async triggerSchedule(name: string, period?: { from: Date; to: Date }): Promise<Handle[]> {
    const body = { from_at: period?.from, to_at: period?.to };
    const path = `/schedules/${inPath(name, "name")}/trigger`;
    checkCreate(`a run of the schedule ${name}`);
    const started = await this.request<Api.TriggerScheduleResponse>("POST", path, { body });
    return started.task_ids.map((id) => this.handle(id));
  }

  /** Removes a schedule for good. The tasks and plans that it has started remain. */
  async deleteSchedule(name: string): Promise<void> {
    await this.request("DELETE", `/schedules/${inPath(name, "name")}`);
  }

  // Limits and queues

  /** Creates a concurrency or rate limit, or replaces all its settings. Tasks name it in `limits`. */
  async setLimit(name: string, options: specs.LimitOptions): Promise<void> {
    await this.request("POST", "/limits", { body: specs.limitSpec(name, options), isRepeatable: true });
  }

  /** A limit's settings and usage, and the first page of its keys with the tasks that hold them. */
  async getLimit(name: string): Promise<Api.GetLimitResponse> {
    return this.request("GET", `/limits/${inPath(name, "name")}`);
  }

  /** Yields the limits with their usage and waiting tasks. `is_set` is false for one that tasks only name. */
  listLimits(): AsyncGenerator<Api.LimitView> {
    return this.#list("/limits", "limits", "after_name");
  }

  /** Starts no task with this key of the limit for a while. A duration of 0 ends the hold. */
  async holdLimit(name: string, duration: Duration, key?: string): Promise<void> {
    await this.#set("limits", name, "hold", { key, duration_ms: milliseconds(duration, "duration") });
  }

  /** Removes a limit with the settings of all its keys. It then restricts none of the tasks that name it. */
  async deleteLimit(name: string): Promise<void> {
    await this.request("DELETE", `/limits/${inPath(name, "name")}`);
  }

  /** Replaces all settings of a queue. */
  async setQueue(name: string, options: specs.QueueOptions): Promise<void> {
    await this.request("POST", "/queues", { body: specs.queueSpec(name, options), isRepeatable: true });
  }

  /** Yields each queue's settings, with its numbers of waiting tasks, running tasks and workers. */
  listQueues(): AsyncGenerator<Api.QueueView> {
    return this.#list("/queues", "queues", "after_name");
  }

  /** Keeps a queue's tasks from starting. Running tasks go on, and submits still work. `message` tells others why. */
  pauseQueue(name: string, message?: string): Promise<void> {
    return this.#set("queues", name, "pause", { message });
  }

  /** Lets the tasks of a paused queue start again. Their queue timeouts begin anew. */
  resumeQueue(name: string): Promise<void> {
    return this.#set("queues", name, "resume", {});
  }

  // Events

  /** Follows the event log. Each event arrives once and in order, also over reconnects and failovers. */
  events(options: EventOptions = {}): AsyncGenerator<HiveEvent> {
    return followEvents(this.#connection, options);
  }

  /** The cursor of the newest event. Take it before an action, to miss none of that action's events. */
  async lastCursor(): Promise<string> {
    return (await this.request<Api.EventPage>("GET", "/events", { query: { limit: 1 } })).last_cursor as string;
  }

  /**
   * Adds an event to the log. Subscribers find `subject` and `data` in its `task`.
   *
   * @param event.subject What the event is about, such as an order's id. Subscribers filter by it with `subjects`.
   * @param event.data Any JSON value for the subscribers.
   */
  async publish(name: string, event: { subject: string; data?: unknown }): Promise<void> {
    const task = { name, subject: event.subject, data: encodeJson(event.data, "data") };
    await this.request("POST", "/events", { body: { task } });
  }

  async #create<Result>({ app, config }: TaskRef, spec: Api.TaskSpec): Promise<Handle<Result>> {
    const timeoutMs = app?.submitTimeoutMs();
    const creator = this.#creators.get(timeoutMs) ?? new Creator(this.#connection, timeoutMs);
    this.#creators.set(timeoutMs, creator);
    const held = confirmAllHeldEnds(timeoutMs ?? this.#connection.settings.timeoutMs);
    if (held) await held;
    const created = await creator.create(traced(spec));
    if (app && created.holder_type) {
      const message = `the unique key ${spec.unique?.key} is held by ${created.task_id}, a ${created.holder_type} task`;
      const nextStep = `give ${spec.type} its own keys`;
      throw new HiveError("already_exists", message, { field: "unique.key", nextStep });
    }
    return new Handle(this, created.task_id as string, config.output, app);
  }

  async #startPlan(path: string, body: object, submitTimeoutMs?: number): Promise<PlanHandle> {
    const request = { body, submitTimeoutMs, isRepeatable: true };
    const created = await this.request<Api.CreatePlanResponse>("POST", path, request);
    return this.plan(created.plan_id as string);
  }

  async #set(kind: string, name: string, action: string, body: object): Promise<void> {
    await this.request("POST", `/${kind}/${inPath(name, "name")}/${action}`, { body, isRepeatable: true });
  }

  async *#list<Item>(path: string, field: string, cursor: string, filter: Query = {}): AsyncGenerator<Item> {
    const query: Query = { limit: 1000, ...filter };
    do {
      const page = await this.request<Record<string, unknown>>("GET", path, { query });
      yield* page[field] as Item[];
      query[cursor] = page[`next_${cursor}`] as string | undefined;
    } while (query[cursor]);
  }
}

const PLAN_OPTIONS = optionsOf<PlanOptions>()(["params", "targets", "noCache", "title", "unique", "idempotencyKey"]);
const DEFINE_OPTIONS = optionsOf<OptionsAt<Client["definePlan"], 1>>()(["name"]);
const STATS_OPTIONS = optionsOf<OptionsAt<Client["getTypeStats"], 0>>()(["period", "type"]);
const DRAIN_OPTIONS = optionsOf<OptionsAt<Client["drainWorkerVersion"], 1>>()(["undrain"], { refusesFalse: true });
const MOVE_RUNS_OPTIONS = optionsOf<OptionsAt<Client["moveRuns"], 0>>()(["version", "toVersion", "type"]);
const PERIOD = optionsOf<OptionsAt<Client["triggerSchedule"], 1>>()(["from", "to"]);
const EVENT = optionsOf<OptionsAt<Client["publish"], 1>>()(["subject", "data"]);
const WHOLE: OptionSet = { names: [], advice: "the call deletes all that has this name" };

/** The node checks the fields of a plan's document. */
function planParameter(plan: unknown): Parameter {
  return "file" in Object(plan) ? { names: ["file"] } : "plan";
}

function actionParameter(action: unknown): Parameter {
  if ("plan" in Object(action)) return { names: ["plan"] };
  if ("definition" in Object(action)) return { names: ["definition", "params"] };
  return { names: ["task", "input", "options"], nested: { options: TASK_OPTIONS } };
}

checkMethods("client", Client, {
  request: promises("method", "path", REQUEST_OPTIONS),
  submit: promises("target", "input", TASK_OPTIONS),
  submitArray: promises("target", ITEMS, ARRAY_OPTIONS),
  handle: takes("taskId", "task"),
  keyed: takes("target", "key", "input", TASK_OPTIONS),
  getTask: promises("taskId"),
  findTask: promises("uniqueKey"),
  createTaskToken: promises("taskId", TOKEN_OPTIONS),
  waitForTask: promises("taskId", WAIT_OPTIONS),
  listTasks: yields("filter"),
  listParked: yields("filter"),
  listFailureGroups: promises("filter"),
  getTypeStats: promises(STATS_OPTIONS),
  listWorkerVersions: promises(),
  drainWorkerVersion: promises("version", DRAIN_OPTIONS),
  moveRuns: promises(MOVE_RUNS_OPTIONS),
  submitPlan: promises("plan", PLAN_OPTIONS),
  submitPlanFile: promises("file", PLAN_OPTIONS),
  forecastPlan: { ...promises(), parameters: (args) => [planParameter(args[0]), PLAN_OPTIONS] },
  plan: takes("planId"),
  listPlans: yields("filter"),
  definePlan: { ...promises(), parameters: (args) => [planParameter(args[0]), DEFINE_OPTIONS] },
  runDefinition: promises("definition", PLAN_OPTIONS),
  getDefinition: promises("definition"),
  listDefinitions: yields(),
  listDefinitionRuns: yields("definition"),
  deleteDefinition: promises("name", WHOLE),
  setSchedule: { ...promises(), parameters: (args) => ["name", specs.SCHEDULE_OPTIONS, actionParameter(args[2])] },
  getSchedule: promises("name"),
  listSchedules: yields(),
  pauseSchedule: promises("name", "message"),
  resumeSchedule: promises("name"),
  triggerSchedule: promises("name", PERIOD),
  deleteSchedule: promises("name"),
  setLimit: promises("name", specs.LIMIT_OPTIONS),
  getLimit: promises("name"),
  listLimits: yields(),
  holdLimit: promises("name", "duration", "key"),
  deleteLimit: promises("name", WHOLE),
  setQueue: promises("name", specs.QUEUE_OPTIONS),
  listQueues: yields(),
  pauseQueue: promises("name", "message"),
  resumeQueue: promises("name"),
  events: yields(EVENT_OPTIONS),
  lastCursor: promises(),
  publish: promises("name", EVENT),
});

let defaultClient: Client | undefined;

/** The client that task functions and workers use by default. Unless one was set, it reads the environment. */
export function getClient(): Client {
  checkArguments("getClient", arguments, takes());
  defaultClient ??= new Client();
  return defaultClient;
}

/** The client of a task function's app, or else the default one. */
export function clientOf(task: TaskRef | undefined): Client {
  return (task?.app?.client() as Client | undefined) ?? getClient();
}

/**
 * Replaces the default client, which an app without connection options also uses. Call it before the first submit, and
 * before a worker starts. `undefined` makes the next use read the environment again.
 */
export function setClient(client: Client | undefined): void {
  checkArguments("setClient", arguments, takes("client"));
  defaultClient = client;
}
