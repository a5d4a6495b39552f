import type { WithUnits } from "./duration.js";
import { invalid } from "./errors.js";
import type { TaskOptions } from "./options.js";
import type { SubmitHooks } from "./submit_hooks.js";
import type { Schema } from "./values.js";

/** The options that only a workflow has. */
export interface WorkflowOptions {
  /**
   * Code that no longer fits the journal parks the run. With `"fail"`, changed arguments only give a warning, and
   * timers outside steps are allowed. Default: `"strict"`.
   */
  onChange?: "fail" | "strict";
  /** The run keeps its units of concurrency limits while it waits. Default: true. */
  keepLimits?: boolean;
}

/** The schemas and default options of a task function. */
export interface TaskConfig<Input = unknown, Result = unknown, Parsed = Input, Output = Result>
  extends Omit<WithUnits<TaskOptions>, "unique"> {
  /** With false, the type and the unique keys get no prefix, so a function that moves into the app keeps them. */
  prefix?: boolean;
  /** Without a key, these settings apply to each key that a call or `keyed` gives, as in `{ lasting: "always" }`. */
  unique?: Partial<TaskOptions["unique"]>;
  /** Checks the payload at the caller, and parses it for the handler. */
  input?: Schema<Input, Parsed>;
  /** Checks the result at the worker, and parses it for the caller. */
  output?: Schema<Output, Result>;
  /** Whether an error other than a TaskError is retried. By default it is, unless it says that a request was wrong. */
  retryIf?: (error: unknown) => boolean;
}

/** How an app reaches its nodes. `Client` belongs to a higher layer. */
export interface AppSender<Client = unknown> {
  client(): Client;
  /** How long a submit or a message may wait for a node right now. Undefined: as long as any call of the client. */
  submitTimeoutMs(): number | undefined;
}

/** What an app decides for one of its functions. */
export interface AppRules<Client = unknown> extends AppSender<Client>, SubmitHooks {
  readonly kind: "task" | "workflow";
  /** The function's type without the app's prefix. */
  readonly name: string;
  /** Whether the function's type goes before its unique keys. */
  readonly prefixesKeys: boolean;
  /** Whether a type has the app's prefix, although the app does not declare it. */
  lacks(type: string): boolean;
}

/** The property in which an app's plan has its {@link AppSender}. */
export const APP = Symbol("hive.app");

export declare const types: unique symbol;

/** What clients, plans and workers need of a task function. */
export interface TaskRef<Input = never, Result = unknown> {
  /** The name by which nodes route tasks to workers. It includes the app's prefix, as in `shop.ship`. */
  readonly type: string;
  /** The task options that were declared with the function. A call's own options override them. */
  readonly options: TaskOptions;
  /** The client, submit hooks and key prefix that the function gets from its app; undefined for a type's name. */
  readonly app?: AppRules;
  /** The declared settings that are not task options: the schemas, `retryIf` and those of a workflow. */
  readonly config: Pick<TaskConfig, "input" | "output" | "retryIf"> & WorkflowOptions;
  /** The code that a worker runs; undefined if the function is only declared, and implemented elsewhere. */
  // biome-ignore lint/suspicious/noExplicitAny: it is a Context, which belongs to a higher layer
  readonly handler: ((input: never, ctx: any) => unknown) | undefined;
  /** @hidden Only for the type checker. */
  readonly [types]?: (input: Input) => Result;
}

/** A task function, or the name of a type. */
export type Target<Input, Result> = TaskRef<Input, Result> | string;

export function isWorkflow({ app }: TaskRef): boolean {
  return app?.kind === "workflow";
}

/** A task function as it is, or a type as a task function without schemas and options. */
export function refOf(target: Target<never, unknown>): TaskRef {
  if (typeof target === "string") return { type: target, options: {}, config: {}, handler: undefined };
  if (!target?.config) throw invalid("task", "must be a task function or the name of a type", "use app.task");
  return target;
}
