// biome-ignore-all lint/complexity/noArguments: checkArguments also needs those that have no parameter
import { inspect } from "node:util";
import type { TaskContext, WorkflowContext } from "../authoring/context.js";
import { PlanBuilder, type PlanFields } from "../authoring/plan_builder.js";
import { type Handler, TaskFunction, WORKFLOW_DEFAULTS } from "../authoring/task.js";
import {
  checkArguments,
  checkMethods,
  NEEDS_UNITS,
  type OptionSet,
  optionsOf,
  type Signature,
  takes,
} from "../base/arguments.js";
import { type DurationText, milliseconds, type WithUnits } from "../base/duration.js";
import { stated } from "../base/defaults.js";
import { deleted } from "../base/deleted.js";
import { invalid } from "../base/errors.js";
import { alwaysShowAdvice } from "../base/logger.js";
import { TASK_OPTIONS } from "../base/options.js";
import { checkSubmitHook, type Submission, type SubmitHook } from "../base/submit_hooks.js";
import { APP, type AppSender, type TaskConfig, type TaskRef, type WorkflowOptions } from "../base/target.js";
import type { Stored } from "../base/values.js";
import { Client, getClient } from "../client/client.js";
import { CLIENT_OPTIONS, type ClientOptions } from "../http/settings.js";
import { isInsideTask } from "./executing.js";
import { ADD, CLIENT, Worker, WORKER_OPTIONS, type WorkerOptions } from "./worker.js";

/** The options of an app: those of its worker and its client. */
export interface HiveOptions extends WithUnits<Omit<WorkerOptions, "name" | "tasks">>, Omit<ClientOptions, "timeout"> {
  /**
   * @deprecated It has no effect. Remove it.
   * @hidden
   */
  edition?: 2028;
  /** More functions to run, such as those of a library's app. */
  tasks?: readonly TaskRef[];
  /** The worker's `name`, which is unique in the cluster. */
  workerName?: string;
  /** How long a submit or a message waits for a node. Default: 5 s, but the client's timeout inside a task. */
  submitTimeout?: DurationText;
}

const HIVE_OPTIONS = optionsOf<HiveOptions>()(
  [
    "edition", "workerName", "submitTimeout",
    ...WORKER_OPTIONS.names.filter((name) => name !== "name"),
    ...CLIENT_OPTIONS.names.filter((name) => name !== "timeout"),
  ],
  CLIENT_OPTIONS,
);
const SUBMIT_TIMEOUT_MS = 5000;

type Definition = [name: string, second?: TaskConfig | Handler<never, unknown>, third?: Handler<never, unknown>];

/** What callers may pass to a handler without a schema: nothing, if its input would arrive as another type. */
type Sendable<Input> = [Stored<Input>] extends [Input]
  ? Input
  : { "this input changes when it is stored as JSON, as a Date does; parse it with an input schema": never };

function checkName(name: string): void {
  if (typeof name === "string" && /^[\w-]{1,64}$/.test(name)) return;
  throw invalid("name", `must be 1 to 64 letters, digits, "-" or "_", got ${inspect(name)}`, 'write new Hive("shop")');
}

/**
 * An application: its tasks and workflows with safe defaults, the client that submits them, and the worker that runs
 * them. Nothing connects before the first submit or `run()`, so any process can import it.
 *
 *     export const app = new Hive("shop");
 *     export const ship = app.task("ship", (item: string) => `${item} is on its way`);
 *
 *     await app.run(); // in the worker
 *     await ship.run("a book"); // in any process
 */
export class Hive extends Worker {
  /** The prefix of the app's task types. `name` is the name of its worker. */
  readonly appName: string;
  readonly #clientOptions: ClientOptions | undefined;
  readonly #sender: AppSender<Client>;
  readonly #submitHooks: SubmitHook[] = [];
  readonly #types = new Set<string>();
  #client: Client | undefined;

