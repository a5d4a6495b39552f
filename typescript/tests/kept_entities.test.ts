// An app's entity stays in memory between its messages, and behaves like one that is replayed for each.
import { AsyncLocalStorage } from "node:async_hooks";
import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { text } from "node:stream/consumers";
import { type Api, type Handle, type Hive, TaskError, type WorkflowContext } from "hive-orchestration";
import { expect, onTestFinished, vi } from "vitest";
import { z } from "zod";
import { Caller, isInsideTask, shareCaller } from "../src/worker/executing.js";
import { estimateBytes, KeptEntities } from "../src/worker/kept_entities.js";
import { longTest, test } from "./run_length.js";
import { bugOf, gate, launch, newApp, ownCluster, ownNode, pathOf, reaches, sharedNode } from "./scene.js";

const { server, client } = await sharedNode();

type Input = { state?: { total: number } };
type Options = { idle?: "1h"; restartEvery?: number };

/** A counter. `prepare` runs before `serve`, and returns the code that gives the reply to `probe`. */
function counterOf(app: Hive, prepare?: (ctx: WorkflowContext) => () => unknown, options: Options = {}) {
  const counts = { starts: 0, handlers: 0 };
  const counter = app.workflow("counter", ({ state = { total: 0 } }: Input, ctx) => {
    counts.starts++;
    const probe = prepare?.(ctx) ?? (() => {});
    const add = (own: typeof state) => {
      counts.handlers++;
      return ++own.total;
    };
    return ctx.serve(state, { add, probe }, options);
  });
  /** A run that has handled one message. */
  const start = async (key = "") => {
    const run = await counter.keyed(counter.type + key, {}).signal("add");
    await reaches(run, "suspended");
    return run;
  };
  return { counter, counts, start };
}

/** The reply, once the entity is suspended again. */
async function ask(run: Handle, name: string, value?: unknown): Promise<unknown> {
  const reply = await run.request(name, value);
  await reaches(run, "suspended");
  return reply;
}

/** Notes the kinds of the reports in each request, and counts the reads of journals. */
async function watchedNode() {
  const seen = { batches: [] as string[][], reads: 0, nextFault: "" as "" | "lost response" | "invalid reply" };
  const proxy = createServer(async (request, response) => {
    let body = request.method === "POST" ? await text(request) : undefined;
    const reports: Api.TaskReport[] = JSON.parse(body || "{}").reports ?? [];
    const ends = reports.filter(({ record, suspended }) => record?.reply ?? suspended);
    const kinds = ends.map(({ suspended }) => (suspended ? "suspended" : "reply"));
    if (kinds.length > 0) seen.batches.push(kinds);
    if (request.url?.includes("/journal")) seen.reads++;
    const fault = kinds.includes("reply") && seen.nextFault;
    if (fault) seen.nextFault = "";
    if (fault === "invalid reply") body = body?.replace(".reply:", "#reply:");
    const answer = await fetch(server.url + request.url, { method: request.method, body }).catch(() => undefined);
    const content = await answer?.text().catch(() => "");
    if (fault === "lost response") response.destroy();
    else response.writeHead(answer?.status ?? 503).end(content);
  });
  await once(proxy.listen(0, "127.0.0.1"), "listening");
  onTestFinished(() => void proxy.close().closeAllConnections());
  return { seen, url: `http://127.0.0.1:${(proxy.address() as AddressInfo).port}` };
}

test("a request takes one handler run, one report request and no poll, and survives a lost response", async () => {
  const { seen, url } = await watchedNode();
  const app = newApp({ url, token: "", logger: { warn() {} } });
  const { counts, start } = counterOf(app);
  await app.start();
  const run = await start();
  expect([await ask(run, "add"), await ask(run, "add")]).toEqual([2, 3]);
  expect(seen.batches).toEqual([["suspended"], ["reply", "suspended"], ["reply", "suspended"]]);
  seen.nextFault = "lost response";
  expect([await run.request("add"), await run.request("add")]).toEqual([4, 5]);
  expect({ ...counts, reads: seen.reads }).toEqual({ starts: 1, handlers: 5, reads: 0 });
});

