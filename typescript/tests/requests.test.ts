import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { Client, RequestError, RequestRejectedError, RequestUnansweredError, TaskError } from "hive-orchestration";
import { replay } from "hive-orchestration/testing";
import { describe, expect, onTestFinished } from "vitest";
import { z } from "zod";
import { task, workflow } from "./declared.js";
import { flows, hang, openTimers, outcomes } from "./flows.js";
import { shortOnlyIf, test } from "./run_length.js";
import { bugOf, collect, gate, sharedNode, work } from "./scene.js";

const { client } = await sharedNode();

describe.each([false, true])("with replayAlways %s", (replayAlways) => {
  const test = shortOnlyIf(replayAlways);
  const start = flows(replayAlways);

  test("a workflow replies, rejects and takes plain signals", async () => {
    const run = await start(async (ctx) => {
      const [first, second, third] = [await ctx.request("ask"), await ctx.request("ask"), await ctx.request("ask")];
      ctx.publish("seen", [first.value, second.value, third.value]);
      await third.reply({ big: 2n ** 62n });
      await first.reply("nobody listens");
      void second.reject("no");
      return [first.expectsReply, second.expectsReply, await ctx.request("late", { timeout: "1ms" })];
    });
    await run.signal("ask", 1);
    const second = run.request("ask", 2).catch((error) => error);
    await expect.poll(async () => (await run.journal()).some(({ is_request }) => is_request)).toBe(true);
    expect(await run.request("ask", 3)).toEqual({ big: 2n ** 62n });
    expect(await run.published()).toEqual({ seen: [1, 2, 3] });
    expect(await second).toBeInstanceOf(RequestRejectedError);
    expect(await second).toBeInstanceOf(RequestError);
    expect(await second).toMatchObject({ message: "no", taskId: run.id, code: "request_rejected" });
    expect(await run.result()).toEqual([false, true, null]);
    expect((await outcomes(run)).filter((line) => line.includes("reply"))).toEqual([
      "ask.reply:3 completed",
      "ask.reply:2 completed",
    ]);
  });

  test("a request that loses a race stays, and one that wins closes its timeout", async () => {
    const run = await start(async (ctx) => {
      const { index } = await ctx.first([ctx.request("ask"), ctx.sleep("nap", "1ms")]);
      ctx.publish("winner", index);
      const wait = ctx.start(ctx.request("ask", { timeout: "1d" }));
      await (await (await ctx.first([wait])).result())?.reply("answer");
      await ctx.signal("end");
    });
    await expect.poll(() => openTimers(run)).toEqual(["ask"]);
    expect([await run.request("ask"), await run.published("winner")]).toEqual(["answer", 1]);
    expect(await openTimers(run)).toEqual([]);
    await run.signal("end");
    await run.result();
  });

  test("a request that fails its schema is rejected, and the next one is taken", async () => {
    const run = await start(async (ctx) => {
      const request = await ctx.request("ask", { schema: z.number(), timeout: "1d" });
      await request?.reply(request.value + 1);
    });
    await run.waitUntilAsked("ask");
    await expect(run.request("ask", "text")).rejects.toBeInstanceOf(RequestRejectedError);
    expect(await run.request("ask", 1, { schema: z.number().transform(String) })).toBe("2");
  });

  test("a canceled workflow can still reject its request in a shield", async () => {
    const run = await start(async (ctx) => {
      const request = await ctx.request("ask");
      await ctx
        .signal("never")
        .catch(() => request.reply("refused by the cancel"))
        .catch(() => ctx.shield(() => request.reject("canceled")));
    });
    const reply = run.request("ask").catch((error) => error.message);
    await run.waitUntilAsked("never");
    await run.cancel();
    expect([await reply, (await run.ended()).status.state]).toEqual(["canceled", "canceled"]);
  });

  test("a batch ends at its size, its pause or its deadline, and loses nothing", async () => {
    const run = await start(async (ctx) => {
      await ctx.signal("go");
      const full = await ctx.batch("edit", { maxWait: "1h", maxSize: 2 });
      const quiet = await ctx.batch("edit", { maxWait: "1h", quiet: "20ms" });
      const empty = await ctx.batch("edit", { maxWait: "1h", timeout: "1ms" });
      await ctx.signal("again");
      return [full, quiet, empty, await ctx.batch("edit", { maxWait: "20ms", quiet: "1h" })];
    });
    for (const value of [1, undefined, 3, 4]) await run.signal("edit", value);
    await run.signal("go");
    await run.waitUntilAsked("again");
    await run.signal("edit", 5);
    await run.signal("again");
    expect(await run.result()).toEqual([[1, null], [3, 4], [], [5]]);
    expect(await outcomes(run)).toContain("edit.max_wait withdrawn");
  });

  test("a batch goes on without a signal that fails its schema", async () => {
    const run = await start((ctx) => ctx.batch("edit", { maxWait: "1h", quiet: "1h", maxSize: 2, schema: z.number() }));
    await run.signal("edit", 1);
    await expect.poll(() => openTimers(run)).toContain("edit.max_wait");
    for (const value of ["text", 2]) await run.signal("edit", value);
    expect(await run.result()).toEqual([1, 2]);
  });

  test("published values are copied, survive a restart and the end, and are watched", async () => {
    let generation = 0;
    const run = await start(async (ctx) => {
      if (generation > 0) return ctx.publish("gone", null);
      const list = [1];
      ctx.publish("__proto__", list);
      ctx.publish("gone", true);
      list.push(2);
      await ctx.signal("go");
      ctx.publish("count", 1);
      await ctx.step("next", () => 0);
      ctx.publish("count", 2);
      const { spec } = await ctx.step("input", () => client.handle(ctx.taskId).get());
      generation++;
      return ctx.restart(spec.payload);
    });
    const states = collect(run.watch());
    await expect.poll(() => run.published("gone")).toBe(true);
    expect(await run.published("toString")).toBeUndefined();
    const { revision } = await run.publishedState();
    await expect(run.publishedState({ after: revision, timeout: "20ms" })).rejects.toThrow("nothing new in 20 ms");
    await run.signal("go");
    await run.result();
    expect(JSON.stringify(await run.published())).toBe('{"__proto__":[1],"count":2}');
    const counts = (await states).map(({ values }) => values.count ?? 0);
    expect([counts, counts.at(-1)]).toEqual([counts.toSorted(), 2]);
  });
});

