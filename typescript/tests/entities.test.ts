import { type Context, type DirectOptions, type DurationText, TaskError } from "hive-orchestration";
import { describe, expect } from "vitest";
import { z } from "zod";
import { workflow } from "./declared.js";
import { openTimers, refuse } from "./flows.js";
import { longTest, shortOnlyIf, test } from "./run_length.js";
import { bugOf, sharedNode, work } from "./scene.js";

const { client } = await sharedNode();

type Account = { total: number; log: { amounts: number[] } };
type Input = { idle?: DurationText; state?: Account };
const EMPTY: Account = { total: 0, log: { amounts: [] } };

function book(state: Account, amount: number): number {
  state.log.amounts.push(amount);
  state.total += amount;
  return state.total;
}

/** A full worker suspends at once, and one without a cache keeps no entity in memory. */
const REPLAYING = { slots: 1, journalCacheBytes: 0 };

class Declined extends Error {}

const serveAccount = ({ idle, state }: Input, ctx: Context) =>
  ctx.serve(
    { ...EMPTY, ...state },
    {
      add: { schema: z.number(), handle: (account, amount) => book(account, amount) },
      ignore() {},
      async fail(account, how: string, { taskId }) {
        book(account, 1000);
        const decline = () => Promise.reject(new Declined("declined"));
        if (how === "step") await ctx.step("bank", decline, { maxAttempts: 1 });
        if (how === "typed") await ctx.step("bank", decline, { maxAttempts: 1, raises: [Declined] });
        if (how === "child") await ctx.call(refuse);
        if (how === "large reply") return "x".repeat(1 << 20);
        if (how === "large state") return void Object.assign(account, { text: taskId.repeat(1 << 16) });
        throw new TaskError("overdrawn");
      },
    },
    { idle },
  );

describe.each([false, true])("an entity with replayAlways %s", (replayAlways) => {
  const test = shortOnlyIf(!replayAlways);
  const account = workflow(`account-${replayAlways}`, serveAccount);

  test("rejects what fails, restores its state, and leaves one timer", async () => {
    await work([account, refuse], { replayAlways });
    const ada = account.keyed(account.type, { idle: "1h" });
    expect(await ada.request("add", 5)).toBe(5);
    const failures = { step: "bank failed", typed: /^declined$/, child: "refused", own: /^overdrawn$/ };
    for (const [how, message] of Object.entries({ ...failures, "large reply": "limit", "large state": "limit" })) {
      await expect(ada.request("fail", how)).rejects.toThrow(message);
    }
    await expect(ada.request("add", "five")).rejects.toThrow(/^value: .*number/);
    const run = await ada.signal("fail", "own");
    await ada.signal("add", 1);
    expect(await ada.request("add", 2)).toBe(8);
    expect(await ada.published("state")).toEqual({ total: 8, log: { amounts: [5, 1, 2] } });
    expect((await run.logs()).split("the signal fail has failed: overdrawn")).toHaveLength(2);
    await expect.poll(() => openTimers(run)).toEqual(["idle"]);
    await run.cancel();
    expect((await run.ended()).status.state).toBe("canceled");
  });
});

longTest("an entity restarts with its state, and handles each of many concurrent requests once", async () => {
  const account = workflow("busy", serveAccount);
  await work([account]);
  const ada = account.keyed("busy", {});
  const run = await ada.signal("add", 0);
  // Nine large values make up the 8 MiB after which it restarts.
  const send = async () => {
    const totals = [await ada.request<number>("add", 1)];
    await ada.signal("ignore", "x".repeat(1_000_000));
    while (totals.length < 4) totals.push(await ada.request("add", 1));
    return totals;
  };
  const totals = (await Promise.all(Array.from({ length: 9 }, send))).flat();
  expect(totals.sort((left, right) => left - right)).toEqual(Array.from({ length: 36 }, (_, index) => index + 1));
  expect((await run.get()).status.journal?.generation).toBe(1);
});

test.each([
  ["restarts early", false],
  ["does not restart early while it has a child", true],
])("an entity that replays for each message %s", async (name, hasChild) => {
  const cold = workflow(`cold-${hasChild}`, ({ state = { count: 0 } }: { state?: { count: number } }, ctx) => {
    const add = (counter: typeof state) => {
      if (hasChild && counter.count === 0) ctx.start("nobody");
      return ++counter.count;
    };
    return ctx.serve(state, { add });
  });
  const worker = await work([cold], REPLAYING);
  const keyed = cold.keyed(name, {});
  await Promise.all(Array.from({ length: 10 }, () => keyed.request("add")));
  const run = client.handle((await keyed.publishedState()).taskId as string);
  for (const count of [11, 12]) {
    await run.waitUntilAsked("add");
    expect(await keyed.request("add")).toBe(count);
  }
  expect((await run.get()).status.journal?.generation).toBe(hasChild ? 0 : 1);
  expect(await worker.rehearse()).toEqual({ checked: 1, runs: [] });
});

test("restartEvery restarts an entity, and lowering it loses no signal", async () => {
  let restartEvery = 100;
  const often = workflow("often", ({ state = { count: 0 } }: { state?: { count: number } }, ctx) =>
    ctx.serve(state, { add: (counter) => ++counter.count }, { restartEvery }),
  );
  await work([often], REPLAYING);
  const keyed = often.keyed("often", {});
  const run = await keyed.signal("add");
  for (let more = 0; more < 3; more++) await keyed.signal("add");
  await expect.poll(() => keyed.published("state")).toEqual({ count: 4 });
  await run.waitUntilAsked("add");
  restartEvery = 1;
  expect([await keyed.request("add"), await keyed.request("add")]).toEqual([5, 6]);
  await expect.poll(async () => (await run.get()).status.journal?.generation).toBe(2);
});

