// The actions of the features for workflows, for the TypeScript driver.
import { existsSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import { StepFailed, TaskCanceledError, TaskFailedError, TaskStoppedError } from "../../../typescript/dist/index.js";
import { POLL_MS, perform } from "./basic_actions.mjs";
import { integer, requestCall, ServiceError } from "./message_actions.mjs";

/** The first value of a `try` that has caught this error. Throws the errors that it does not catch. */
function caught(error) {
  if (error instanceof TaskCanceledError || error instanceof TaskStoppedError) return "canceled";
  if (error.name === "AbortError") return "canceled"; // inside a step
  if (error instanceof ServiceError) return `${error.name} ${error.code} ${error.message.slice(0, 50)}`;
  if (!(error instanceof StepFailed || error instanceof TaskFailedError)) throw error;
  return error.errorType === "StepTimeout" ? "timed out" : "failed";
}

/** `handlers` has all actions of the attempt, including these. */
export function workflowActions(ctx, folder, handlers) {
  const handles = new Map();
  const run = (actions = []) => perform(handlers, actions);
  return {
    note_key: () => handlers.note(ctx.stepKey),
    changed: async (guard) => run((await ctx.changed(guard.name)) ? guard.then : guard.else),
    start({ as, action }) {
      const [[name, argument]] = Object.entries(action);
      handles.set(as, ctx.start(name === "request" ? requestCall(ctx, argument) : handlers[name](argument)));
    },
    branch({ as, actions }) {
      const branch = ctx.start(() => run(actions));
      handles.set(as, branch);
    },
    await: (name) => handles.get(name).result(),
    async first(names) {
      const winner = await ctx.first(names.map((name) => handles.get(name)));
      return names.find((name) => handles.get(name) === winner);
    },
    cancel: (name) => handles.get(name).cancel(),
    id: (name) => handles.get(name).id(),
    send: ({ to, signal, value }) => handles.get(to).signal(signal, value),
    shield: (actions) => ctx.shield(() => run(actions)),
    undo({ step, actions }) {
      const undo = () => run(step.actions);
      return ctx.undo(step.name, undo, () => run(actions));
    },
    async try(block) {
      try {
        return await run(block.actions);
      } catch (error) {
        return [caught(error), ...(await run(block.catch))];
      } finally {
        await run(block.finally);
      }
    },
    async linger(gate) {
      await handlers.wait(gate).catch(() => {});
      while (!existsSync(`${folder}/${gate}`)) await sleep(POLL_MS);
    },
    throw(message) {
      throw new Error(message);
    },
    mistake(message) {
      throw new TypeError(message);
    },
    number: (name) => ctx.signal(name, { schema: integer }),
    timer: (ms) => sleep(ms),
  };
}
