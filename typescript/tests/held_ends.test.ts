// A step's end travels with the next report.
import { createRequire } from "node:module";
import { type Api, Client, type Handle, type HiveOptions, outbox, type WorkflowContext } from "hive-orchestration";
import { expect, onTestFinished, vi } from "vitest";
import type { Raw } from "../src/base/json.js";
import { HOLD_MS } from "../src/reports/reporter.js";
import type * as registration from "../src/worker/registration.js";
import { decline, outcomes } from "./flows.js";
import { longTest, test } from "./run_length.js";
import { collect, gate, launch, newApp, ownCluster, ownNode, pathOf, reaches, sharedNode } from "./scene.js";

const { client, server } = await sharedNode();
const { Session } = createRequire(import.meta.url)("../dist/commonjs/worker/registration.js") as typeof registration;

function describeReport({ task_id: _, attempt: __, after_step, ran_ms: ___, record, ...body }: Api.TaskReport): string {
  const kind = record ? `${record.open ? "open" : "end"} ${record.key?.name}` : Object.keys(body)[0];
  return `${kind}${after_step ? "!" : ""}`;
}

/** The reports in each request of the worker's own thread, with "!" for a mark. No timer releases an end. */
function watchRequests(): string[] {
  const requests: string[] = [];
  const [{ report }, { setTimeout }] = [Session.prototype, globalThis];
  const stretched = (run: () => void, ms: number, ...args: []) => setTimeout(run, ms === HOLD_MS ? 1e6 : ms, ...args);
  vi.spyOn(globalThis, "setTimeout").mockImplementation(stretched as typeof setTimeout);
  vi.spyOn(Session.prototype, "report").mockImplementation(function (this: registration.Session, body, options) {
    const reports: Api.TaskReport[] = JSON.parse((body as { reports: Raw }).reports.text);
    const described = reports.filter(({ started }) => !started).map(describeReport);
    if (described.length > 0) requests.push(described.join(", "));
    return report.call(this, body, options);
  });
  onTestFinished(() => void vi.restoreAllMocks());
  return requests;
}

async function start(code: (ctx: WorkflowContext) => unknown, options: Partial<HiveOptions> = {}): Promise<Handle> {
  const app = newApp(options);
  const order = app.workflow("order", async (isDone: boolean, ctx) => (isDone ? 7 : code(ctx)));
  await app.start();
  return order.submit(false);
}

/** A step after which the end cannot get the expected number. */
function chargeAmidNews(ctx: WorkflowContext, effects: string[]): Promise<number> {
  return ctx.step("charge", async () => {
    effects.push("charge");
    await client.handle(ctx.taskId).signal("news");
    return 7;
  });
}

test("three steps take four requests", async () => {
  const requests = watchRequests();
  const code = async (ctx: WorkflowContext) => {
    for (const name of "abc") await ctx.step(name, () => name);
  };
  await (await start(code)).result();
  expect(requests).toEqual(["open a", "end a, open b!", "end b, open c!", "end c, completed!"]);
});

test("a held value equals the one that a replay gets", async () => {
  const values = [undefined, null, "", -0, 1e21, 2n ** 70n, { b: [1e-7, "é\0"], a: new Date(0) }, { base64: "YQ==" }];
  const seen: unknown[][] = [];
  const requests = watchRequests();
  const run = await start(async (ctx) => {
    const got: unknown[] = [];
    seen.push(got);
    for (const value of values) got.push(await ctx.step("get", () => value));
    await ctx.signal("go");
  }, { journalCacheBytes: 0 });
  await reaches(run, "suspended");
  await run.signal("go");
  await run.result();
  expect(requests.filter((request) => request === "end get, open get!")).toHaveLength(values.length - 1);
  expect(requests.slice(values.length)).toEqual(["end get", "suspended", "completed"]);
  expect(seen).toStrictEqual([seen[1], seen[0]]);
});

test.each<[string, (ctx: WorkflowContext) => Promise<unknown>]>([
  ["one try", (ctx) => ctx.step("a", () => 1, { maxAttempts: 1 })],
  ["a large value", (ctx) => ctx.step("a", () => "é".repeat(9000))],
  ["bytes", (ctx) => ctx.step("a", () => Buffer.from("a"))],
  ["a race", (ctx) => Promise.race([ctx.step("a", () => 1), ctx.signal("never")])],
  ["a group", (ctx) => ctx.all([ctx.step("a", () => 1), ctx.step("b", () => 1)])],
])("a step with %s waits for the answer to its end", async (_, code) => {
  const requests = watchRequests();
  await (await start(async (ctx) => void (await code(ctx)))).result();
  expect(requests.join()).toContain("end a");
  expect(requests.join()).not.toContain("!");
});

