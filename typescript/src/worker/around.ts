import type { Context } from "../authoring/context.js";
import type { Around } from "./services.js";

interface Hooked {
  context: Context;
  call(): Promise<unknown>;
  /** Whether the task completes if the hook returns this value. */
  completesWith(value: unknown): boolean;
}

/** Calls a handler within the worker's `around` hook, which cannot swallow its error. */
export async function callWithin(around: Around, { context, call, completesWith }: Hooked): Promise<unknown> {
  let thrown: { error: unknown } | undefined;
  const value = await around(context, () => {
    thrown = undefined;
    return call().catch((error) => {
      thrown = { error };
      throw error;
    });
  });
  if (thrown && completesWith(value)) throw thrown.error;
  return value;
}
