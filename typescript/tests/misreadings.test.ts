// A run that would go on with a wrong idea of a signal or of its state is parked.
import type { DirectOptions, WorkflowContext } from "hive-orchestration";
import { describe, expect, test } from "vitest";
import { workflow } from "./declared.js";
import { bugOf, newApp, reaches, sharedNode } from "./scene.js";

await sharedNode();

type Code = (ctx: WorkflowContext) => unknown;

/** Runs the code without a node. Returns its result or the message of its bug, and its log. */
async function run(code: Code, options?: DirectOptions) {
  let log = "";
  const flow = workflow("flow", (_, ctx) => code(ctx));
  const result = await flow.invoke(undefined, { ...options, onLog: (text) => (log += text) }).catch(String);
  return { result, log };
}

async function expectReport(code: Code, message: string, options?: DirectOptions): Promise<void> {
  expect((await run(code, options)).result).toContain(message);
}

describe("the loser of a race", () => {
  const month = (ctx: WorkflowContext) => ctx.sleep("month", "30d");

  async function stopped(ctx: WorkflowContext): Promise<boolean> {
    await ctx.signal("stop");
    return ctx.step("confirm", () => true);
  }

  test.each<[string, Code]>([
    ["Promise.race", (ctx) => Promise.race([stopped(ctx), month(ctx)])],
    ["ctx.first", (ctx) => ctx.first([stopped(ctx), month(ctx)])],
    ["a race after a step", (ctx) => Promise.race([ctx.sleep("trial", "1d").then(() => stopped(ctx)), month(ctx)])],
  ])("is reported if it still waits for the signal of a later wait, in %s", async (_, round) => {
    const twice: Code = async (ctx) => [await round(ctx), await round(ctx)].length;
    await expectReport(twice, "has lost a race still waits for the signal stop");
  });

  const afterLoss = (reads: boolean): Code => async (ctx) => {
    await ctx.send(ctx.taskId, "stop", true, { delay: "31d" });
    const stop = stopped(ctx);
    await ctx.first([stop, month(ctx)]);
    await month(ctx);
    return [reads && (await stop), await ctx.signal("stop", { timeout: "1d", default: "none" })];
  };

  test("is reported if it has acted on the signal of a later wait", async () => {
    await expectReport(afterLoss(false), "has lost a race has taken the signal stop");
  });

  test("is reported if it is still acting on the signal of a later wait", async () => {
    const code: Code = async (ctx) => {
      await ctx.send(ctx.taskId, "stop", true, { delay: "31d" });
      await Promise.race([ctx.signal("stop").then(() => ctx.sleep("notice", "90d")), month(ctx)]);
      await month(ctx);
      return ctx.signal("stop", { timeout: "1d", default: "none" });
    };
    await expectReport(code, "has lost a race has taken the signal stop");
  });

  test("may be awaited later", async () => {
    expect(await run(afterLoss(true))).toEqual({ result: [true, "none"], log: "" });
  });

  test("may be awaited later although it only returns its signal", async () => {
    const code: Code = async (ctx) => {
      await ctx.send(ctx.taskId, "stop", true, { delay: "31d" });
      const stop = ctx.signal("stop").then(String);
      await Promise.race([stop, month(ctx)]);
      await month(ctx);
      return [await stop, await ctx.signal("stop", { timeout: "1d", default: "none" })];
    };
    expect(await run(code)).toEqual({ result: ["true", "none"], log: "" });
  });

  test("does not park a return that would have dropped its signal anyway", async () => {
    const once = (wait: Code): Code => async (ctx) => {
      await ctx.send(ctx.taskId, "stop", true, { delay: "31d" });
      await Promise.race([wait(ctx), month(ctx)]);
      return month(ctx).then(() => "billed");
    };
    const direct = await run(once((ctx) => ctx.signal("stop")));
    const wrapped = await run(once((ctx) => ctx.signal("stop").then(String)));
    const warned = { result: "billed", log: expect.stringContaining("stop") };
    expect([direct, wrapped]).toEqual([warned, warned]);
  });

  test("may be raced again", async () => {
    const { result } = await run(async (ctx) => {
      await ctx.send(ctx.taskId, "stop", true, { delay: "75d" });
      const stop = stopped(ctx);
      let months = 0;
      while (!(await Promise.race([stop, month(ctx).then(() => false)]))) months++;
      return [months, await ctx.signal("stop", { timeout: "1d", default: "none" })];
    });
    expect(result).toEqual([2, "none"]);
  });

  test("is not confused with another branch that waits for the same name", async () => {
    const { result } = await run(async (ctx) => {
      for (const job of [1, 2, 3, 4]) await ctx.send(ctx.taskId, "job", job, { delay: `${job}d` });
      const work = () => ctx.signal("job").then((job) => ctx.step(`job ${job}`, () => job));
      const next = () => Promise.race([work(), month(ctx).then(() => 0)]);
      const consume = async () => [await next(), await next()];
      return (await Promise.all([consume(), consume()])).flat().sort();
    });
    expect(result).toEqual([1, 2, 3, 4]);
  });

  test.each([false, true])("parks a return if its batch has taken keyed signals, unless read: %s", async (reads) => {
    const app = newApp();
    const cart = app.workflow("cart", async (_: object, ctx) => {
      const batch = ctx.batch("add", { maxWait: "1h", quiet: "1ms" });
      await Promise.race([batch, ctx.signal("close")]);
      await ctx.signal("paid");
      return reads ? await batch : [];
    });
    const keyed = cart.keyed(cart.type, {});
    const handle = await keyed.signal("close");
    await keyed.signal("add", "tea");
    await app.start();
    await expect.poll(() => handle.logs()).toContain("the batch add has ended");
    await keyed.signal("paid");
    if (reads) expect(await handle.result()).toEqual(["tea"]);
    else expect(await bugOf(handle)).toContain("has lost a race has taken the signal add");
  });
});