test("an around hook gets a result only when the last end is durable", async () => {
  const requests = watchRequests();
  await (await start((ctx) => ctx.step("a", () => 1), { around: (_, next) => next() })).result();
  expect(requests).toEqual(["open a", "end a", "completed"]);
});

test.each(["step", "return", "sleep", "failure", "restart"])(
  "a run goes on in its attempt after a signal during a step, if a %s follows",
  async (then) => {
    const [requests, effects]: [string[], string[]] = [watchRequests(), []];
    const run = await start(async (ctx) => {
      const value = await ctx.undo("refund", () => effects.push("refund"), async () => {
        const charged = await chargeAmidNews(ctx, effects);
        ctx.log("charged");
        if (then === "step") await ctx.step("ship", () => effects.push("ship"));
        if (then === "sleep") await ctx.sleep("pause", "1ms");
        if (then === "failure") decline();
        return charged;
      });
      return then === "restart" ? ctx.restart(true) : value;
    });
    const { status } = await run.ended();
    expect(status.state).toBe(then === "failure" ? "failed" : "completed");
    if (then !== "failure") expect(await run.result()).toBe(7);
    expect(effects).toEqual(["charge", ...({ step: ["ship"], failure: ["refund"] }[then] ?? [])]);
    expect((await run.logs()).match(/^charged$/gm)).toHaveLength(1);
    expect(requests.join()).toContain("!");
    expect(requests.join()).not.toContain("suspended");
  },
);

test.each([false, true])("a signal during the last step is logged as dropped (with a hook: %s)", async (hasHook) => {
  watchRequests();
  const run = await start((ctx) => chargeAmidNews(ctx, []), hasHook ? { around: (_, next) => next() } : {});
  await run.result();
  expect((await run.logs()).match(/its untaken signals are dropped: news \(1\)/g)).toHaveLength(1);
});

test("later records name the true numbers of the ends that signals have moved", async () => {
  const run = await start(async (ctx) => {
    await chargeAmidNews(ctx, []);
    await ctx.signal("news");
    await chargeAmidNews(ctx, []);
    await ctx.undo("refund", () => {}, async () => {
      await chargeAmidNews(ctx, []);
      await ctx.step("ship", () => {});
      decline();
    }).catch(() => {});
    return ctx.attempt;
  });
  expect(await run.result()).toBe(1);
  const steps = (await run.journal()).filter(({ key, is_memo }) => key.kind === "step" && !is_memo);
  expect(steps.map(({ key, number, position, undo }) => [key.name, number, position, undo?.after_number])).toEqual([
    ["charge", 2, 0, undefined],
    ["charge", 4, 2, undefined],
    ["charge", 7, 4, undefined], // after the block's memo and the third signal
    ["ship", 8, 7, undefined],
    ["refund", 9, 8, 4],
  ]);
});

/** Starts a workflow that goes on from a value which its node then refuses. */
async function startWithFalseResult(then: (ctx: WorkflowContext, own: Client) => Promise<unknown>): Promise<Client> {
  const node = await ownNode({ args: ["--set", "tasks.payload_bytes_max=2048"] });
  const code = async (ctx: WorkflowContext) => {
    await ctx.step("charge", () => "x".repeat(3000));
    await then(ctx, node.client);
  };
  await expect((await start(code, { client: node.client })).result()).rejects.toThrow("at most 2048 are allowed");
  return node.client;
}

const CALLS = {
  submit: (own: Client, key: string) => own.submit("mail", null, { idempotencyKey: key }),
  signal: (own: Client, key: string) => own.keyed("mail", key).signal("go", 1, { idempotencyKey: key }),
  request: (own: Client, key: string) =>
    own.request("POST", "/tasks", { body: { type: "mail", idempotency_key: key } }),
};

test.each(Object.entries(CALLS))("a client's %s is not made after a false result", async (_, call) => {
  const tried = vi.fn((ctx: WorkflowContext, own: Client) => call(own, ctx.taskId));
  const own = await startWithFalseResult(tried);
  expect([tried.mock.calls.length, await collect(own.listTasks({ type: "mail" }))]).toEqual([1, []]);
});

test("an outbox row is not written after a false result", async () => {
  const texts: string[] = [];
  const query = async (text: string) => ({ rows: [texts.push(text)] });
  await startWithFalseResult((ctx) => outbox.submit({ query } as never, "mail", null, { idempotencyKey: ctx.taskId }));
  expect(texts).not.toEqual([]);
  expect(texts.join()).not.toContain("INSERT");
});

