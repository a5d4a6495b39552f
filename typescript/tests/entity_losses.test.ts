// An entity loses neither the work that its handlers leave running, nor a change to its state.
import type { Context, DurationText, Handle } from "hive-orchestration";
import { describe, expect } from "vitest";
import { z } from "zod";
import { task, workflow } from "./declared.js";
import { shortOnlyIf, test } from "./run_length.js";
import { bugOf, gate, sharedNode, work } from "./scene.js";

await sharedNode();

type Counter = { count: number };
type Options = { idle?: DurationText; restartEvery?: number };

const failingStep = (ctx: Context) => ctx.step("mail", () => Promise.reject(new Error("no mail")), { maxAttempts: 1 });

async function isIdle(run: Handle): Promise<boolean> {
  return (await run.journal()).some(({ key, outcome }) => key.name === "idle" && outcome === "completed");
}

async function countUntilRestart(run: Handle): Promise<void> {
  let count = 0;
  const generation = async () => {
    count = await run.request("count");
    return (await run.get()).status.journal?.generation;
  };
  await expect.poll(generation).toBeGreaterThan(0);
  expect(await run.request("count")).toBe(count + 1);
}

describe.each([false, true])("with replayAlways %s, an entity", (replayAlways) => {
  const test = shortOnlyIf(replayAlways);
  let entities = 0;

  /** An entity whose first message goes to `go`. */
  async function start(go: (ctx: Context) => unknown, options: Options) {
    const entity = workflow(`${replayAlways}-${++entities}`, ({ state = { count: 0 } }: { state?: Counter }, ctx) =>
      ctx.serve(state, { go: () => void go(ctx), count: (counter) => ++counter.count }, options),
    );
    const run = await entity.keyed(entity.type, {}).signal("go");
    await work([entity], { replayAlways });
    return run;
  }

  test.each<Options>([{ restartEvery: 2 }, { idle: "50ms" }])("only logs a forgotten step: %o", async (options) => {
    const run = await start(failingStep, options);
    if (options.idle) expect(await run.result()).toEqual({ count: 0 });
    else await countUntilRestart(run);
    await expect.poll(() => run.logs()).toContain("has failed after its handler: Error: no mail");
  });

  test("puts a restart off for a branch, and survives its failure", async () => {
    const released = gate();
    const release = async (ctx: Context) => {
      await ctx.signal("release");
      await ctx.step("release", released.open);
      await failingStep(ctx);
    };
    const run = await start((ctx) => ctx.start(() => release(ctx)), { restartEvery: 1 });
    expect([await run.request("count"), await run.request("count")]).toEqual([1, 2]);
    await run.signal("release");
    await released.opened;
    await countUntilRestart(run);
    await expect.poll(() => run.logs()).toContain("a handler's branch has failed");
  });

  // Replaying 32 MiB for each result would take too long.
  const ends = replayAlways ? ["idle"] : ["idle", "an overdue restart"];

  test.each(ends)("waits for all calls of a branch before %s", { timeout: 120_000 }, async (end) => {
    let releases = 0;
    const release = async (ctx: Context) => {
      await ctx.signal("release", { timeout: end === "idle" ? "200ms" : "1h", default: null });
      await ctx.sleep("more", "50ms");
      await ctx.step("release", () => ++releases);
      if (end !== "idle") await ctx.signal("never");
    };
    const run = await start(release, end === "idle" ? { idle: "10ms" } : {});
    if (end === "idle") await run.result();
    else {
      // Nine messages make the journal long, and 34 make it overdue.
      const large = "x".repeat(1_000_000);
      for (let sent = 0; sent < 9; sent++) await run.signal("count", large);
      await expect.poll(() => run.published("state"), { timeout: 60_000 }).toEqual({ count: 9 });
      for (let sent = 0; sent < 25; sent++) await run.signal("unhandled", large);
      await run.signal("count");
      await expect.poll(() => run.logs(), { timeout: 60_000 }).toContain("new messages wait");
      await run.signal("release");
      expect(await run.request("count")).toBe(11);
      await expect.poll(() => run.logs()).toContain("gives up on a handler's branch");
    }
    expect(releases).toBe(1);
  });

  test("serves on after idle until its child has ended", async () => {
    const finished = gate();
    const mail = task(`mail-${replayAlways}`, () => finished.opened);
    await work([mail]);
    const run = await start((ctx) => ctx.start(mail), { idle: "10ms" });
    await expect.poll(() => isIdle(run)).toBe(true);
    expect(await run.request("count")).toBe(1);
    finished.open();
    expect(await run.result()).toEqual({ count: 1 });
  });

  test("can be canceled at once while it waits for a child after idle", async () => {
    const run = await start((ctx) => ctx.start("nobody"), { idle: "10ms" });
    await expect.poll(() => isIdle(run)).toBe(true);
    await run.cancel({ now: true });
    expect((await run.ended()).status.state).toBe("canceled");
  });
});

test("an entity checks each new state against its input schema", async () => {
  const input = z.object({ state: z.object({ coupon: z.string().default("new"), tags: z.array(z.string()).max(1) }) });
  const cart = workflow("cart", { input }, ({ state }, ctx) =>
    ctx.serve(state, {
      tag: ({ tags }, tag: string) => tags.push(tag),
      use: (one) => Reflect.deleteProperty(one, "coupon"),
    }),
  );
  await work([cart], { replayAlways: true });
  const run = await cart.keyed("cart", { state: { tags: [] } }).signal("tag", "a");
  await expect(run.request("tag", "b")).rejects.toThrow("the state would be invalid");
  await run.signal("use");
  expect(await bugOf(run)).toContain("lacks a field that has a default");
  expect(await run.published("state")).toEqual({ coupon: "new", tags: ["a"] });
});

test("an entity rejects the messages that would make its state unfit for the node", async () => {
  const store = workflow("store", ({ state = {} }: { state?: { value?: unknown }; other: string }, ctx) =>
    ctx.serve(state, { put: (one, value) => void Object.assign(one, { value }) }, { restartEvery: 1 }),
  );
  await work([store]);
  const keyed = store.keyed("store", { other: "x".repeat(600_000) });
  const nested = (depth: number) => JSON.parse("[".repeat(depth) + "]".repeat(depth));
  await keyed.request("put", nested(150));
  await expect(keyed.request("put", nested(197))).rejects.toThrow("is nested deeper than 150 levels");
  await expect(keyed.request("put", "x".repeat(600_000))).rejects.toThrow("the input with the state has 1200");
  await keyed.request("put", 1);
  expect(await keyed.published("state")).toEqual({ value: 1 });
});
