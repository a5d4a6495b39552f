// The actions for requests, published state, streams, entities and typed errors, for the TypeScript driver.
import { perform } from "./basic_actions.mjs";

export const integer = {
  "~standard": {
    version: 1,
    vendor: "conformance",
    validate: (value) => (Number.isInteger(value) ? { value } : { issues: [{ message: "must be an integer" }] }),
  },
};

/** Undefined stays undefined, so that a missing option gets its default. */
export const duration = (ms) => (ms === undefined ? undefined : `${ms}ms`);

/** The class that a step lists in `raises`. */
export class ServiceError extends Error {
  constructor({ message, code }) {
    super(message);
    this.name = new.target.name;
    this.code = code;
  }
}

class QuotaError extends ServiceError {}

/** The journal call of a `request` action. */
export function requestCall(ctx, { name, timeout_ms, is_number }) {
  return ctx.request(name, { timeout: duration(timeout_ms), schema: is_number ? integer : undefined });
}

/** `handlers` has the attempt's other actions. This replaces its `await`, which can now give a request. */
export function messageActions(ctx, initialState, handlers) {
  const awaitHandle = handlers.await;
  let latest;
  const take = (result) => {
    if (typeof result?.reply !== "function") return result ?? undefined;
    latest = result;
    return result.value ?? undefined;
  };
  const handlerOf = (name) => async (state, actions) => {
    state.push(name);
    await perform(handlers, actions);
    return state;
  };
  return {
    request: async (request) => take(await requestCall(ctx, request)),
    await: async (name) => take(await awaitHandle(name)),
    reply: async (value) => void (await latest.reply(value)),
    reject: async (message) => void (await latest.reject(message)),
    publish_value: ({ name, value }) => ctx.publish(name, value),
    emit: (value) => ctx.emit(value),
    emit_text: (what) => ctx.emit(handlers.repeat(what)),
    batch: ({ name, max_wait_ms, quiet_ms, max_size, timeout_ms }) =>
      ctx.batch(name, {
        maxWait: duration(max_wait_ms),
        quiet: duration(quiet_ms),
        maxSize: max_size,
        timeout: duration(timeout_ms),
      }),
    serve({ idle_ms, restart_every }) {
      const options = { idle: duration(idle_ms), restartEvery: restart_every };
      return ctx.serve(initialState, { left: handlerOf("left"), right: handlerOf("right") }, options);
    },
    should_restart: () => ctx.shouldRestart,
    async loop({ times, actions }) {
      for (let round = 0; round < times; round++) await perform(handlers, actions);
    },
    raise({ message, code, times = 1 }) {
      throw new QuotaError({ message: message.repeat(times), code });
    },
  };
}