test.each(Object.entries(CALLS))("a %s from outside waits for the end's answer, unlike an insert", async (_, call) => {
  const { report } = Session.prototype;
  const [sent, mayAnswer, order] = [gate(), gate(), [] as string[]];
  onTestFinished(() => void vi.restoreAllMocks());
  vi.spyOn(Session.prototype, "report").mockImplementation(async function (this: registration.Session, body, options) {
    const hasEnd = (body as { reports: Raw }).reports.text.includes("receipt");
    if (hasEnd) sent.open();
    if (hasEnd) await mayAnswer.opened;
    return report.call(this, body, options).finally(() => hasEnd && order.push("end"));
  });
  const run = await start(async (ctx) => void (await ctx.step("charge", () => "receipt")));
  onTestFinished(() => mayAnswer.open());
  await sent.opened;
  const called = call(client, run.id).then(() => order.push("call"));
  const impatient = new Client({ url: server.url, token: "", timeout: 200 });
  await expect(call(impatient, run.id)).rejects.toThrow("no node has confirmed the end of a workflow's step");
  await run.get(); // a read does not wait
  await outbox.submit({ query: async () => ({ rows: [] }) } as never, "mail", null);
  mayAnswer.open();
  await called;
  expect(order).toEqual(["end", "call"]);
});

test("a client's read sees the end", async () => {
  watchRequests();
  const run = await start(async (ctx) => {
    await ctx.step("charge", () => 1);
    return outcomes(client.handle(ctx.taskId));
  });
  expect(await run.result()).toEqual(["charge completed"]);
});

test.each(["step", "return"])("a refused value fails its step once and is undone, if a %s follows", async (then) => {
  const node = await ownNode({ args: ["--set", "tasks.payload_bytes_max=2048"] });
  const [requests, effects]: [string[], string[]] = [watchRequests(), []];
  const code = (ctx: WorkflowContext) =>
    ctx.undo("refund", () => effects.push("refund"), async () => {
      await ctx.step("charge", () => "x".repeat(3000 * effects.push("charge")));
      if (then === "step") await ctx.step("ship", () => effects.push("ship"));
    });
  await expect((await start(code, { client: node.client })).result()).rejects.toThrow("at most 2048 are allowed");
  expect(effects).toEqual(["charge", "refund"]);
  expect(requests.join()).toContain("!");
});

test.each([
  ["step", "canceled", ["charge", "refund"]],
  ["return", "completed", ["charge"]],
])("after a cancel during a step, a run whose %s follows is %s", async (then, state, expected) => {
  const effects: string[] = [];
  const run = await start((ctx) =>
    ctx.undo("refund", () => effects.push("refund"), async () => {
      await ctx.step("charge", () => effects.push("charge") && client.handle(ctx.taskId).cancel());
      if (then === "step") await ctx.step("ship", () => effects.push("ship"));
    }),
  );
  expect([(await run.ended()).status.state, effects]).toEqual([state, expected]);
  expect(await outcomes(run)).toContain("charge completed");
});

test("a worker that drains sends the end, and begins no further step", async () => {
  const app = newApp();
  const drained = gate();
  const order = app.workflow("order", async (_, ctx) => {
    await ctx.step("charge", () => void app.drain().then(drained.open));
    await ctx.step("ship", () => {});
  });
  await app.start();
  const run = await order.submit();
  await drained.opened;
  expect(await outcomes(run)).toEqual(["charge completed"]);
});

test.each([
  [1, 1],
  [5, 1],
  [5, 5],
])("the ends of %i runs are sent while run %i blocks the event loop", async (count, blocker) => {
  const type = `busy-${count}-${blocker}.compute`;
  const runs = await Promise.all(Array.from({ length: count }, () => client.submit(type)));
  launch(server.url, process.execPath, [pathOf("programs/computing.js"), `${count}`, `${blocker}`]);
  for (const run of runs) await expect.poll(() => outcomes(run)).toContain("charge completed");
});

longTest("a held end and the next step outlast the leader", async () => {
  const { leader, url } = await ownCluster();
  const effects: string[] = [];
  const run = await start(async (ctx) => {
    await ctx.step("charge", () => effects.push("charge") && leader.kill());
    await ctx.step("ship", () => effects.push("ship"));
  }, { client: new Client({ url, token: "", logger: { warn() {} } }) });
  await run.result();
  expect([effects, await outcomes(run)]).toEqual([["charge", "ship"], ["charge completed", "ship completed"]]);
});
