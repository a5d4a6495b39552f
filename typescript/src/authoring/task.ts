// biome-ignore-all lint/complexity/noArguments: checkArguments also needs those that have no parameter
import {
  checkArguments,
  checkMethods,
  NEEDS_UNITS,
  optionsOf,
  promises,
  type Signature,
  takes,
} from "../base/arguments.js";
import { type Client, clientOf } from "../client/client.js";
import type { Handle } from "../client/handle.js";
import type { KeyedHandle, KeyedOptions } from "../client/keyed.js";
import { uniqueKeyOf } from "../base/edition.js";
import { invalid } from "../base/errors.js";
import {
  ARRAY_OPTIONS,
  type ArrayOptions,
  ITEMS,
  type Items,
  TASK_OPTIONS,
  type TaskOptions,
} from "../base/options.js";
import type { AppRules, DurableOptions, TaskConfig, TaskRef, types } from "../base/target.js";
import type { Stored } from "../base/values.js";
import type { Context } from "./context.js";
import { DIRECT_OPTIONS, directCaller, type DirectOptions } from "./direct.js";

/** The code of a task. It gets the payload, and returns the result. */
export type Handler<Input, Output> = (input: Input, ctx: Context) => Output | PromiseLike<Output>;

export const WORKFLOW_DEFAULTS = { onChange: "strict", onBug: "park", structured: true, keepLimits: true } as const;

function checkChoice(field: keyof DurableOptions, value: unknown, choices: readonly unknown[]): void {
  if (value === undefined || choices.includes(value)) return;
  throw invalid(field, `must be ${choices.map((choice) => JSON.stringify(choice)).join(" or ")}, got ${String(value)}`);
}

/** A kind of task, defined once for its callers and its workers. Create one with {@link task}. */
export class TaskFunction<Input, Result, Parsed = Input, Output = Result> implements TaskRef<Input, Result> {
  readonly options: TaskOptions;
  readonly config: TaskRef["config"];
  /** @hidden */
  declare readonly [types]?: (input: Input) => Result;

  constructor(
    /** The name by which nodes route tasks to workers. In an app it includes the prefix, as in `shop.ship`. */
    readonly type: string,
    config: TaskConfig<Input, Result, Parsed, Output>,
    /** The code that a worker runs; undefined if the function is only declared. To call it in a test, use `invoke`. */
    readonly handler: Handler<Parsed, Output> | undefined,
    /** The client, submit hooks and key prefix that the function gets from its app; undefined outside an app. */
    readonly app?: AppRules<Client>,
  ) {
    if (typeof type !== "string" || !type) throw invalid("type", "must be a string that names the task");
    const { input, output, retryIf, onChange, onBug, structured, keepLimits, ...options } = config;
    if (app) checkChoice("onChange", onChange, ["warn", "fail", "strict"]);
    checkChoice("onBug", onBug, ["fail", "park"]);
    checkChoice("structured", structured, [true, false]);
    checkChoice("keepLimits", keepLimits, [true, false]);
    this.config = { input, output, retryIf, onChange, onBug, structured, keepLimits };
    this.options = options;
  }

  /** @internal */
  get [NEEDS_UNITS](): boolean {
    return this.app !== undefined;
  }

  /** The same task with a handler. Callers then need not import the worker's code. */
  implement(handler: Handler<Parsed, Output>): TaskFunction<Input, Result, Parsed, Output> {
    const config = { ...this.config, ...this.options } as TaskConfig<Input, Result, Parsed, Output>;
    return new TaskFunction(this.type, config, handler, this.app);
  }

  /** Creates a task with the default client. Resolves once it is durable. */
  submit(input: Input, options?: TaskOptions): Promise<Handle<Result>> {
    return clientOf(this).submit(this, input, options);
  }

  /** Creates a task, and waits for its result. */
  async run(input: Input, options?: TaskOptions): Promise<Result> {
    return (await this.submit(input, options)).result();
  }

  /**
   * For unit tests: runs the handler here, once, without a node. Steps and children run in place, and waits are skipped.
   * To create a task, use `submit` or `run`.
   *
   * The task and each child get one attempt. Steps are retried without a pause. Limits, delays and the task's
   * timeouts are ignored, and `outputs` are not stored. From edition 2028, options and inputs are checked against a
   * node's default limits, but results and messages are not. A child is refused if another holds its unique key,
   * even with `replace` or `lasting: waiting`. The runs that keyed messages start have separate keys.
   *
   * Where a failing step or child would park the run on a node, this throws an error that says so, and runs no undo. A
   * child's first retryable error counts as such a failure.
   *
   * A canceled child is stopped without its cleanup steps. Detached children run as far as they can, and delayed
   * messages that are not due by the end are dropped. The call fails if it needs a child plan or input files, or
   * waits without a timeout for a signal or an approval that you did not supply. `ctx.files`, `submit` and `run`
   * still need a node.
   *
   * Time is skipped only while nothing runs, so to test a long deadline, race it against a child that sleeps longer
   * with `ctx.sleep`. If you use fake timers, leave `setImmediate` and `queueMicrotask` real.
   *
   * In a workflow on a worker, this throws outside a step, and inside a step if it would skip a wait. In a task, it
   * skips the wait and logs a warning.
   */
  invoke(input: Input, options?: DirectOptions): Promise<Result> {
    return directCaller(this, input, options) as Promise<Result>;
  }

