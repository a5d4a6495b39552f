import { type Context, Restarting } from "hive-orchestration";
import { describe, expect } from "vitest";
import { flows } from "./flows.js";
import { shortOnlyIf } from "./run_length.js";
import { reaches, sharedNode } from "./scene.js";

await sharedNode();
/** An input that has no code, so the run completes after its restart. */
const END = -1;
type Code = (ctx: Context) => unknown;

describe.each([false, true])("with replayAlways %s", (replayAlways) => {
  const test = shortOnlyIf(replayAlways);
  const start = flows(replayAlways);

  /** Runs the code to the end of its restart. Returns the task's log. */
  async function restarts(code: Code): Promise<string> {
    const run = await start(code);
    await run.result();
    expect((await run.get()).status.journal?.generation).toBe(1);
    return run.logs();
  }

  test("a returned restart runs finally blocks and disposals, and no catch block", async () => {
    const effects: string[] = [];
    const log = await restarts(async (ctx) => {
      const perform = (name: string) => ctx.step(name, () => void effects.push(name));
      await using _lock = { [Symbol.asyncDispose]: async () => void (await perform("unlock")) };
      try {
        return ctx.restart(END);
      } catch {
        return await perform("refund");
      } finally {
        await perform("release");
      }
    });
    expect([effects, log]).toEqual([["release", "unlock"], ""]);
  });

  test.each<[string, Code]>([
    ["an await", (ctx) => ctx.restart(END)],
    ["a shield", (ctx) => ctx.shield(async () => await ctx.restart(END))],
    ["a shield that returns it", (ctx) => ctx.shield(() => ctx.restart(END))],
    ["ctx.all", (ctx) => ctx.all([ctx.signal("never"), ctx.restart(END)], { returnExceptions: true })],
    ["ctx.first", (ctx) => ctx.first([ctx.start(ctx.signal("never")), ctx.start(() => ctx.restart(END))])],
  ])("a restart passes through %s, and the code after it does not run", async (_, code) => {
    const effects: string[] = [];
    const log = await restarts(async (ctx) => {
      try {
        await code(ctx);
        effects.push("after");
      } finally {
        await ctx.step("release", () => effects.push("release"));
      }
    });
    expect([effects, log]).toEqual([["release"], ""]);
  });

  test.each([undefined, "1d"] as const)("a listener with the timeout %s leaves later signals", async (timeout) => {
    const taken = new Set<unknown>();
    const run = await start(async (ctx) => {
      void (async () => {
        for (;;) taken.add(await ctx.signal("item", { timeout }));
      })();
      try {
        await ctx.signal("full");
        return ctx.restart(END);
      } finally {
        await ctx.step("flush", () => 1);
        await ctx.shield(() => ctx.signal("confirm"));
      }
    });
    await run.signal("item", 1);
    await run.signal("full");
    await run.signal("item", 2);
    await run.waitUntilAsked("confirm");
    await run.signal("item", 3);
    await run.signal("confirm");
    await run.result();
    const moved = (await run.journal()).map(({ value }) => value);
    // The next generation returns at once.
    const log = "hive: the function has returned, so its untaken signals are dropped: item (2)\n";
    expect([[...taken], moved, await run.logs()]).toEqual([[1], [2, 3], log]);
  });

  test.each<[string, (ctx: Context, early: Promise<unknown>) => unknown]>([
    ["a new wait", (ctx) => ctx.signal("confirm")],
    ["an earlier wait", (_, early) => early],
    [
      "a loop that catches everything",
      async (ctx) => {
        for (;;) await ctx.signal("confirm").catch(() => {});
      },
    ],
  ])("cleanup that awaits a signal in %s is told to use a shield", async (_, cleanUp) => {
    const run = await start(async (ctx) => {
      const early = ctx.signal("confirm");
      await ctx.step("first", () => 1);
      await ctx.restart(END).finally(() => cleanUp(ctx, early));
    });
    await reaches(run, "parked");
    expect((await run.get()).status.journal?.parking?.message).toMatch(/signal confirm.*ctx.shield/);
  });

  test("a restart that is not awaited takes effect at the return", async () => {
    expect(await restarts((ctx) => void ctx.restart(END))).toBe("");
  });

  test("a restart in a branch that nobody awaits ends the function, with a warning", async () => {
    const log = await restarts((ctx) => {
      ctx.start(() => ctx.sleep("round", "1ms").then(() => ctx.restart(END)));
      return ctx.signal("never");
    });
    expect(log).toContain("a branch that nobody awaits");
  });

  test("a loop that catches everything still restarts, with a warning", async () => {
    const log = await restarts(async (ctx) => {
      for (;;) await ctx.restart(END).catch(() => {});
    });
    expect(log).toContain("ctx.restart is called again");
  });

  test("a workflow that catches its restart and returns is parked", async () => {
    let caught: unknown;
    const run = await start(async (ctx) => {
      await ctx.step("first", () => 1);
      caught = await ctx.restart(END).catch((error) => error);
    });
    await reaches(run, "parked");
    expect((await run.get()).status.journal?.parking?.message).toContain("must pass Restarting on");
    expect(caught).toBeInstanceOf(Restarting);
  });
});