describe("a request", () => {
  const start = flows();

  test("times out with advice, and its key waits for the same reply", async () => {
    const run = await start(async (ctx) => {
      await ctx.signal("go");
      await (await ctx.request("ask")).reply("late");
      return await ctx.request("ask", { timeout: "1ms" });
    });
    await run.waitUntilAsked("go");
    const error = await run.request<never>("ask", 1, { timeout: "20ms" }).catch((thrown) => thrown);
    expect(error).toMatchObject({ name: "RequestTimeoutError", code: "deadline_exceeded", taskId: run.id });
    expect(error.message).toMatch(/no reply after 20 ms.*\bgo\b.*idempotencyKey/);
    const how = { idempotencyKey: error.idempotencyKey };
    const signal = AbortSignal.timeout(20);
    expect(await run.request("ask", 1, { ...how, signal }).catch((reason) => reason)).toBe(signal.reason);
    await run.signal("go");
    expect([await run.request("ask", 1, how), await run.result()]).toEqual(["late", undefined]);
    expect(await run.request("ask", 1, how)).toBe("late");
  });

  test("gets an error if the function ends without a reply", async () => {
    const run = await start(async (ctx) => {
      await ctx.request("ask");
      throw new TaskError("gave up", { isRetryable: false });
    });
    await expect(run.request("ask")).rejects.toBeInstanceOf(RequestUnansweredError);
  });

  test("must not be answered twice, or in a step", async () => {
    const twice = await start(async (ctx) => {
      const request = await ctx.request("ask");
      await request.reply(1);
      await request.reject("no");
    });
    expect(await twice.request("ask")).toBe(1);
    expect(await bugOf(twice)).toContain("the request ask is answered twice");
    const inStep = await start(async (ctx) => {
      const request = await ctx.request("ask");
      await ctx.step("answer", () => request.reply(1));
    });
    await expect(inStep.request("ask", 1, { timeout: 0 })).rejects.toThrow("no reply");
    expect(await bugOf(inStep)).toContain("a step cannot use the journal");
  });

  test("that was answered may get another value from new code, but no rejection", async () => {
    const version = (answer: "reply" | "reject") =>
      workflow("versioned", async (_, ctx) => {
        await (await ctx.request("ask"))[answer](String(Math.random()));
        await ctx.signal("end");
      });
    const worker = await work([version("reply")]);
    const run = await client.submit("versioned");
    await run.request("ask");
    await run.waitUntilAsked("end");
    expect(await worker.rehearse()).toEqual({ checked: 1, runs: [] });
    await expect(replay(version("reject"), await run.journal())).rejects.toThrow("now rejects a request that");
  });

  test("sees what a function publishes while its step runs, also after many removals", async () => {
    const { open, opened } = gate();
    const run = await start(async (ctx) => {
      for (let index = 0; index < 100; index++) {
        ctx.publish(`name ${index - 1}`, null);
        ctx.publish(`name ${index}`, index);
      }
      await ctx.step("long", () => opened);
    });
    await expect.poll(() => run.published()).toEqual({ "name 99": 99 });
    open();
    await run.result();
  });
});

describe("publishing", () => {
  test("in a task without steps leaves its abort signal working", async () => {
    const staged = task("staged", (_, ctx) => hang(ctx, () => ctx.publish("stage", "begun"))());
    await work([staged]);
    const run = await staged.submit();
    await expect.poll(() => run.published("stage")).toBe("begun");
    await run.cancel();
    expect((await run.ended()).status.state).toBe("canceled");
  });

  test.each(["wait", "end"])("too many names over a restart park the run at its %s", async (place) => {
    const names = workflow(`names-${place}`, async (prefix: string, ctx) => {
      for (let index = 0; index < 20; index++) ctx.publish(`${prefix} ${index}`, index);
      if (prefix === "first") return ctx.restart("second");
      if (place === "wait") await ctx.signal("never");
    });
    await work([names]);
    expect(await bugOf(await names.submit("first"))).toMatch(/32/);
  });
});

