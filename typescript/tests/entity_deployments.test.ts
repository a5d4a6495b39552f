// An entity keeps its state and its children through replays, restarts and changed code.
import { type Context, TaskError } from "hive-orchestration";
import { expect, test } from "vitest";
import { z } from "zod";
import { task, workflow } from "./declared.js";
import { bugOf, sharedNode, work } from "./scene.js";

await sharedNode();

type Account = { balance: number; tier?: string; limit?: number };
type Handlers = Record<string, (state: Account, cents: number, ctx: Context) => unknown>;

const deposit = (state: Account, cents: number) => (state.balance += cents);
const read = (state: object) => state;
const refuse = () => Promise.reject(new TaskError("over the limit"));

function define(type: string, initial: Account, handlers: Handlers, restartEvery?: number) {
  return workflow(type, ({ state }: { state?: Account } = {}, ctx) =>
    ctx.serve({ ...initial, ...state }, { ...handlers, read }, { restartEvery }),
  );
}

async function runOld(account: ReturnType<typeof define>, signals: Record<string, number>) {
  const keyed = account.keyed(account.type, undefined as never); // as an HTTP client may start it
  const run = await keyed.signal("read");
  for (const [name, cents] of Object.entries(signals)) await keyed.signal(name, cents);
  const worker = await work([account], { slots: 1 });
  await keyed.request("read");
  await worker.stop();
  return run;
}

test("new handlers and defaults do not change an entity's past", async () => {
  const old = define("past", { balance: 1000 }, { a: deposit, b: refuse, c: deposit });
  const run = await runOld(old, { b: -500, a: 5, c: 20 });
  const a = (state: Account, cents: number) => deposit(state, 2 * cents);
  await work([define("past", { balance: 0, tier: "basic" }, { a, b: deposit, c: refuse })]);
  await run.signal("a", 1);
  expect(await run.request("read")).toEqual({ balance: 1027, tier: "basic" });
  expect(await run.published("state")).toEqual({ balance: 1027, tier: "basic" });
});

test.each([undefined, 1])("an entity's fields do not depend on restartEvery %s", async (restartEvery) => {
  const type = `fields-${restartEvery}`;
  const run = await runOld(define(type, { balance: 0, tier: "old" }, { a: deposit }, restartEvery), { a: 5 });
  await work([define(type, { balance: 9, limit: 100 }, { a: deposit }, restartEvery)]);
  expect(await run.request("read")).toEqual({ balance: 5, tier: "old", limit: 100 });
});

test("a new handler takes the messages that have waited for it", async () => {
  const run = await runOld(define("added", { balance: 0 }, { a: deposit }), { b: 2, a: 5 });
  const b = (state: Account, factor: number) => (state.balance *= factor);
  await work([define("added", { balance: 0 }, { a: deposit, b })], { replayAlways: true });
  for (const _ of [1, 2]) expect(await run.request("read")).toEqual({ balance: 10 });
});

test("a removed handler parks an entity", async () => {
  const run = await runOld(define("removed", { balance: 0 }, { a: deposit }), { a: 5 });
  await run.signal("read");
  await work([define("removed", { balance: 0 }, {})]);
  expect(await bugOf(run)).toContain("a.state:1");
  expect(await run.published("state")).toEqual({ balance: 5 });
});

test.each([
  ["rejects a request that it had accepted", deposit, refuse],
  ["accepts a request that it had rejected", refuse, deposit],
])("an entity parks if its code now %s", async (change, before, after) => {
  const type = change.split(" ")[0] as string;
  const old = define(type, { balance: 0 }, { a: before });
  const worker = await work([old], { slots: 1 });
  const run = await old.keyed(type, {}).signal("read");
  await Promise.allSettled([run.request("a", 5)]);
  await worker.stop();
  await run.signal("read");
  await work([define(type, { balance: 0 }, { a: after })]);
  expect(await bugOf(run)).toContain(`the code now ${change}, at the step a.state:1`);
});

test("a change inside a step survives a replay", async () => {
  const handlers: Handlers = { a: (state, cents, ctx) => ctx.step("add", () => deposit(state, cents)) };
  const account = define("in-step", { balance: 0 }, handlers);
  const run = await runOld(account, { a: 5 });
  await work([account]);
  expect(await run.request("read")).toEqual({ balance: 5 });
});

test.each([undefined, 1])("a renamed field parks an entity with restartEvery %s", async (restartEvery) => {
  const type = `renamed-${restartEvery}`;
  const run = await runOld(define(type, { balance: 0 }, { a: deposit }, restartEvery), { a: 5 });
  const input = z.object({ state: z.object({ cents: z.number().default(0) }).default({ cents: 0 }) }).nullish();
  await run.signal("read");
  await work([workflow(type, { input }, (given, ctx) => ctx.serve(given?.state ?? { cents: 0 }, { a() {}, read }))]);
  expect(await bugOf(run)).toContain("state.balance: is stored, but the state no longer has that field");
});

test("an entity that ignores the state in its input parks before its first message", async () => {
  const account = workflow("ignored", (_: object, ctx) => ctx.serve({ balance: 0 }, { read }));
  const run = await account.keyed("ignored", { state: { balance: 5 } }).signal("read");
  await work([account]);
  expect(await bugOf(run)).toContain("is not the state in the function's input");
});

test("a restart spares the children of answered requests", async () => {
  let [finish, isSent] = [() => {}, false];
  const finished = new Promise<void>((resolve) => {
    finish = resolve;
  });
  const mail = task("mail", async (_, ctx) => {
    await finished;
    isSent = !ctx.abortSignal.aborted;
  });
  const account = define("children", { balance: 0 }, { send: (_, __, ctx) => void ctx.start(mail) }, 1);
  await work([account, mail], { slots: 3 });
  const run = await account.keyed("children", {}).signal("send");
  const generation = async () => {
    await run.request("read");
    return (await run.get()).status.journal?.generation;
  };
  const before = [await generation(), await generation()];
  finish();
  expect(before).toEqual([0, 0]);
  await expect.poll(generation).toBeGreaterThan(0);
  expect(isSent).toBe(true);
});
