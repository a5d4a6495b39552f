import { type Context, StepFailed, TaskError } from "hive-orchestration";
import { describe, expect } from "vitest";
import { workflow } from "./declared.js";
import { flows, hang } from "./flows.js";
import { shortOnlyIf, test } from "./run_length.js";
import { sharedNode } from "./scene.js";

await sharedNode();

let constructed = 0;

class ModelError extends Error {
  readonly socket = new Map();

  constructor(
    readonly status: number,
    readonly details: unknown = { retry: [1] },
  ) {
    super(`status ${status}`);
    constructed++;
  }
}

class RateLimit extends ModelError {
  override name = "RateLimit";
}

const fail = (ctx: Context, error: unknown, raises = [ModelError, TypeError]) =>
  ctx.step("ask", () => Promise.reject(error), { raises, maxAttempts: 2 });

describe.each([false, true])("with replayAlways %s, a step with raises", (replayAlways) => {
  const test = shortOnlyIf(replayAlways);
  const start = flows(replayAlways);

  test("throws the listed class with its JSON fields, without a constructor", async () => {
    const errors = [
      new RateLimit(429),
      new TaskError("final", { isRetryable: false, cause: new ModelError(400) }),
      new ModelError(500, "x".repeat(16 << 10)),
      new RangeError("not listed"),
    ];
    const before = constructed;
    const run = await start(async (ctx) => {
      const seen = [];
      for (const error of errors) {
        const caught = await fail(ctx, error).catch((thrown) => thrown);
        seen.push(caught instanceof ModelError ? { ...caught, message: caught.message } : caught instanceof StepFailed);
      }
      return seen;
    });
    expect(await run.result()).toEqual([
      { name: "RateLimit", message: "status 429", status: 429, details: { retry: [1] } },
      { name: "Error", message: "status 400", status: 400, details: { retry: [1] } },
      true,
      true,
    ]);
    expect(constructed).toBe(before);
    expect(await run.logs()).toContain("exceed 16 KiB");
  });

  test("fails the workflow with an uncaught one, even if it is a TypeError", async () => {
    const run = await start((ctx) => fail(ctx, new TypeError("fetch failed")));
    await expect(run.result()).rejects.toMatchObject({ name: "TaskFailedError", errorType: "TypeError" });
  });

  test("throws StepFailed if its last try has timed out", async () => {
    let tries = 0;
    const run = await start((ctx) => {
      const body = () => (tries++ === 0 ? Promise.reject(new ModelError(500)) : hang(ctx)());
      return ctx.step("ask", body, { raises: [ModelError], maxAttempts: 2, timeout: "50ms" }).catch((e) => e.errorType);
    });
    expect(await run.result()).toBe("StepTimeout");
  });
});

test("a field that is not JSON throws when it is read", async () => {
  const error = await workflow("omitted", (_, ctx) => fail(ctx, new ModelError(503)))
    .invoke()
    .catch((thrown) => thrown);
  expect(() => error.socket).toThrow("socket was not recorded");
  expect(Object.assign(error, { socket: 1 }).socket).toBe(1);
});

test("raises works in a direct call, and takes only error classes with distinct names", async () => {
  const direct = (raises: unknown) =>
    workflow("direct", (_, ctx) => fail(ctx, new ModelError(503), raises as never)).invoke();
  await expect(direct([ModelError])).rejects.toMatchObject({ status: 503, cause: expect.any(StepFailed) });
  await expect(direct([Map])).rejects.toThrow("raises[0]: must be a named class that extends Error");
  await expect(direct(ModelError)).rejects.toThrow("raises: must be an array");
  const namesake = { TypeError: class extends Error {} }.TypeError;
  await expect(direct([TypeError, namesake])).rejects.toThrow("two classes named TypeError");
});
