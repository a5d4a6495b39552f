// What the journal records: open undo blocks, and the digests of arguments.
import { type Handle, TaskError, type WorkflowContext } from "hive-orchestration";
import { replay } from "hive-orchestration/testing";
import { expect } from "vitest";
import { digestOf, fingerprintOf } from "../src/durable/digests.js";
import { test } from "./run_length.js";
import { bugOf, newApp, reaches, sharedNode } from "./scene.js";

type Code = (ctx: WorkflowContext) => unknown;
type Deployment = { onChange?: "fail"; replayAlways?: boolean };

await sharedNode();
let shopCount = 0;

/** One app, of which each deployment replaces the worker. */
function newShop() {
  const name = `records${++shopCount}`;
  let running: { stop(): Promise<unknown> } | undefined;
  return async (code: Code, { onChange, replayAlways }: Deployment = {}) => {
    await running?.stop();
    const app = newApp({ slots: 1, replayAlways }, name);
    const flow = app.workflow("flow", { onChange }, (_: unknown, ctx) => code(ctx));
    running = app;
    const rehearsed = (await app.rehearse()).runs.map(({ outcome, messages }) => [outcome, ...messages]);
    await app.start();
    return { flow, rehearsed };
  };
}

function order(refunds: number[], { name = "refund", cents = 900, waitsInside = true } = {}): Code {
  return async (ctx) => {
    const block = async () => {
      await ctx.step("charge", () => 1);
      if (waitsInside) await ctx.signal("packed");
    };
    await ctx.undo(name, (amount: number) => refunds.push(amount), block, { args: [cents] });
    if (!waitsInside) await ctx.signal("packed");
    return ctx.signal("rated");
  };
}

async function suspended(code: Code, deployment?: Deployment) {
  const deploy = newShop();
  const run = await (await deploy(code, deployment)).flow.submit(null);
  await reaches(run, "suspended");
  return { deploy, run };
}

async function blocks(run: Handle): Promise<unknown[]> {
  const entries = await run.journal();
  return entries.filter(({ key }) => key.name.startsWith("ctx.undo:")).map(({ value }) => Object(value).open);
}

async function canceled(run: Handle): Promise<string> {
  await run.cancel();
  return (await run.ended()).status.state;
}

test.each([
  [{ waitsInside: false }, "the run is inside ctx.undo(refund), but this code lacks or has left it"],
  [{ name: "repay" }, "the run is inside ctx.undo(refund), but this code lacks or has left it"],
  [{ cents: 1000 }, "ctx.undo(refund) was entered with other arguments;"],
])("an open block that changes by %j parks the run until the code is restored", async (change, problem) => {
  const refunds: number[] = [];
  const { deploy, run } = await suspended(order(refunds));
  const { rehearsed } = await deploy(order(refunds, change), { onChange: "fail" });
  expect(rehearsed).toEqual([["bug", expect.stringContaining(problem)]]);
  await run.cancel();
  expect(await bugOf(run)).toContain(problem);
  await deploy(order(refunds));
  expect([(await run.ended()).status.state, refunds]).toEqual(["canceled", [900]]);
});

test("a block that has ended may change", async () => {
  const { deploy, run } = await suspended(order([]));
  await run.signal("packed");
  await run.waitUntilAsked("rated");
  const { flow } = await deploy(order([], { name: "repay" }));
  await run.signal("rated", 5);
  expect([await run.result(), await blocks(run)]).toEqual([5, [1, 0]]);
  expect((await replay(flow, await run.journal(), null)).result).toBe(5);
});

test("a retry forgets only the blocks that follow the removed failure", async () => {
  let tries = 0;
  const pay = () => {
    if (++tries === 1) throw new TaskError("declined");
  };
  const paying = (name: string) => async (ctx: WorkflowContext) => {
    try {
      await ctx.step("pay", pay, { maxAttempts: 1 });
    } catch (error) {
      await ctx.signal("seen");
      await ctx.undo("calm", () => {}, () => ctx.signal("ack"));
      throw error;
    }
    return ctx.undo(name, () => {}, () => ctx.signal("packed"));
  };
  const { deploy, run } = await suspended(paying("release"));
  for (const signal of ["seen", "ack"]) {
    await run.waitUntilAsked(signal);
    await run.signal(signal);
  }
  expect((await run.ended()).status.state).toBe("failed");
  await run.retry();
  await run.waitUntilAsked("packed");
  const { rehearsed } = await deploy(paying("free"));
  expect(rehearsed).toEqual([["bug", expect.stringContaining("inside ctx.undo(release)")]]);
  await deploy(paying("release"));
  await run.signal("packed", 5);
  expect([await run.result(), tries]).toEqual([5, 2]);
});