  /** Creates an array, which runs the task once for each item. */
  submitArray(items: Items<Input>, options?: ArrayOptions): Promise<Handle<Result[]>> {
    return clientOf(this).submitArray(this, items, options);
  }

  /** Addresses the task that holds a unique key. The first signal or request starts one with this input. */
  keyed(key: string, input: Input, options?: KeyedOptions): KeyedHandle<Result> {
    return clientOf(this).keyed(this, key, input, options);
  }

  /** Finds a task of this kind again. */
  handle(taskId: string): Handle<Result> {
    return clientOf(this).handle(taskId, this);
  }

  /** Finds the task of this kind that holds a unique key now; undefined if there is none. */
  async find(key: string): Promise<Handle<Result> | undefined> {
    if (typeof key !== "string" || !key) throw invalid("key", "must be the string that the option unique was given");
    const found = await clientOf(this).findTask(uniqueKeyOf(this, key));
    return found?.spec.type === this.type ? this.handle(found.id) : undefined;
  }
}

checkMethods("task", TaskFunction, {
  implement: takes("handler"),
  submit: promises("input", TASK_OPTIONS),
  run: promises("input", TASK_OPTIONS),
  invoke: promises("input", DIRECT_OPTIONS),
  submitArray: promises(ITEMS, ARRAY_OPTIONS),
  keyed: takes("key", "input", TASK_OPTIONS),
  handle: takes("taskId"),
  find: promises("key"),
});

const CONFIG = optionsOf<TaskConfig & ArrayOptions>()(
  [...ARRAY_OPTIONS.names, "input", "output", "retryIf", "onChange", "onBug", "structured", "keepLimits"],
  { maps: TASK_OPTIONS.maps },
);
const DEFINITION: Signature = {
  parameters: (args) => (typeof args[1] === "function" ? ["type", "handler"] : ["type", CONFIG, "handler"]),
};

/**
 * Defines a task. Without a handler it only declares one that is implemented elsewhere, in any language:
 * `task<Input, Result>("resize")`.
 */
export function task<Input = void, Output = void>(
  type: string,
  handler: Handler<Input, Output>,
): TaskFunction<Input, Stored<Output>, Input, Output>;
export function task<Parsed = void, Output = void, Input = Parsed, Result = Stored<Output>>(
  type: string,
  config?: TaskConfig<Input, Result, Parsed, Output>,
  handler?: Handler<Parsed, Output>,
): TaskFunction<Input, Result, Parsed, Output>;
export function task(type: string, second?: TaskConfig | Handler<unknown, unknown>, third?: Handler<unknown, unknown>) {
  checkArguments("task", arguments, DEFINITION);
  return typeof second === "function"
    ? new TaskFunction(type, {}, second)
    : new TaskFunction(type, second ?? {}, third);
}

/**
 * Defines a workflow that either does what its code says, once, or stops and says why. It is {@link task} with
 * other defaults for the {@link DurableOptions}.
 */
export function workflow<Input = void, Output = void>(
  type: string,
  handler: Handler<Input, Output>,
): TaskFunction<Input, Stored<Output>, Input, Output>;
export function workflow<Parsed = void, Output = void, Input = Parsed, Result = Stored<Output>>(
  type: string,
  config?: TaskConfig<Input, Result, Parsed, Output>,
  handler?: Handler<Parsed, Output>,
): TaskFunction<Input, Result, Parsed, Output>;
export function workflow(
  type: string,
  second?: TaskConfig | Handler<unknown, unknown>,
  third?: Handler<unknown, unknown>,
) {
  checkArguments("workflow", arguments, DEFINITION);
  const [config = {}, handler] = typeof second === "function" ? [undefined, second] : [second, third];
  checkChoice("onChange", config.onChange, ["warn", "fail", "strict"]);
  const given = Object.entries(config).filter(([, value]) => value !== undefined);
  return new TaskFunction(type, { ...WORKFLOW_DEFAULTS, ...Object.fromEntries(given) }, handler);
}