  /**
   * Checks the options, and opens no connection. Throws `invalid_argument` for an unknown option, or if `client` is
   * combined with client options such as `url`.
   *
   * @param name The prefix of the app's task types: 1 to 64 letters, digits, `-` or `_`.
   */
  constructor(name: string, options: HiveOptions = {}) {
    checkArguments("new Hive", arguments, { ...takes("name", HIVE_OPTIONS), needsUnits: true });
    checkName(name);
    const { edition, workerName, submitTimeout, client, url, token, tokenFile, tls, logger, ...others } = options;
    if (edition !== undefined && edition !== 2028) throw deleted("edition");
    const clientOptions = { url, token, tokenFile, tls, logger };
    const [given] = Object.entries(clientOptions).find(([, value]) => value !== undefined) ?? [];
    if (given && client) throw invalid(given, "cannot be combined with client", "pass it to new Client()");
    super({ ...others, tasks: others.tasks ?? [], name: workerName });
    this.appName = name;
    alwaysShowAdvice();
    this.#client = client;
    this.#clientOptions = given ? clientOptions : undefined;
    const timeoutMs = milliseconds(submitTimeout, "submitTimeout");
    this.#sender = {
      client: () => this.client,
      submitTimeoutMs: () => timeoutMs ?? (isInsideTask() ? undefined : SUBMIT_TIMEOUT_MS),
    };
  }

  /**
   * The client of the app's functions and worker. It is `getClient()`, unless the app has client options of its own.
   * A test can assign another: `app.client = server.client`.
   */
  get client(): Client {
    if (this.#clientOptions) this.#client ??= new Client(this.#clientOptions);
    return this.#client ?? getClient();
  }

  /** Replaces the app's client. `undefined` goes back to its client options, or else to `getClient()`. */
  set client(client: Client | undefined) {
    this.#client = client;
  }

  protected override get [CLIENT](): Client {
    return this.client;
  }

  /** @hidden */
  get [NEEDS_UNITS](): boolean {
    return true;
  }

  /**
   * Defines the task `APP.NAME`. By default it gets 10 attempts over about 4 minutes, so it must be safe to repeat.
   * Its unique keys cannot clash with those of other types. For steps and waits, use {@link workflow}.
   */
  task<Input = void, Output = void>(
    name: string,
    handler: Handler<Input, Output, TaskContext>,
  ): TaskFunction<Sendable<Input>, Stored<Output>, Input, Output, TaskContext>;
  /** The same with schemas and options. Without a handler, it declares a task that is implemented elsewhere. */
  task<Parsed = void, Output = void, Input = Sendable<Parsed>, Result = Stored<Output>>(
    name: string,
    config?: TaskConfig<Input, Result, Parsed, Output>,
    handler?: Handler<Parsed, Output, TaskContext>,
  ): TaskFunction<Input, Result, Parsed, Output, TaskContext>;
  task(...definition: unknown[]): unknown {
    return this.#define("task", definition as Definition);
  }

  /**
   * Defines the workflow `APP.NAME`: a function that records its steps, and continues after a crash, a deployment or a
   * long wait. Put every effect into `ctx.step`. A workflow that calls `ctx.serve` is an entity.
   *
   * A run records the whole output of a schema for its input, a signal or a result, so a replay sees the same defaults.
   * The records are journal entries named `ctx.seen:...`, so do not use a secret as a schema's default. A parameter's
   * default, as in `({ apiKey = KEY }, ctx) => ...`, is not recorded, and a new value reaches the open runs.
   *
   * A submit, signal or request outside a step parks the run, unless it has its own idempotency key. That key must be
   * the same in every replay, and protects only until its task is purged.
   */
  workflow<Input = void, Output = void>(
    name: string,
    handler: Handler<Input, Output, WorkflowContext>,
  ): TaskFunction<Sendable<Input>, Stored<Output>, Input, Output, WorkflowContext>;
  /** The same with schemas and options. Without a handler, it declares a workflow that is implemented elsewhere. */
  workflow<Parsed = void, Output = void, Input = Sendable<Parsed>, Result = Stored<Output>>(
    name: string,
    config?: TaskConfig<Input, Result, Parsed, Output> & WorkflowOptions,
    handler?: Handler<Parsed, Output, WorkflowContext>,
  ): TaskFunction<Input, Result, Parsed, Output, WorkflowContext>;
  workflow(...definition: unknown[]): unknown {
    return this.#define("workflow", definition as Definition);
  }

  /** Makes the worker also run this function, such as the result of `implement` or a library's task. */
  add(task: TaskRef): void {
    this[ADD](task);
  }

  /**
   * Calls `hook` in the caller's context before each call of one of the app's functions is sent. It can add labels,
   * such as the current user, and must not be async. If it throws, the caller gets the error and nothing is sent.
   * Schedules, `invoke` and calls by type name run no hook.
   */
  onSubmit(hook: (submission: Submission) => void): void {
    checkSubmitHook(hook);
    this.#submitHooks.push(hook);
  }

  /** Begins a plan that uses the app's client. Add steps with `call` and `map`, and start it with `submit`. */
  plan(name: string, fields?: PlanFields): PlanBuilder {
    return Object.assign(new PlanBuilder(name, fields), { [APP]: this.#sender });
  }

  #define(kind: "task" | "workflow", [name, second, third]: Definition): TaskRef {
    const [given, handler] = typeof second === "function" ? [{}, second] : [second ?? {}, third];
    const { prefix = true, ...config }: TaskConfig = given;
    if (typeof name !== "string" || !name) throw invalid("name", `must be a string that names the ${kind}`);
    if (typeof prefix !== "boolean") throw invalid("prefix", "must be true or false");
    const type = prefix ? `${this.appName}.${name}` : name;
    const defaults = kind === "workflow" ? WORKFLOW_DEFAULTS : {};
    this.#types.add(type);
    const task = new TaskFunction(type, { ...defaults, ...stated(config) }, handler as Handler<unknown, unknown>, {
      ...this.#sender,
      kind,
      name,
      submitHooks: this.#submitHooks,
      prefixesKeys: prefix && kind === "task",
      lacks: (other) => other.startsWith(`${this.appName}.`) && !this.#types.has(other),
    });
    if (handler !== undefined) this[ADD](task);
    return task;
  }
}

const CONFIG = optionsOf<TaskConfig>()([...TASK_OPTIONS.names, "input", "output", "retryIf", "prefix"], TASK_OPTIONS);
const WORKFLOW_CONFIG = optionsOf<TaskConfig & WorkflowOptions>()([...CONFIG.names, "onChange", "keepLimits"], CONFIG);

const LATE_OPTIONS = { names: [], refusesFalse: true, advice: "put the options before the function" };
const SHORT_FORM = ["name", "handler", LATE_OPTIONS];

function defines(config: OptionSet): Signature {
  return { parameters: (args) => (typeof args[1] === "function" ? SHORT_FORM : ["name", config, "handler"]) };
}

checkMethods("app", Hive, {
  task: defines(CONFIG),
  workflow: defines(WORKFLOW_CONFIG),
  add: takes("task"),
  onSubmit: takes("hook"),
  plan: takes("name", "fields"),
});
