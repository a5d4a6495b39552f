import { setImmediate as nextTurn } from "node:timers/promises";
import { type Context, TaskError } from "hive-orchestration";
import { replay } from "hive-orchestration/testing";
import { describe, expect, onTestFinished, vi } from "vitest";
import { z } from "zod";
import { workflow } from "./declared.js";
import { flows, nameOf, outcomes } from "./flows.js";
import { shortOnlyIf, test } from "./run_length.js";
import { reaches, sharedNode } from "./scene.js";

await sharedNode();

/** Fails a branch in the background. */
function failLater(ctx: Context, error: Error): Promise<never> {
  return ctx.step("first", () => 1).then(() => Promise.reject(error));
}

describe.each([false, true])("with replayAlways %s", (replayAlways) => {
  const test = shortOnlyIf(replayAlways);
  const start = flows(replayAlways);

  test("a listener goes on without a signal that does not fit its schema", async () => {
    const run = await start(async (ctx) => {
      let sum = 0;
      void (async () => {
        for (;;) sum += await ctx.signal("add", { schema: z.number() });
      })();
      await ctx.signal("close");
      return await ctx.step("credit", () => sum);
    });
    for (const value of [1, "x", 3]) await run.signal("add", value);
    await run.signal("close");
    expect(await run.result()).toBe(4);
  });

  test("a mistake in a branch parks a waiting workflow, shows in a replay, and holds up no cancel", async () => {
    const code = async (ctx: Context) => {
      void failLater(ctx, new TypeError("a typo"));
      await ctx.signal("close").finally(() => ctx.shield(() => ctx.signal("confirm")));
    };
    const run = await start(code);
    await reaches(run, "parked");
    expect((await run.get()).status.journal?.parking?.message).toMatch(/a typo.*catch it inside the branch/);
    const flow = workflow("replayed", (_, ctx) => code(ctx));
    await expect(replay(flow, await run.journal(), undefined)).rejects.toThrow("a typo");
    await run.cancel();
    await run.waitUntilAsked("confirm");
    await run.signal("confirm");
    expect((await run.ended()).status.state).toBe("canceled");
  });

  test.each([
    [true, "completed"],
    [false, "failed"],
  ])("if handling a branch's failed call later is %s, the workflow has %s", async (isHandled, state) => {
    const run = await start(async (ctx) => {
      const call = ctx.step("first", () => Promise.reject(new Error("no")), { maxAttempts: 1 });
      const branch = call.then(() => "done");
      await call.catch(nameOf);
      await ctx.step("second", () => 1);
      if (isHandled) await branch.catch(nameOf);
    });
    expect((await run.ended()).status.state).toBe(state);
  });

  test("a mistake that is handled before the workflow waits is no bug", async () => {
    const run = await start(async (ctx) => {
      const branch = failLater(ctx, new TypeError("expected"));
      for (const name of ["second", "third"]) await ctx.step(name, () => 1);
      return await branch.catch(nameOf);
    });
    expect(await run.result()).toBe("TypeError");
  });

  test("a workflow can handle a branch's error after suspensions, which log it once", async () => {
    const error = new Error("later");
    const names = ["one", "two"];
    const run = await start(async (ctx) => {
      const branch = failLater(ctx, error);
      for (const name of names) await ctx.signal(name);
      return await branch.catch(nameOf);
    });
    for (const name of names) {
      await run.waitUntilAsked(name);
      await run.signal(name);
    }
    expect(await run.result()).toBe(error.name);
    expect((await run.logs()).match(/nobody is awaiting/g) ?? []).toHaveLength(1);
  });

  test("a cancel reaches a function that races its promise with the listener's result", async () => {
    const run = await start(async (ctx) => {
      let onPaid = () => {};
      const paid = new Promise<void>((resolve) => {
        onPaid = resolve;
      });
      const listener = ctx.start(async () => {
        for (;;) if (await ctx.signal("payment")) onPaid();
      });
      await Promise.race([paid, listener.result()]).finally(() => ctx.shield(() => ctx.step("release", () => 1)));
    });
    await run.waitUntilAsked("payment");
    await run.cancel();
    expect((await run.ended()).status.state).toBe("canceled");
    expect(await outcomes(run)).toContain("release completed");
  });
});

test.each([
  ["canceled", /the task was canceled.*race it with/],
  ["completed", /has thrown sold out.*race it with/],
])("a stall after a listener's %s wait names its cause", async (outcome, message) => {
  const now = performance.now.bind(performance);
  const clock = vi.spyOn(performance, "now");
  onTestFinished(() => clock.mockRestore());
  const skipMinute = () => void nextTurn().then(() => clock.mockImplementation(() => now() + 60_000));
  const flow = workflow("stalled", (_, ctx) => {
    const signal = ctx.signal("payment").finally(skipMinute);
    void signal.then(() => Promise.reject(new TaskError("sold out")));
    return new Promise(() => {});
  });
  const entry = { key: { kind: "signal", name: "payment", count: 1 }, number: 1, outcome };
  await expect(replay(flow, [entry] as never, undefined)).rejects.toThrow(message);
});