/** Sends the same messages to two entities, and returns all that their users can see. */
async function historyWith(journalCacheBytes: number | undefined, options: Options) {
  const app = newApp({ slots: 1, journalCacheBytes });
  const effects: string[] = [];
  let starts = 0;
  const account = app.workflow("account", ({ state = { total: 0 } }: Input, ctx) => {
    starts++;
    let handled = 0;
    const add = async (own: typeof state, amount: number) => {
      own.total += amount;
      ctx.log(`message ${++handled}`);
      await ctx.step("book", () => void effects.push(ctx.stepKey.replace(/^[^/]*/, "")));
      if (amount < 0) throw new TaskError("negative");
      return [own.total, handled, await ctx.changed("guard")];
    };
    const read = { schema: z.number().default(1), handle: (own: typeof state, factor: number) => own.total * factor };
    return ctx.serve(state, { add, read }, options);
  });
  await app.start();
  const runs = [await account.submit({}), await account.submit({})];
  const replies = [];
  for (const amount of [1, -2, 3]) {
    for (const run of runs) {
      replies.push(await run.request("add", amount).catch((error) => error.message.includes("negative")));
      replies.push(await ask(run, "read"));
      await run.signal("add", amount);
      await reaches(run, "suspended");
    }
  }
  const ends = await Promise.all(runs.map(async (run) => [await run.published("state"), await logOf(run)]));
  return { starts, seen: { replies, effects, ends } };
}

async function logOf(run: Handle): Promise<string[]> {
  return (await run.logs()).match(/message \d+/g) ?? [];
}

async function compareCacheSizes(options: Options): Promise<void> {
  const sizes = [0, 6000, undefined];
  const [none, small, usual] = await Promise.all(sizes.map((bytes) => historyWith(bytes, options)));
  expect(none?.seen.ends[0]).toEqual([{ total: 8 }, expect.objectContaining({ length: 6 })]);
  expect(small?.seen).toEqual(none?.seen);
  expect(usual?.seen).toEqual(none?.seen);
  expect(usual?.starts).toBeLessThan(small?.starts as number);
}

test("replies, effects, states and logs are the same with any size of cache", () => compareCacheSizes({}));
longTest.each([{ idle: "1h" }, { restartEvery: 7 }] as const)("they are also the same with %j", compareCacheSizes);

test("the context shows the current attempt, and the function keeps its own async context", async () => {
  const app = newApp();
  const tenant = new AsyncLocalStorage<string>();
  const { counts, start } = counterOf(app, (ctx) => {
    tenant.enterWith("ada");
    return () => ctx.step("look", () => [ctx.attempt, tenant.getStore()]);
  });
  await app.start();
  const run = await start();
  expect(await ask(run, "probe")).toEqual([2, "ada"]);
  expect(await ask(run, "probe")).toEqual([3, "ada"]);
  expect(counts.starts).toBe(1);
});

test("a signal that was read before serve aborts when a later attempt is stopped", async () => {
  const app = newApp();
  const events: string[] = [];
  const { counts, start } = counterOf(app, (ctx) => {
    const { abortSignal } = ctx;
    const hang = async () => {
      events.push("began");
      await once(abortSignal, "abort");
      events.push("aborted");
    };
    return () => ctx.step("hang", hang);
  });
  await app.start();
  const run = await start();
  await run.signal("probe");
  await expect.poll(() => events).toEqual(["began"]);
  await run.cancel({ now: true });
  await expect.poll(() => events).toEqual(["began", "aborted"]);
  expect(counts.starts).toBe(1);
});

