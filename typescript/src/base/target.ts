import { invalid } from "./errors.js";
import type { TaskOptions } from "./options.js";
import type { SubmitHooks } from "./submit_hooks.js";
import type { Schema } from "./values.js";

/** How a worker runs a task that records steps. `task` and `workflow` differ only in these defaults. */
export interface DurableOptions {
  /**
   * What happens if the code no longer fits the journal. `"warn"` logs it and goes on. Under `"fail"` it is a bug, but
   * changed arguments only give a warning. Under `"strict"` those are a bug too, and so are timers outside steps.
   * Default: `"warn"` for a task, `"strict"` for a workflow.
   */
  onChange?: "warn" | "fail" | "strict";
  /**
   * What a bug, such as an uncaught TypeError, does to the task. A parked task keeps its journal and children, and is
   * retried until the code is fixed. Default: `"fail"` for a task, `"park"` for a workflow.
   */
  onBug?: "fail" | "park";
  /**
   * A cancel is final, and no step outlives the function: its end awaits the steps that nobody has awaited, and cancels
   * the others. Default: true for a workflow.
   */
  structured?: boolean;
  /** The task keeps its units of concurrency limits while it waits. Default: true for a workflow. */
  keepLimits?: boolean;
}

/** The schemas and default options of a task function. */
export interface TaskConfig<Input = unknown, Result = unknown, Parsed = Input, Output = Result>
  extends TaskOptions,
    DurableOptions {
  /** Checks the payload at the caller, and parses it for the handler. */
  input?: Schema<Input, Parsed>;
  /** Checks the result at the worker, and parses it for the caller. */
  output?: Schema<Output, Result>;
  /** Whether an error other than a TaskError is retried. By default it is, unless it says that a request was wrong. */
  retryIf?: (error: unknown) => boolean;
}

/** An app's edition, and how it reaches its nodes. `Client` belongs to a higher layer. */
export interface AppSender<Client = unknown> {
  /** Decides on the rules that came after edition 2027. It is optional, because release 1.3.0 lacks it. */
  readonly edition?: number;
  client(): Client;
  /** How long a submit or a message may wait for a node right now. Undefined: as long as any call of the client. */
  submitTimeoutMs(): number | undefined;
}

/** What an app decides for one of its functions. */
export interface AppRules<Client = unknown> extends AppSender<Client>, SubmitHooks {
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
  /** The name by which nodes route tasks to workers. In an app it includes the prefix, as in `shop.ship`. */
  readonly type: string;
  /** The task options that were declared with the function. A call's own options override them. */
  readonly options: TaskOptions;
  /** The client, submit hooks and key prefix that the function gets from its app; undefined outside an app. */
  readonly app?: AppRules;
  /** The declared settings that are not task options: the schemas, `retryIf` and the {@link DurableOptions}. */
  readonly config: Pick<TaskConfig, "input" | "output" | "retryIf" | keyof DurableOptions>;
  /** The code that a worker runs; undefined if the function is only declared, and implemented elsewhere. */
  // biome-ignore lint/suspicious/noExplicitAny: it is a Context, which belongs to a higher layer
  readonly handler: ((input: never, ctx: any) => unknown) | undefined;
  /** @hidden Only for the type checker. */
  readonly [types]?: (input: Input) => Result;
}

/** A task function, or the name of a type. */
export type Target<Input, Result> = TaskRef<Input, Result> | string;

/** Whether a task function has any option of a workflow. */
export function isWorkflow({ config }: TaskRef): boolean {
  return config.onChange === "strict" || config.onBug === "park" || Boolean(config.structured || config.keepLimits);
}

/** Whether the edition's checks and rules apply to a task function. */
export function hasEdition({ app }: TaskRef): boolean {
  return app !== undefined;
}

/** A task function as it is, or a type as a task function without schemas and options. */
export function refOf(target: Target<never, unknown>): TaskRef {
  if (typeof target === "string") return { type: target, options: {}, config: {}, handler: undefined };
  if (!target?.config) throw invalid("task", "must be a task function or the name of a type", "create it with task()");
  return target;
}