test("a bug in its first message parks an entity, and fixed code replies", async () => {
  let isFixed = false;
  const fragile = workflow("fragile", (_, ctx) =>
    ctx.serve({}, { ask: (state) => (isFixed ? "fixed" : Object.assign(state, { at: new Date() })) }),
  );
  const keyed = fragile.keyed("fragile");
  const { taskId, idempotencyKey } = await keyed.request<never>("ask", 1, { timeout: 0 }).catch((error) => error);
  await work([fragile]);
  expect(await bugOf(client.handle(taskId))).toContain("state.at: is a Date");
  isFixed = true;
  expect(await keyed.request("ask", 1, { idempotencyKey })).toBe("fixed");
});

test("an idle entity returns its state, and the next request starts anew", async () => {
  const account = workflow("idle", serveAccount);
  await work([account]);
  const ada = client.keyed(account, "idle", { idle: "20ms" });
  expect(await (await ada.signal("add", 5)).result()).toEqual({ total: 5, log: { amounts: [5] } });
  expect(await ada.request("add", 1)).toBe(1);
});

describe("in a direct call, an entity", () => {
  const many = (name: string): DirectOptions["requests"] => Array.from({ length: 501 }, () => [name, 1]);
  const direct = (code: (ctx: Context) => unknown, options?: DirectOptions) =>
    workflow("direct", (_: object, ctx) => code(ctx)).invoke({}, options);

  longTest("replies and publishes across a restart, which keeps the input as it was", async () => {
    const heard: unknown[] = [];
    const counter = workflow("counter", (input: { starts: number; state?: { count: number } }, ctx) => {
      ctx.publish("starts", ++input.starts);
      return ctx.serve({ count: 0, ...input.state }, { add: (state) => ++state.count }, { idle: "1h" });
    });
    const onReply = ({ value }: { value?: unknown }) => heard.push(value);
    const onPublish = (name: string, value: unknown) => name === "starts" && heard.push(`start ${value}`);
    expect(await counter.invoke({ starts: 0 }, { requests: many("add"), onReply, onPublish })).toEqual({ count: 501 });
    expect([heard[0], ...heard.slice(heard.lastIndexOf("start 1") - 1).slice(0, 3)]).toEqual(["start 1", 333, "start 1", 334]);
  });

  test("takes any name, and treats its state as a restart would after each message", async () => {
    const replies: unknown[] = [];
    type State = Record<string, unknown>;
    const handlers = {
      ["__proto__"]: (state: State) => void Object.assign(state, { gone: undefined, a: state.list, b: state.list }),
      toString: (state: State) => ["gone" in state, state.a === state.b],
    };
    const requests = [["constructor"], ["__proto__"], ["toString"]] as const;
    await direct((ctx) => ctx.serve<State, typeof handlers>({ list: [] }, handlers, { idle: "1ms" }), {
      requests,
      onReply: ({ name, value }) => replies.push([name, value]),
    });
    expect(replies).toEqual([
      ["__proto__", undefined],
      ["toString", [false, false]],
    ]);
  });

  const shared = { count: 0 };
  const set = (value: unknown) => (ctx: Context) => ctx.serve({}, { go: (state) => Object.assign(state, { value }) });
  test.each<[string, (ctx: Context) => unknown]>([
    ["state.value[0]: is a Date", set([new Date()])],
    ["value: JSON cannot hold a Map", set(new Map())],
    ["state: must be an object", (ctx) => ctx.serve(0 as never, { go() {} })],
    ["handlers: must be a plain object", (ctx) => ctx.serve({}, { __proto__: () => {} })],
    ["handlers.go: must be a function", (ctx) => ctx.serve({}, { go: 1 as never })],
    ["handlers.go: changes the object that was passed", (ctx) => ctx.serve(shared, { go: () => shared.count++ })],
    ["state: is frozen or sealed", (ctx) => ctx.serve(Object.freeze({}), { go() {} })],
    ["state: is not the state in the function's input", (ctx) => ctx.serve({ n: 0 }, { go: (state) => state.n++ })],
    ["restartEvery: must be an integer", (ctx) => ctx.serve({}, { go() {} }, { restartEvery: 0 })],
    ["maxWait: is required", (ctx) => ctx.batch("go", {} as never)],
    ["maxSize: must be an integer", (ctx) => ctx.batch("go", { maxWait: "1ms", maxSize: 0 })],
    ["at most 32 names", (ctx) => Array.from({ length: 33 }, (_, index) => ctx.publish(`n${index}`, 1))],
    ["calls ctx.publish", (ctx) => ctx.step("inside", () => ctx.publish("name", 1))],
  ])("is refused with: %s", async (message, code) => {
    await expect(direct(code, { requests: many("go") })).rejects.toThrow(message);
  });

  test("is refused at once if its input cannot carry the state", async () => {
    const code = (_: unknown, ctx: Context) => ctx.serve({ count: 0 }, { go() {} });
    await expect(workflow("text", code).invoke("text")).rejects.toThrow("payload: must be an object");
    const input = z.object({ id: z.string(), state: z.object({}).optional() });
    await expect(workflow("strips", { input }, code).invoke({ id: "a" })).rejects.toThrow("drops or changes the state");
  });

  test("should restart after 8 MiB of results, whatever the function does to them", async () => {
    const count = await direct(async (ctx) => {
      let steps = 0;
      for (; !ctx.shouldRestart; steps++) (await ctx.step("large", () => ["é".repeat(1 << 19)])).pop();
      return steps;
    });
    expect(count).toBe(8);
  });
});