longTest("each waking has its own run timeout, after which a replay handles the message once", async () => {
  const app = newApp({ logger: { warn() {} }, url: server.url, token: "" });
  const tries: number[][] = [];
  const { counter, counts } = counterOf(app, (ctx) => () => {
    return ctx.step("slow", async () => {
      if (tries.push([ctx.attempt, counts.starts]) > 1) return "whole";
      await once(ctx.abortSignal, "abort");
      return "partial";
    });
  });
  await app.start();
  const submit = () => counter.submit({}, { runTimeout: "3s", backoff: "1ms" });
  const [waiting, run] = [await submit(), await submit()];
  for (const one of [waiting, run]) await reaches(one, "suspended");
  expect([await ask(waiting, "add"), await ask(run, "add")]).toEqual([1, 1]);
  counts.starts = 0;
  expect([await ask(run, "probe"), await ask(run, "add")]).toEqual(["whole", 2]);
  expect(tries).toEqual([[3, 0], [4, 1]]);
  expect((await run.get()).status.past_attempts).toMatchObject([{ attempt: 3, reason: "run_timeout" }]);
  // The other entity has now been in memory for longer than its timeout.
  expect([await ask(waiting, "add"), counts.starts]).toEqual([2, 1]);
});

test.each(["strict", "fail"] as const)("with onChange %s, a wait for another entity's pool fails", async (onChange) => {
  const app = newApp({ slots: 1, logger: { warn() {}, error() {} }, url: server.url, token: "" });
  const [blocked, released] = [gate(), gate()];
  let users = 0;
  const holder = app.workflow("holder", { onChange }, async (_: object, ctx) => {
    if (++users > 1) {
      blocked.open();
      await released.opened;
    }
    return ctx.serve({}, { ping() {} }).finally(released.open);
  });
  await app.start();
  const first = await holder.keyed(holder.type, {}).signal("ping");
  await reaches(first, "suspended");
  const second = await holder.submit({});
  await blocked.opened;
  const now = performance.now.bind(performance);
  const clock = vi.spyOn(performance, "now").mockImplementation(() => now() + 60_000);
  onTestFinished(() => clock.mockRestore());
  await expect(second.result()).rejects.toThrow(/for 60 s.*pool.*inside a step/);
});

test("with an around hook, each message runs in the async context of its own attempt", async () => {
  const span = new AsyncLocalStorage<number>();
  const app = newApp({ slots: 1, around: (ctx, next) => span.run(ctx.attempt, next) });
  const { start } = counterOf(app, (ctx) => () => ctx.step("look", () => span.getStore()));
  await app.start();
  expect(await ask(await start(), "probe")).toBe(2);
});

test.each<[string, (ctx: WorkflowContext) => unknown]>([
  ["its folder", (ctx) => ctx.folder],
  ["the rights to files", (ctx) => ctx.files],
  ["a waiting branch", (ctx) => ctx.start(async () => ctx.signal("other"))],
  ["an unreferenced timer", () => AbortSignal.timeout(3_600_000)],
])("an entity that holds %s is replayed", async (_, hold) => {
  const app = newApp({ slots: 1 });
  const { counts, start } = counterOf(app, (ctx) => {
    hold(ctx);
    return () => {};
  });
  await app.start();
  expect(await ask(await start(), "add")).toBe(2);
  expect(counts).toEqual({ starts: 2, handlers: 3 });
});

test("an entity whose code has acted between two attempts is replayed", async () => {
  const app = newApp();
  const contexts: WorkflowContext[] = [];
  const { counts, start } = counterOf(app, (ctx) => {
    contexts.push(ctx);
    return () => {};
  });
  await app.start();
  const run = await start();
  contexts[0]?.publish("late", true);
  expect(await ask(run, "add")).toBe(2);
  expect([counts.starts, await run.published("late")]).toEqual([2, undefined]);
});

test("an entity is replayed with replayAlways", async () => {
  const app = newApp({ replayAlways: true });
  const { counts, start } = counterOf(app);
  await app.start();
  expect(await ask(await start(), "add")).toBe(2);
  expect(counts.handlers).toBeGreaterThan(2);
});

