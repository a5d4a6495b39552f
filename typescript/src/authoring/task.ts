import { checkMethods, NEEDS_UNITS, promises, takes } from "../base/arguments.js";
import { type Client, clientOf } from "../client/client.js";
import type { Handle } from "../client/handle.js";
import type { KeyedHandle, KeyedOptions } from "../client/keyed.js";
import { uniqueKeyOf } from "../base/defaults.js";
import { deleted } from "../base/deleted.js";
import type { DurationText, WithUnits } from "../base/duration.js";
import { invalid } from "../base/errors.js";
import {
  ARRAY_OPTIONS,
  type ArrayOptions,
  ITEMS,
  type Items,
  TASK_OPTIONS,
  type TaskOptions,
} from "../base/options.js";
import type { AppRules, TaskConfig, TaskRef, types, WorkflowOptions } from "../base/target.js";
import type { Context } from "./context.js";
import { DIRECT_OPTIONS, directCaller, type DirectOptions } from "./direct.js";

/** The code of a task or workflow. It gets the payload, and returns the result. */
export type Handler<Input, Output, Ctx = Context> = (input: Input, ctx: Ctx) => Output | PromiseLike<Output>;

export const WORKFLOW_DEFAULTS = { onChange: "strict", keepLimits: true } as const;

function checkChoice(field: keyof WorkflowOptions, value: unknown, choices: readonly unknown[]): void {
  if (value === undefined || choices.includes(value)) return;
  if (field === "onChange" && value === "warn") throw deleted('onChange: "warn"');
  throw invalid(field, `must be ${choices.map((choice) => JSON.stringify(choice)).join(" or ")}, got ${String(value)}`);
}

/** A task or workflow, defined once for its callers and its workers. `app.task` and `app.workflow` return one. */
export class TaskFunction<Input, Result, Parsed = Input, Output = Result, Ctx = never>
  implements TaskRef<Input, Result>
{
  readonly options: TaskOptions;
  readonly config: TaskRef["config"];
  /** @hidden */
  declare readonly [types]?: (input: Input) => Result;

  constructor(
    /** The name by which nodes route tasks to workers. It includes the app's prefix, as in `shop.ship`. */
    readonly type: string,
    config: TaskConfig<Input, Result, Parsed, Output> & WorkflowOptions,
    /** The code that a worker runs; undefined if the function is only declared. To call it in a test, use `invoke`. */
    readonly handler: Handler<Parsed, Output, Ctx> | undefined,
    /** The client, submit hooks and key prefix that the function gets from its app. */
    readonly app: AppRules<Client>,
  ) {
    const { input, output, retryIf, onChange, keepLimits, ...options } = config;
    checkChoice("onChange", onChange, ["fail", "strict"]);
    checkChoice("keepLimits", keepLimits, [true, false]);
    this.config = { input, output, retryIf, onChange, keepLimits } as TaskRef["config"];
    this.options = options as TaskOptions;
  }

  /** @internal */
  get [NEEDS_UNITS](): boolean {
    return true;
  }

  /** The same function with a handler. Pass it to `app.add` in the worker, or to `invoke` as a stand-in. */
  implement(handler: Handler<Parsed, Output, Ctx>): TaskFunction<Input, Result, Parsed, Output, Ctx> {
    const config = { ...this.config, ...this.options } as TaskConfig<Input, Result, Parsed, Output>;
    return new TaskFunction(this.type, config, handler, this.app);
  }

  /** Creates a task, and resolves once it is durable. */
  submit(input: Input, options?: WithUnits<TaskOptions>): Promise<Handle<Result, DurationText>> {
    return clientOf(this).submit(this, input, options);
  }

  /** Creates a task, and waits for its result. */
  async run(input: Input, options?: WithUnits<TaskOptions>): Promise<Result> {
    return (await this.submit(input, options)).result();
  }

  /**
   * For unit tests: runs the handler here, once, without a node. Steps and children run in place, and waits are skipped.
   * To create a task, use `submit` or `run`.
   *
   * The task and each child get one attempt. Steps are retried without a pause. Limits, delays and the task's
   * timeouts are ignored, and `outputs` are not stored. Options and inputs are checked against a node's default
   * limits, but results and messages are not. A child is refused if another holds its unique key, even with `replace`
   * or `lasting: waiting`. The runs that keyed messages start have separate keys.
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
  submitArray(items: Items<Input>, options?: WithUnits<ArrayOptions>): Promise<Handle<Result[], DurationText>> {
    return clientOf(this).submitArray(this, items, options);
  }

  /** Addresses the task that holds a unique key. The first signal or request starts one with this input. */
  keyed(key: string, input: Input, options?: WithUnits<KeyedOptions>): KeyedHandle<Result, DurationText> {
    return clientOf(this).keyed(this, key, input, options);
  }

  /** Finds a task of this kind again. */
  handle(taskId: string): Handle<Result, DurationText> {
    return clientOf(this).handle(taskId, this);
  }

  /** Finds the task of this kind that holds a unique key now; undefined if there is none. */
  async find(key: string): Promise<Handle<Result, DurationText> | undefined> {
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
