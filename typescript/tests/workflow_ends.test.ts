import { stat } from "node:fs/promises";
import { type Context, TaskError } from "hive-orchestration";
import { replay } from "hive-orchestration/testing";
import { describe, expect } from "vitest";
import { workflow } from "./declared.js";
import { flows, listener, nameOf, outcomes, refuse } from "./flows.js";
import { shortOnlyIf } from "./run_length.js";
import { sharedNode } from "./scene.js";

const { client } = await sharedNode();
const decline = () => Promise.reject(new TaskError("declined", { isRetryable: false }));

/** A branch that waits until it is canceled, and then refunds. */
async function saga(ctx: Context, refund: () => unknown, wait: Promise<unknown> = ctx.sleep("nap", "1d")) {
  try {
    await wait;
  } finally {
    await ctx.shield(() => ctx.step("refund", refund));
  }
}

describe.each([false, true])("with replayAlways %s", (replayAlways) => {
  const test = shortOnlyIf(replayAlways);
  const start = flows(replayAlways);

  test.each([
    ["Promise.all", "failed", (ctx: Context, branch: unknown) => Promise.all([branch, ctx.step("pay", decline)])],
    ["Promise.race", "completed", (ctx: Context, branch: unknown) => Promise.race([branch, ctx.step("pay", () => 1)])],
  ])("a promise that %s leaves behind cleans up", async (_, state, join) => {
    let refunds = 0;
    const refund = () => ++refunds;
    const run = await start((ctx) => join(ctx, saga(ctx, refund, ctx.all([ctx.signal("a"), ctx.call(listener)]))));
    expect([(await run.ended()).status.state, refunds]).toEqual([state, 1]);
  });

  test.each<[string, string, (ctx: Context) => unknown]>([
    ["has failed unawaited", "failed", (ctx) => ctx.shield(() => ctx.start(refuse))],
    ["is left running", "failed", (ctx) => ctx.all([Promise.resolve(ctx.start(refuse))])],
    ["is awaited", "completed", (ctx) => ctx.call(refuse).catch(nameOf)],
    ["is canceled", "completed", (ctx) => ctx.start(listener).cancel()],
    ["is detached", "completed", (ctx) => ctx.start(refuse, undefined, { detach: true })],
  ])("after a child that %s, a run that returns has %s", async (_, state, begin) => {
    const run = await start(async (ctx) => void (await begin(ctx)));
    expect((await run.ended()).status.state).toBe(state);
  });

  test("the failed cleanup of a promise that has lost ctx.first fails the workflow", async () => {
    const run = await start((ctx) => ctx.first([saga(ctx, decline), ctx.step("pay", () => 1)]));
    await expect(run.result()).rejects.toThrow("declined");
  });

  test.each([
    ["a failed step", 1, (ctx: Context) => ctx.step("refund", decline)],
    ["a failed block", 1, async (ctx: Context) => await ctx.step("refund", decline)],
    ["a mistake", 1, () => JSON.parse("{")],
    ["a failure that the shield catches", 0, (ctx: Context) => ctx.step("refund", decline).catch(nameOf)],
  ])("%s in the cleanup of a loser of Promise.race is logged %i times", async (_, times, cleanup) => {
    const run = await start((ctx) => {
      const loser = ctx.sleep("nap", "1d").finally(() => ctx.shield(() => cleanup(ctx)));
      return Promise.race([loser, ctx.step("pay", () => 1)]);
    });
    expect(await run.result()).toBe(1);
    expect((await run.logs()).match(/shielded work has failed/g) ?? []).toHaveLength(times);
  });

  test("errors that are reported do not displace one that Promise.race hides", async () => {
    const run = await start((ctx) => {
      const loser = ctx.sleep("nap", "1d").finally(() => ctx.shield(() => Promise.reject(new Error("hidden"))));
      for (let count = 0; count < 21; count++) void saga(ctx, decline);
      return Promise.race([loser, ctx.step("pay", () => 1)]);
    });
    await expect(run.result()).rejects.toThrow("declined");
    expect((await run.logs()).match(/shielded work has failed[^;]*/g)).toEqual([expect.stringContaining("hidden")]);
  });

  test("the log has the last 20 hidden errors, and says how many there were", async () => {
    const run = await start(async (ctx) => {
      await ctx.step("pay", () => 1);
      for (let count = 1; count <= 22; count++)
        await ctx.shield(() => Promise.reject(new Error(`error ${count}`))).catch(nameOf);
    });
    await run.result();
    const logs = await run.logs();
    expect(logs.match(/error \d+/g)).toEqual(Array.from({ length: 20 }, (_, index) => `error ${index + 3}`));
    expect(logs).toContain("the last 20 of 22 such errors");
  });

  test("a detached child goes on, and a replay ignores its result", async () => {
    const seen = new Set<unknown>();
    const run = await start((ctx) => {
      ctx.start(async () => {
        seen.add(await ctx.call(listener, undefined, { detach: true }).catch(nameOf));
        await ctx.shield(() => ctx.signal("confirm"));
      });
    });
    await run.waitUntilAsked("confirm");
    const child = client.handle((await run.journal()).find(({ key }) => key.kind === "call")?.child_task_id ?? "");
    await child.signal("word", "done");
    expect(await child.result()).toBe("done");
    await run.signal("confirm");
    await run.result();
    expect([...seen]).toEqual(["TaskCanceledError"]);
  });

  test("a branch that swallows cancels holds up neither the end nor another branch", async () => {
    const run = await start((ctx) => {
      ctx.start(async () => {
        for (;;) await ctx.signal("next").catch(() => {});
      });
      ctx.start(() => saga(ctx, () => 1, ctx.sleep("nap", "1d").catch(() => ctx.step("unshielded", () => 1))));
    });
    await run.result();
    expect(await outcomes(run)).toEqual(["next withdrawn", "nap withdrawn", "refund completed"]);
  });

  test("the end waits for I/O between a cancel and its cleanup", async () => {
    const run = await start((ctx) => {
      const wait = ctx.signal("never").finally(async () => {
        for (let round = 0; round < 200; round++) await stat("."); // enough to outlast several turns of the worker
      });
      void saga(ctx, () => 1, wait);
    });
    await run.result();
    expect(await outcomes(run)).toContain("refund completed");
  });

  test("calls that no branch awaits are not withdrawn", async () => {
    const run = await start((ctx) => ctx.first([ctx.signal("never"), ctx.step("pay", () => 1)]));
    await run.result();
    expect(await outcomes(run)).toEqual(["pay completed"]);
  });

  test("a replay does not take a child that the run's end has canceled for the run's own cancel", async () => {
    const code = (ctx: Context) => {
      return ctx.first([ctx.call("unserved"), ctx.step("pay", () => 1)]).then(({ value }) => value);
    };
    const run = await start(code);
    await expect.poll(() => outcomes(run)).toEqual(["pay completed", "unserved canceled"]);
    const flow = workflow("saved", (_, ctx) => code(ctx));
    expect(await replay(flow, await run.journal())).toEqual({ isFinished: true, result: 1, next: [] });
  });

  test("a failure that is retried cleans up only after the last attempt", async () => {
    let refunds = 0;
    const run = await start(async (ctx) => {
      void saga(ctx, () => ++refunds);
      await ctx.step("first", () => 1);
      throw new TaskError("busy");
    });
    expect([(await run.ended()).status.state, refunds]).toEqual(["failed", 1]);
  });

  test("a restart in an unawaited branch lets the function clean up, and a failure there replaces it", async () => {
    let refunds = 0;
    const code = (refund: () => unknown) => (ctx: Context) => {
      ctx.start(() => ctx.sleep("round", "1ms").then(() => ctx.restart(-1)));
      return saga(ctx, refund);
    };
    await (await start(code(() => ++refunds))).result();
    expect(refunds).toBe(1);
    await expect((await start(code(decline))).result()).rejects.toThrow("declined");
  });
});