describe("a keyed handle", () => {
  test("starts one task, and a successor gets what comes at the end, without a warning", async () => {
    const [ending, ended] = [gate(), gate()];
    const once = workflow("once", async ({ factor }: { factor: number }, ctx) => {
      const request = await ctx.request<number>("scale");
      await request.reply(request.value * factor);
      await ctx.step("end", () => {
        ending.open();
        return ended.opened;
      });
      ctx.publish("last", request.value);
    });
    await work([once]);
    const keyed = once.keyed("once:1", { factor: 10 });
    expect([await keyed.published(), await keyed.published("last")]).toEqual([{}, undefined]);
    const states = keyed.watch();
    expect((await states.next()).value).toMatchObject({ taskId: undefined, values: {} });
    const next = states.next();
    const first = await keyed.signal("scale", 1, { idempotencyKey: "first" });
    expect((await next).value.taskId).toBe(first.id);
    await ending.opened;
    const reply = keyed.request("scale", 2);
    await first.signal("plain");
    await expect.poll(async () => (await first.journal()).filter(({ is_request }) => is_request)).toHaveLength(1);
    ended.open();
    expect(await reply).toBe(20);
    expect(await first.logs()).toMatch(/signals are dropped: plain \(1\)\n/);
    await expect.poll(() => keyed.published("last")).toBe(2);
    await keyed.signal("scale", 1, { idempotencyKey: "first" });
    expect(await collect(client.listTasks({ type: "once" }))).toHaveLength(2);
  });

  test("refuses bad input before it sends anything", async () => {
    const typed = workflow("typed", { input: z.object({ id: z.string() }) }, () => {});
    expect(() => typed.keyed("", { id: "a" })).toThrow("key: must be a string of 1 to 128 bytes");
    expect(() => typed.keyed("a", { id: "a" }, { unique: "b" } as never)).toThrow("unique: cannot be combined");
    await expect(typed.keyed("a", { id: 1 as never }).signal("go")).rejects.toThrow("payload.id");
    await expect(typed.keyed("a", { id: "a" }).request("go", new Map())).rejects.toThrow("cannot hold a Map");
    await expect(typed.keyed("a", { id: "a" }).request("go", 1, { wait: 1 } as never)).rejects.toThrow("wait: is not");
    expect(await collect(client.listTasks({ type: "typed" }))).toEqual([]);
  });

  test("does not take a proxy's 404 for a missing task", async () => {
    const proxy = createServer((_, response) => void response.writeHead(404).end("404 page not found"));
    await new Promise<void>((resolve) => proxy.listen(0, "127.0.0.1", resolve));
    onTestFinished(() => void proxy.close().closeAllConnections());
    const behind = new Client({ url: `http://127.0.0.1:${(proxy.address() as AddressInfo).port}`, timeout: "200ms" });
    await expect(behind.getTask("1")).rejects.toMatchObject({ code: "unavailable" });
  });

  test.for([400, 401, 403, 405, 500])("outlasts a proxy's status %i once a request has succeeded", async (status) => {
    const statuses = [200, status, status];
    const proxy = createServer((_, response) => void response.writeHead(statuses.shift() ?? 200).end("{}"));
    await new Promise<void>((resolve) => proxy.listen(0, "127.0.0.1", resolve));
    onTestFinished(() => void proxy.close().closeAllConnections());
    const url = `http://127.0.0.1:${(proxy.address() as AddressInfo).port}`;
    const behind = new Client({ url });
    await behind.request("GET", "/whoami");
    await behind.request("GET", "/whoami");
    expect(statuses).toEqual([]);
    statuses.push(403);
    await expect(new Client({ url }).request("GET", "/whoami")).rejects.toMatchObject({ code: "permission_denied" });
  });

  test("repeats a change after a proxy's 421, but not after a node's refusal that quotes a proxy", async () => {
    const quote = { code: "invalid_argument", detail: "'did not come from a node' is no queue" };
    const answers: [number, object][] = [
      [421, {}],
      [200, {}],
      [400, quote],
    ];
    const proxy = createServer((_, response) => {
      const [status, body] = answers.shift() ?? [200, {}];
      response.writeHead(status).end(JSON.stringify(body));
    });
    await new Promise<void>((resolve) => proxy.listen(0, "127.0.0.1", resolve));
    onTestFinished(() => void proxy.close().closeAllConnections());
    const behind = new Client({ url: `http://127.0.0.1:${(proxy.address() as AddressInfo).port}` });
    await behind.request("POST", "/queues");
    await expect(behind.request("GET", "/whoami")).rejects.toMatchObject({ code: "invalid_argument" });
  });
});