longTest("a kept entity restarts before its journal is long", async () => {
  const app = newApp();
  const { counts, start } = counterOf(app);
  await app.start();
  const run = await start();
  for (let total = 2; total <= 34; total++) expect(await ask(run, "add")).toBe(total);
  expect([counts.handlers, (await run.get()).status.journal?.generation]).toEqual([34, 1]);
});

test("a kept entity ends when it has been idle, and its steps still know their scope", async () => {
  const app = newApp();
  let starts = 0;
  const session = app.workflow("session", async (_: object, ctx) => {
    starts++;
    await ctx.shield(async () => {
      await ctx.serve({}, { touch() {} }, { idle: "1500ms" });
      await ctx.step("save", () => {});
    });
  });
  await app.start();
  const run = await session.keyed("session", {}).signal("touch");
  await run.result();
  const { journal } = await client.request<Api.GetJournalResponse>("GET", `/tasks/${run.id}/journal`);
  expect([starts, journal?.entries.find(({ key }) => key.name === "save")?.is_shielded]).toEqual([1, true]);
});

test("an entity does not sleep on a reply that the node has refused", async () => {
  const { seen, url } = await watchedNode();
  const app = newApp({ url, token: "", logger: { warn() {} } });
  const { counts, start } = counterOf(app);
  await app.start();
  const run = await start();
  seen.nextFault = "invalid reply";
  expect([await ask(run, "add"), await ask(run, "add"), counts.starts]).toEqual([2, 3, 2]);
});

test("an entity does not go on with a state that the node has refused", async () => {
  const node = await ownNode({ env: { HIVE_TASKS_PAYLOAD_BYTES_MAX: "1024" } });
  const app = newApp({ url: node.url, token: "", logger: { warn() {} } });
  const notes = app.workflow("notes", (_: object, ctx) =>
    ctx.serve<string[], { add: string }>([], { add: (own, note) => own.push(note) }),
  );
  await app.start();
  const run = await notes.submit({});
  for (const letter of "ab") await ask(run, "add", letter.repeat(600));
  await run.signal("add", "c");
  expect(await bugOf(run)).toContain("the node refused the step add.state:2");
});

test("an entity keeps its state through a killed worker and a cancel, and loses it in a purge", async () => {
  const startWorker = () => launch(server.url, process.execPath, [pathOf("programs/wallet.js")]);
  const wallet = newApp({}, "bank").workflow<object>("wallet").keyed("wallet", {});
  const first = startWorker();
  const run = await wallet.signal("deposit", 1);
  await ask(run, "deposit", 2);
  await ask(run, "deposit", 4);
  first.child.kill("SIGKILL");
  const { lines } = startWorker();
  await ask(run, "deposit", 8);
  await ask(run, "deposit", 16);
  await run.cancel();
  await reaches(run, "canceled");
  await run.retry();
  expect(await ask(run, "balance")).toBe(31);
  expect(lines.map((key) => key.split("/").at(-1))).toEqual(["book#4", "book#5"]);
  await run.cancel({ now: true });
  await run.purge();
  expect(await wallet.request("balance")).toBe(0);
});

test("a kept entity leaves a draining version with its state", async () => {
  const [old, next] = [newApp({ version: "kept-old" }, "drained"), newApp({ version: "kept-new" }, "drained")];
  const { counts, start } = counterOf(old);
  const later = counterOf(next).counts;
  await old.start();
  const run = await start();
  expect([await ask(run, "add"), counts.starts]).toEqual([2, 1]);
  await next.start();
  await client.drainWorkerVersion("kept-old");
  await expect.poll(async () => (await run.get()).status.run?.version).toBe("kept-new");
  expect([await ask(run, "add"), later.handlers]).toEqual([3, 1]);
});