describe("a signal without a value", () => {
  const wait = (fallback: unknown): Code => (ctx) => ctx.signal("stop", { timeout: "1h", default: fallback });

  test("is reported if the wait's default is false", async () => {
    await expectReport(wait(false), "the signal stop has no value", { signals: { stop: [undefined] } });
  });

  test.each([
    [false, false],
    [null, null],
    [true, null],
  ])("is no mistake with the default %s and the value %s", async (fallback, value) => {
    expect(await run(wait(fallback), { signals: { stop: [value] } })).toEqual({ result: value, log: "" });
  });

  test("parks a run that can still be canceled", async () => {
    const app = newApp();
    const flow = app.workflow("subscribe", async (_, ctx) => {
      if (!(await wait(false)(ctx))) await ctx.step("bill", () => {});
      return ctx.signal("end");
    });
    const handle = await flow.submit();
    await handle.signal("stop");
    await app.start();
    expect(await bugOf(handle)).toContain("has no value");
    await handle.cancel();
    await reaches(handle, "canceled");
  });
});

describe("a part of an entity's state from before ctx.serve", () => {
  const initial = () => ({ list: [] as string[], users: { flags: {} as Record<string, boolean>, count: 0, max: 9 } });
  type State = ReturnType<typeof initial>;
  type Read = (old: State, ctx: WorkflowContext) => unknown;

  const entity = (read: Read, old = initial()): Code => (ctx) => {
    const block = ({ list, users }: State) => {
      users.flags.eve = true;
      users.count = list.push("eve");
    };
    return ctx.serve({ ...old }, { block, check: () => read(old, ctx) }, { idle: "1h" });
  };
  const requests = [["check"], ["block"], ["check"]] as const;

  test.each<[string, Read]>([
    ["an array", (old) => old.list.includes("eve")],
    ["a new key", (old) => old.users.flags.eve],
    ["a changed key", (old) => old.users.count],
    ["a read after a step", (old, ctx) => ctx.step("look up", () => {}).then(() => [...old.list])],
  ])("is reported when it is stale: %s", async (_, read) => {
    const code: Code = (ctx) => entity(read)(ctx);
    const { result } = await run(code, { requests });
    expect(result).toContain("the handler of check reads a part of the state from before ctx.serve");
    expect((await run(code, { requests: requests.slice(0, 2) })).result).toMatchObject({ list: ["eve"] });
  });

  test("keeps its class", async () => {
    let seen: boolean[] = [];
    const look: Read = ({ list, users }) => {
      // biome-ignore lint/suspicious/useIsArray: programs use instanceof, so it must hold
      seen = [list instanceof Array, users instanceof Object];
    };
    const { log } = await run(entity(look), { requests });
    expect([seen, log]).toEqual([[true, true], ""]);
  });

  test("may be read where it has not changed, and is left as it was", async () => {
    const old = initial();
    const { result, log } = await run(entity(({ users }) => users.max, old), { requests });
    expect([result, log]).toEqual([expect.objectContaining({ list: ["eve"] }), ""]);
    expect(old).toStrictEqual(initial());
    expect(Object.getPrototypeOf(old.list)).toBe(Array.prototype);
    expect(Object.getOwnPropertyDescriptor(old.users, "count")).toMatchObject({ value: 0, writable: true });
  });
});
