// Batches and handlers that end early, and entities that fill their stream.
import { type Context, TaskError } from "hive-orchestration";
import { expect } from "vitest";
import { z } from "zod";
import { workflow } from "./declared.js";
import { longTest, test } from "./run_length.js";
import { sharedNode, work } from "./scene.js";

await sharedNode();

const define = <Result>(name: string, code: (ctx: Context) => Result) => workflow(name, (_: object, ctx) => code(ctx));

test("a batch skips values that do not fit", async () => {
  const flow = define("skips", (ctx) =>
    ctx.batch("edit", { maxWait: "1h", maxSize: 3, schema: z.number() }).catch(() => "lost"),
  );
  const run = await flow.submit({});
  for (const value of ["bad", 1, 2, "bad", 3]) await run.signal("edit", value);
  await work([flow]);
  expect(await run.result()).toEqual([1, 2, 3]);
  expect((await run.logs()).split("the batch skips a signal")).toHaveLength(3);
});

test.each(["loses", "canceled"])("a batch gives its signals back: %s", async (how) => {
  const flow = define(how, async (ctx) => {
    const batch = () => ctx.batch("edit", { maxWait: "1h", quiet: "1h" });
    if (how === "loses") await ctx.first([batch(), ctx.signal("stop")]);
    else {
      const collecting = ctx.start(batch);
      await ctx.signal("stop");
      collecting.cancel();
    }
    return [await ctx.signal("edit"), await ctx.batch("edit", { maxWait: "1h", maxSize: 2 })];
  });
  const run = await flow.submit({});
  for (const value of [1, 2]) await run.signal("edit", value);
  await run.signal("stop");
  await run.signal("edit", 3);
  await work([flow], { replayAlways: true });
  expect(await run.result()).toEqual([1, [2, 3]]);
});

const pair = (ctx: Context, name = "edit") => ctx.batch(name, { maxWait: "1h", maxSize: 2 });

async function logsAfter(name: string, code: (ctx: Context) => unknown, signals: string[]): Promise<string> {
  const flow = define(name, code);
  const run = await flow.submit({});
  for (const signal of signals) await run.signal(signal, 0);
  await work([flow], { replayAlways: true });
  await run.result();
  return run.logs();
}

test.each<[string, (ctx: Context) => Promise<unknown>]>([
  ["Promise.race", (ctx) => Promise.race([pair(ctx), ctx.signal("stop")])],
  ["a race of batches", (ctx) => Promise.race([pair(ctx), ctx.batch("stop", { maxWait: "1h", maxSize: 1 })])],
  ["its own branch", (ctx) => ctx.first([(async () => ({ values: await pair(ctx) }))(), ctx.signal("stop")])],
  ["a started branch", (ctx) => ctx.first([ctx.start(() => pair(ctx)), ctx.start(ctx.signal("stop"))])],
])("a batch that ends after losing in %s warns once", async (name, race) => {
  const code = async (ctx: Context) => {
    await race(ctx);
    await ctx.signal("end");
    await ctx.sleep("replay", 0);
  };
  const logs = await logsAfter(name, code, ["edit", "stop", "edit", "end"]);
  expect(logs.match(/the batch edit has ended .* its values are lost .*: 2;/g)).toHaveLength(1);
});

test.each<[string, (ctx: Context) => Promise<unknown>]>([
  ["Promise.all", (ctx) => Promise.all([pair(ctx), pair(ctx, "other")])],
  ["ctx.all", (ctx) => ctx.all([pair(ctx), pair(ctx, "other"), ctx.signal("stop")])],
  ["a branch", (ctx) => Promise.all([pair(ctx).then(() => ctx.step("use", () => 0)), ctx.signal("stop")])],
])("a batch that is awaited in %s does not warn", async (name, code) => {
  expect(await logsAfter(name, code, ["edit", "other", "stop", "edit", "other"])).not.toContain("the batch");
});

test("an unfinished batch warns once of the signals that it cannot give back", async () => {
  const code = async (ctx: Context) => {
    const other = ctx.signal("stop").then(() => ctx.signal("edit"));
    await Promise.race([ctx.batch("edit", { maxWait: "1h" }), other]);
  };
  const logs = await logsAfter("stranded", code, ["edit", "stop", "edit", "edit"]);
  expect(logs.match(/the batch edit was cut short .* dropped: 2/g)).toHaveLength(1);
});

test("the signals of an unfinished batch go to the successor", async () => {
  const flow = define("unfinished", async (ctx) => {
    const batch = await Promise.race([ctx.batch("edit", { maxWait: "1h", maxSize: 3 }), ctx.signal("stop")]);
    if (batch) ctx.publish("batch", batch);
  });
  const keyed = flow.keyed(flow.type, {});
  const first = await keyed.signal("edit", 1);
  await keyed.signal("edit", 2);
  await work([flow]);
  await first.waitUntilAsked("stop");
  await keyed.signal("stop");
  await first.result();
  await keyed.signal("edit", 3);
  await expect.poll(() => keyed.published("batch")).toEqual([1, 2, 3]);
});

test("a failed handler leaves no branch behind", async () => {
  const effects: string[] = [];
  const flow = define("branches", (ctx) =>
    ctx.serve([] as string[], {
      fail(state) {
        const late = async () => {
          try {
            await ctx.signal("go");
            await ctx.step("effect", () => effects.push("effect"));
          } finally {
            state.push("late");
          }
        };
        return Promise.all([late(), ctx.sleep("pause", 0).then(() => Promise.reject(new TaskError("refused")))]);
      },
      async read(state) {
        await ctx.sleep("settle", "10ms");
        await ctx.step("settle", () => 0);
        return state;
      },
    }),
  );
  const run = await flow.submit({});
  await work([flow], { replayAlways: true });
  await expect(run.request("fail")).rejects.toThrow("refused");
  await run.signal("go");
  expect([await run.request("read"), effects]).toEqual([[], []]);
});

longTest("an entity restarts before its stream is full, even with a backlog", async () => {
  const chat = workflow("chat", ({ state = [] }: { state?: number[] }, ctx) =>
    ctx.serve(state, {
      async say(said, value: number) {
        await ctx.step("say", () => {
          for (let count = 0; count < 130; count++) ctx.emit("x".repeat(65_000));
        });
        said.push(value);
      },
    }),
  );
  const run = await chat.submit({});
  for (const value of [1, 2, 3]) await run.signal("say", value);
  await work([chat]);
  await expect.poll(() => run.published("state"), { timeout: 50_000 }).toEqual([1, 2, 3]);
  expect((await run.get()).status.journal?.generation).toBe(1);
});
