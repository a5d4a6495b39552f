import { invalid } from "./errors.js";
import type { TaskOptions } from "./options.js";
import type { Schema } from "./values.js";

/** The schemas and default options of a task function. */
export interface TaskConfig<Input = unknown, Result = unknown, Parsed = Input, Output = Result> extends TaskOptions {
  /** Checks the payload at the caller, and parses it for the handler. */
  input?: Schema<Input, Parsed>;
  /** Checks the result at the worker, and parses it for the caller. */
  output?: Schema<Output, Result>;
  /** Whether an error other than a TaskError is retried. By default it is, unless it says that a request was wrong. */
  retryIf?: (error: unknown) => boolean;
  /** What a durable function does when it starts new work but has skipped recorded entries. Default: `"warn"`. */
  onChange?: "warn" | "fail";
}

export declare const types: unique symbol;

/** What clients, plans and workers need of a task function. */
export interface TaskRef<Input = never, Result = unknown> {
  readonly type: string;
  readonly options: TaskOptions;
  readonly config: Pick<TaskConfig, "input" | "output" | "retryIf" | "onChange">;
  // biome-ignore lint/suspicious/noExplicitAny: it is a Context, which belongs to a higher layer
  readonly handler: ((input: never, ctx: any) => unknown) | undefined;
  /** Only for the type checker. */
  readonly [types]?: (input: Input) => Result;
}

/** A task function, or the name of a type. */
export type Target<Input, Result> = TaskRef<Input, Result> | string;

/** A task function as it is, or a type as a task function without schemas and options. */
export function refOf(target: Target<never, unknown>): TaskRef {
  if (typeof target === "string") return { type: target, options: {}, config: {}, handler: undefined };
  if (!target?.config) throw invalid("task", "must be a task function or the name of a type", "create it with task()");
  return target;
}