test("a guard keeps the old block for the runs that are inside it", async () => {
  const undone: string[] = [];
  const block = (ctx: WorkflowContext, name: string) => ctx.undo(name, () => undone.push(name), () => ctx.signal("go"));
  const { deploy, run } = await suspended((ctx) => block(ctx, "old"));
  await deploy(async (ctx) => block(ctx, (await ctx.changed("new undo")) ? "new" : "old"));
  expect([await canceled(run), undone]).toEqual(["canceled", ["old"]]);
});

test("equal blocks are counted, and unchanged ones pass every replay", async () => {
  const trip = (waiting: string[]) => (ctx: WorkflowContext) => {
    const book = async (what: string) => {
      if ((await ctx.step(what, () => what)) === "boat") throw new TaskError("sold out");
      if (waiting.includes(what)) await ctx.signal(what);
    };
    const block = (what: string) => ctx.undo("release", () => {}, () => book(what)).then(() => true, () => false);
    return Promise.all(["car", "boat", "hotel"].map(block));
  };
  const { deploy, run } = await suspended(trip(["car", "hotel"]), { replayAlways: true });
  await run.waitUntilAsked("hotel");
  await expect.poll(() => blocks(run)).toEqual([3, 2]);
  expect((await deploy(trip(["car"]))).rehearsed).toMatchObject([["bug", expect.any(String)]]);
  await deploy(trip(["car", "hotel"]), { replayAlways: true });
  await Promise.all([run.signal("car"), run.signal("hotel")]);
  expect(await run.result()).toEqual([true, false, true]);
});

test("an entity is parked only for the block of its current message", async () => {
  const wallet = (name: string) => (ctx: WorkflowContext) => {
    const pay = (state: { paid: number }, cents: number) =>
      ctx.undo(name, () => {}, async () => {
        state.paid += await ctx.step("charge", () => cents);
        if (cents > 5) await ctx.signal("confirmed");
        return state.paid;
      });
    return ctx.serve({ paid: 0 }, { pay });
  };
  const { deploy, run } = await suspended(wallet("refund"));
  for (const paid of [1, 2, 3]) expect(await run.request("pay", 1)).toBe(paid);
  await deploy(wallet("repay"));
  await run.signal("pay", 9);
  await run.waitUntilAsked("confirmed");
  await deploy(wallet("refund"));
  await run.signal("confirmed");
  expect(await bugOf(run)).toContain("inside ctx.undo(repay)");
  await deploy(wallet("repay"));
  expect(await run.request("pay", 1)).toBe(13);
});

test("a canceled function that awaits a plain promise runs its undos, from the inside", async () => {
  const undone: string[] = [];
  const { run } = await suspended((ctx) => {
    const block = (name: string, code: () => unknown) => ctx.undo(name, () => undone.push(name), code);
    const paid = () => new Promise((resolve) => ctx.start(async () => resolve(await ctx.signal("paid"))));
    return block("outer", () => block("inner", paid));
  });
  expect([await canceled(run), undone]).toEqual(["canceled", ["inner", "outer"]]);
  expect(await run.logs()).toContain("the block of the undo 'inner' still awaits a plain promise");
});

test("neither the journal nor the report of a change shows the arguments of a step or an undo", async () => {
  const send = (text: string, url: string) => text.length + url.length;
  const welcome = (greeting: string) => (ctx: WorkflowContext) => {
    const block = async () => {
      await ctx.step("mail", send, { args: [greeting, "smtp://ada:hunter2@mail"] });
      return ctx.signal("go");
    };
    return ctx.undo("recall", send, block, { args: ["Sorry", "smtp://ada:hunter2@mail"] });
  };
  const { deploy, run } = await suspended(welcome("Helo"));
  const { rehearsed } = await deploy(welcome("Hello"));
  await run.signal("go", 1);
  const parking = await bugOf(run);
  const problem = "the step mail was recorded with other arguments;";
  expect(parking).toContain(problem);
  expect(parking).toContain('use onChange: "fail"');
  expect(rehearsed).toEqual([["bug", expect.stringContaining(problem)]]);
  const journal = await run.journal();
  expect(journal.filter(({ digest }) => digest).map(({ key }) => key.name)).toEqual(["ctx.undo:recall", "mail"]);
  expect(JSON.stringify([journal, parking, rehearsed, await run.logs()])).not.toMatch(/Hell?o|Sorry|hunter2/);
  await deploy(welcome("Hello"), { onChange: "fail" });
  expect(await run.result()).toBe(1);
});

test("a step that is tried again with accepted arguments uses them, and keeps its first digest", async () => {
  const post = (host: string) => {
    if (host === "typo") throw new TaskError("no such host", { retryAfter: 3_600_000 });
  };
  const notify = (host: string) => (ctx: WorkflowContext) => ctx.step("post", post, { args: [host] });
  const { deploy, run } = await suspended(notify("typo"));
  await deploy(notify("right"), { onChange: "fail" });
  await run.move({ delay: "0s" });
  await run.result();
  const [entry] = await run.journal();
  expect([entry?.digest, entry?.arguments]).toEqual([digestOf(fingerprintOf(["typo"]), 0), undefined]);
});
