import type { Context } from "../authoring/context.js";
import { NEEDS_UNITS } from "../base/arguments.js";
import type { Logger } from "../http/settings.js";
import { failureOf } from "../reports/failures.js";
import { describe } from "./failure_log.js";
import type { Around } from "./services.js";

interface Hooked {
  context: Context;
  logger: Logger;
  call(): Promise<unknown>;
  /** Whether the task completes if the hook returns this value. */
  completesWith(value: unknown): boolean;
}

/** Calls a handler within the worker's `around` hook, which can swallow its error only outside an app. */
export async function callWithin(around: Around, { context, logger, call, completesWith }: Hooked): Promise<unknown> {
  let thrown: { error: unknown } | undefined;
  const value = await around(context, () => {
    thrown = undefined;
    return call().catch((error) => {
      thrown = { error };
      throw error;
    });
  });
  if (thrown && completesWith(value)) {
    if (Reflect.get(context, NEEDS_UNITS)) throw thrown.error;
    const text = `the around hook swallowed an error, so the task completes ${describe(context)}`;
    logger.warn(`${text}: ${failureOf(thrown.error).message}; throw it again to fail the task`);
  }
  return value;
}