test("the successor of a purged entity does not get its state", async () => {
  const app = newApp();
  const { counts, start } = counterOf(app);
  await app.start();
  const run = await start();
  expect(await ask(run, "add")).toBe(2);
  await run.cancel({ now: true });
  await run.purge();
  expect([await ask(await start(), "add"), counts.starts]).toEqual([2, 2]);
});

longTest("entities restart early when memory is short", async () => {
  const app = newApp();
  const { counter, counts, start } = counterOf(app);
  await app.start();
  const input = { state: { total: 0 }, notes: "x".repeat(1_000_000) };
  for (let index = 0; index < 10; index++) {
    await reaches(await counter.keyed(`large-${index}`, input).signal("probe"), "suspended");
  }
  const run = await start();
  for (let total = 2; total <= 5; total++) expect(await ask(run, "add")).toBe(total);
  expect([counts.handlers, (await run.get()).status.journal?.generation]).toEqual([5, 1]);
});

test("a worker does not continue an entity that has had a turn elsewhere", async () => {
  const [first, second] = [newApp({ slots: 1 }, "turns"), newApp({}, "turns")];
  const { counts, start } = counterOf(first);
  counterOf(second);
  const block = first.task("block", (_, ctx) => once(ctx.abortSignal, "abort").then(() => {}));
  await first.start();
  const run = await start();
  const blocker = await block.submit();
  await reaches(blocker, "running");
  await second.start();
  expect(await ask(run, "add")).toBe(2);
  await second.stop();
  await blocker.cancel();
  expect([await ask(run, "add"), counts.starts]).toEqual([3, 2]);
});

longTest("kept entities handle each request once during a failover", async () => {
  const { leader, url } = await ownCluster();
  const app = newApp({ url, token: "", logger: { warn() {} } });
  const { start } = counterOf(app);
  await app.start();
  const runs = await Promise.all(["a", "b", "c"].map(start));
  const send = async (run: Handle) => {
    for (let total = 2; total <= 20; total++) {
      expect(await run.request("add")).toBe(total);
      if (total === 5 && run === runs[0]) await leader.kill();
    }
  };
  await Promise.all(runs.map(send));
});

function whileExecuting<Value>(execute: () => Promise<Value>): Promise<Value> {
  const caller = new Caller({});
  return caller.run(execute).finally(() => caller.end());
}

test("kept code is inside a task only while an attempt continues it", async () => {
  const kept = await whileExecuting(async () => ({ adopt: shareCaller(), run: AsyncLocalStorage.snapshot() }));
  expect(kept.run(isInsideTask)).toBe(false);
  await whileExecuting(async () => {
    kept.adopt();
    expect(kept.run(isInsideTask)).toBe(true);
  });
  expect(kept.run(isInsideTask)).toBe(false);
});

test("the oldest entities are dropped at each limit", () => {
  const kept = new KeptEntities<number>(2 ** 32);
  for (let index = 0; index <= 2000; index++) kept.keep(`${index}`, index, 1, index);
  expect([kept.take("0"), kept.take("1"), kept.take("1")]).toEqual([undefined, 1, undefined]);
  kept.trim(30_010);
  expect([kept.take("10"), kept.take("11")]).toEqual([undefined, 11]);
  kept.keep("large", -1, (160 << 20) - 1, 30_010);
  expect(kept.isMemoryShort).toBe(true);
  expect([kept.take("1999"), kept.take("2000"), kept.take("large")]).toEqual([undefined, 2000, -1]);
  const inSmallHeap = new KeptEntities<number>(2 ** 28);
  inSmallHeap.keep("small", 1, estimateBytes(1, 0, 0), 0);
  inSmallHeap.keep("large", -1, estimateBytes(1, 0, 8 << 20), 0);
  expect([inSmallHeap.isMemoryShort, inSmallHeap.take("large"), inSmallHeap.take("small")]).toEqual([false, undefined, 1]);
});
