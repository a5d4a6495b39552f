// What an app sends, what it refuses, and how it works with other senders and workers.
import { execFile } from "node:child_process";
import { createHash } from "node:crypto";
import { once } from "node:events";
import { promisify } from "node:util";
import { type Api, Client, type Handle, outbox } from "hive-orchestration";
import { expect, expectTypeOf, test } from "vitest";
import { z } from "zod";
import { appNamed, newPlan, task } from "./declared.js";
import { bugOf, childEnv, freePorts, gate, launch, newApp, ownNode, pathOf, sharedNode } from "./scene.js";

const { client, server } = await sharedNode();
const specOf = async (handle: Promise<Handle>) => (await (await handle).get()).spec;

test("a failed cleanup fails its plan, unless the step says otherwise", () => {
  const plan = newPlan("day");
  plan.call("release", 1, { isFinally: true });
  plan.add({ name: "notify", is_finally: true, fails_plan: false });
  expect(plan.document().steps?.filter((step) => step.fails_plan).map((step) => step.name)).toEqual(["release"]);
});

test("an app's requests equal those with written-out options", () => {
  const app = newApp({}, "shop");
  const [short, long] = [app.plan("day"), app.plan("day")];
  const checked = { key: "42", is_type_checked: true };
  short.call(app.task<number>("ship"), 1, { unique: { key: "42", on_conflict: "replace" } });
  long.call("shop.ship", 1, { name: "ship", unique: { key: "shop.ship:42", on_conflict: "replace" } });
  short.call(app.workflow<number>("order"), 1, { unique: "42" });
  long.call("shop.order", 1, { name: "order", unique: checked });
  short.call(app.task<number>("moved", { prefix: false }), 1, { unique: "42" });
  long.call("moved", 1, { unique: checked });
  short.map(app.task<number>("queued"), [1], { queue: "mail" });
  long.map("shop.queued", [1], { name: "queued", queue: "mail" });
  short.call(app.task<number>("once", { maxAttempts: 1 }), 1, { maxAttempts: undefined });
  long.call("shop.once", 1, { name: "once", maxAttempts: 1 });
  const lasting = app.task<number>("lasting", { maxAttempts: 2, unique: { lasting: "always" } });
  short.call(lasting, 1, { unique: "4" });
  long.call(lasting.type, 1, { name: "lasting", maxAttempts: 2, unique: { key: "shop.lasting:4", lasting: "always" } });
  expect(() => short.call(lasting, 1, { maxAttempts: 3 })).toThrow("cannot be more than the 2 that the function");
  expect(JSON.stringify(short.document().steps?.[0])).toContain("shop.ship:42");
  const expected = long.document();
  for (const { task } of expected.steps ?? []) (task as Api.TaskSpec).retry ??= { fallback_attempts: 10 };
  expect(short.document()).toEqual(expected);
});

test("every way to send a task applies the app's defaults and hooks", async () => {
  const app = newApp({}, "ways");
  const ship = app.task<number>("ship");
  app.onSubmit(({ labels }) => Object.assign(labels, { user: "Ada" }));
  const rows: string[] = [];
  const query = async (_: unknown, values: string[]) => {
    rows.push(values[1] as string);
    return { rows: [] };
  };
  await outbox.submit({ query } as never, ship, 1, { unique: "0" });
  const body = JSON.parse(rows[0] as string);
  const { task_id } = await client.request<Api.TaskResultItem>("POST", "/tasks", { body });
  const specs: Api.TaskSpec[] = [
    (await client.handle(task_id as string).get()).spec,
    await specOf(ship.submit(1, { unique: "1" })),
    await specOf(client.submit(ship, 1, { unique: "2" })),
  ];
  expect(specs.map(({ unique }) => unique?.key)).toEqual(["ways.ship:0", "ways.ship:1", "ways.ship:2"]);
  await client.setSchedule("ways", { cron: "@yearly" }, { task: ship, input: 1 });
  specs.push(await specOf(client.triggerSchedule("ways").then(([run]) => run as Handle)));
  specs.push(await specOf(ship.submitArray([1])));
  expect(specs.map(({ type, retry }) => [type, retry?.max_attempts])).toEqual(Array(5).fill(["ways.ship", 10]));
  expect(specs.map(({ labels }) => labels?.user)).toEqual(["Ada", "Ada", "Ada", undefined, "Ada"]);
});

test("a run parks after ten tries of a step, and fails if its sender or its queue has chosen a number", async () => {
  const app = newApp();
  const tries = new Map<string, number>();
  const flow = app.workflow("flow", { backoff: "1ms", backoffMax: "1ms" }, (_, ctx) =>
    ctx.step("fail", () => {
      tries.set(ctx.taskId, (tries.get(ctx.taskId) ?? 0) + 1);
      throw new Error("down");
    }),
  );
  await client.request("POST", "/queues", { body: { name: "twice", retry: { max_attempts: 2 } } });
  await app.start();
  const chosen = [await flow.submit(undefined, { queue: "twice" }), await flow.submit(undefined, { maxAttempts: 3 })];
  for (const run of chosen) await expect(run.result()).rejects.toThrow("down");
  expect(chosen.map(({ id }) => tries.get(id))).toEqual([2, 3]);
  for (const run of [await flow.submit(undefined, { queue: "mail" }), await client.submit(flow.type)]) {
    expect(await bugOf(run)).toContain("down");
    expect(tries.get(run.id)).toBeGreaterThanOrEqual(10);
    await run.cancel();
  }
});

test("the same name or key in two apps, two types or an array gives separate results", async () => {
  const [billing, mail] = [newApp(), newApp()];
  const functions = [billing.task("clean", () => 1), mail.task("clean", () => 2), mail.task("send", () => 3)];
  const square = mail.task("square", (number: number) => number ** 2);
  const handles: Handle[] = await Promise.all(functions.map((one) => one.submit(undefined, { unique: "42" })));
  handles.push(await square.submitArray([2, 3, 4], { unique: "42" }));
  await Promise.all([billing.start(), mail.start()]);
  expect(await Promise.all(handles.map((handle) => handle.result()))).toEqual([1, 2, 3, [4, 9, 16]]);
});

test("a key that another type holds is an error, also outside an app", async () => {
  const app = newApp({}, "held");
  const key = "held.ship:1";
  await client.submit("email", 1, { unique: key });
  const refusal = { code: "already_exists", message: expect.stringContaining("email") };
  await expect(app.task("ship").submit(undefined, { unique: "1" })).rejects.toMatchObject(refusal);
  const order = app.workflow("order");
  for (const on_conflict of ["return", "replace"] as const)
    await expect(order.submit(undefined, { unique: { key, on_conflict } })).rejects.toMatchObject(refusal);
  await expect(client.submit("invoice", 1, { unique: key })).rejects.toMatchObject(refusal);
});

test("an app hashes long keys, except a workflow's unique key", async () => {
  const app = newApp({}, "long");
  const hash = (text: string) => createHash("sha256").update(text).digest("hex");
  const [fits, path] = ["é".repeat(64), "é".repeat(65)];
  const moved = app.task("moved", { prefix: false });
  for (const [given, key] of [[fits, fits], [path, hash(path)], ["Icon\r", hash("Icon\r")]]) {
    const options = { unique: given, idempotencyKey: given, fairKey: given };
    const spec = await specOf(moved.submit(undefined, options));
    expect(spec).toMatchObject({ unique: { key }, idempotency_key: key, fairness: { key } });
  }
  const { limits } = await specOf(moved.submit(undefined, { limits: [`a:${fits}${fits}`, `b:${fits}${path}`] }));
  expect(limits).toMatchObject([{ key: fits + fits }, { key: hash(fits + path) }]);
  const scan = app.task("scan");
  expect((await specOf(scan.submit(undefined, { unique: path }))).unique?.key).toBe(hash(`long.scan:${path}`));
  const order = app.workflow("order");
  await expect(order.submit(undefined, { unique: path })).rejects.toMatchObject({ field: "unique.key" });
});

test("find gives the task that holds a function's key", async () => {
  const app = newApp({}, "find");
  const [scan, order, path] = [app.task("scan"), app.workflow("order"), "/folder".repeat(40)];
  for (const [one, key] of [[scan, "7"], [scan, path], [order, "7"], [task("plain"), "8"]] as const) {
    expect(await one.find(key)).toBeUndefined();
    const handle = await client.submit(one, undefined, { unique: key });
    expect((await one.find(key))?.id).toBe(handle.id);
    await handle.cancel();
    expect(await one.find(key)).toBeUndefined();
  }
  const kept = await scan.submit(undefined, { unique: { key: "9", lasting: "always" } });
  await kept.cancel();
  expect((await client.findTask("find.scan:9"))?.id).toBe(kept.id);
  expect(await order.find("find.scan:9")).toBeUndefined();
  await scan.submit(undefined, { unique: { key: "10", lasting: "always", for_ms: 1 } });
  await expect.poll(() => scan.find("10")).toBeUndefined();
  await expect(scan.find(7 as never)).rejects.toThrow("key: must be the string");
  await expect(scan.submit(undefined, { unique: 7 as never })).rejects.toThrow('unique: must be a string; write "7"');
  const long = await scan.submit(undefined, { unique: path });
  expect((await client.findTask(`find.scan:${path}`))?.id).toBe(long.id);
  await expect(client.findTask("")).rejects.toThrow("uniqueKey: must be a string of 1 to 128 bytes");
});

test("a key that lasts while waiting is serial", async () => {
  const reindex = newApp().task("reindex", { unique: { lasting: "waiting" } }, () => {});
  const waiting = await specOf(reindex.submit(undefined, { unique: "a" }));
  const active = await specOf(reindex.submit(undefined, { unique: { key: "b", lasting: "active" } }));
  expect([waiting, active].map(({ unique }) => unique?.is_serial ?? false)).toEqual([true, false]);
});

test("the compiler and the app refuse a wrong name or option", () => {
  const app = newApp();
  expect(() => appNamed("a.b")).toThrow("name: must be 1 to 64 letters");
  expect(() => newApp({ client, url: server.url })).toThrow("url: cannot be combined with client");
  expect(() => app.task("")).toThrow("name: must be a string that names the task");
  // @ts-expect-error
  expect(() => app.task("a", { prefix: "old" })).toThrow("prefix: must be true or false");
  // @ts-expect-error
  expect(() => app.workflow("a", () => {}, { delay: "1s" })).toThrow("put the options before the function");
  const { config } = app.workflow("a", { onChange: "fail", keepLimits: undefined });
  expect(config).toMatchObject({ onChange: "fail", keepLimits: true });
  // @ts-expect-error
  expect(() => app.task("a", () => {}, { maxAttempts: 1 })).toThrow("maxAttempts: is not an option here");
});

test.each([{ maxAttempts: 0 }, { backoff: 0 }, { backoffMax: "0s" }, { backoffMultiplier: 0 }] as const)(
  "%o is refused, because it would mean the default",
  async (options) => {
    const app = newApp();
    const message = `${Object.keys(options)}: must be more than 0; omit it for the default`;
    expect(() => app.task("zero", options)).toThrow(message);
    await expect(client.submit(app.task("zero"), undefined, options)).rejects.toThrow(message);
  },
);

test("the compiler and the app refuse a duration without a unit, and a time without a zone", async () => {
  const app = newApp();
  const slow = app.workflow<number>("slow");
  const minutes: number = 10;
  const handle = await slow.submit(1, { runTimeout: `${minutes}m`, delay: 0 });
  const message = 'needs a unit; write "600s" or "600ms"';
  // @ts-expect-error
  expect(() => newApp({ drainTimeout: 600 })).toThrow(`drainTimeout: ${message}`);
  // @ts-expect-error
  expect(() => app.task("slow", { runTimeout: 600 })).toThrow(`runTimeout: ${message}`);
  // @ts-expect-error
  expect(() => app.plan("slow").call("other", 1, { delay: 600 })).toThrow(`delay: ${message}`);
  // @ts-expect-error
  await expect(slow.submit(1, { delay: 600 })).rejects.toThrow(`delay: ${message}`);
  // @ts-expect-error
  await expect(handle.cancel({ grace: 600 })).rejects.toThrow(`grace: ${message}`);
  // @ts-expect-error
  await expect(slow.keyed("slow", 1).request("get", 1, { timeout: 600 })).rejects.toThrow(`timeout: ${message}`);
  // @ts-expect-error
  await expect(slow.submit(1, { startAt: "2030-01-31T09:00" })).rejects.toThrow("startAt: must be a valid Date");
  // @ts-expect-error
  await expect(slow.handle(handle.id).approve("pay", { comment: "no" })).rejects.toThrow("comment: is not an option");
});

test("both sides check an input, and a transform applies once", async () => {
  const app = newApp();
  const total = app.task("total", { input: z.number().transform((net) => net + 20) }, (gross) => gross);
  const year = app.task("year", { input: z.coerce.date() }, (day) => day.getUTCFullYear());
  const unparsed = app.task("unparsed", ({ day }: { day: Date }) => typeof day);
  await app.start();
  expectTypeOf(total.run).returns.toEqualTypeOf<Promise<number>>();
  expect([await total.run(100), await total.invoke(100), await year.run(new Date(0))]).toEqual([120, 120, 1970]);
  // @ts-expect-error
  await expect(total.submit("21")).rejects.toMatchObject({ field: "payload" });
  expect((await (await client.submit(total.type, "21")).ended()).status).toMatchObject({ state: "failed", attempt: 1 });
  // @ts-expect-error: the handler would not get the Date that it declares
  expect(await unparsed.run({ day: new Date(0) })).toBe("string");
});

test("one url serves an app's functions, plans and worker", async () => {
  const node = await ownNode();
  const app = newApp({ url: node.url, token: "" });
  const double = app.task<number, number>("double");
  app.add(double.implement((number) => 2 * number));
  await app.start();
  const plan = app.plan("twice");
  const step = plan.map(double, [1, 2]);
  expect(await (await plan.submit()).result({ step })).toEqual([2, 4]);
  expect(await node.client.handle((await double.submit(21)).id).result()).toBe(42);
  await app.stop();
  app.client = client;
  await app.start();
  expect(await (await client.submit(double.type, 4)).result()).toBe(8);
});

test("an app says why its worker cannot run a function", async () => {
  const app = newApp();
  await expect(app.run()).rejects.toThrow("has no function with a handler; import the modules");
  app.task("early", () => {});
  await app.start();
  await expect(app.start()).rejects.toThrow("is already running");
  expect(() => app.task("late", () => {})).toThrow("late is defined while the worker is running");
  await app.stop();
  app.task("early", () => {});
  await expect(app.start()).rejects.toThrow("repeats the type");
});

test("under --frozen-intrinsics, only workflows are refused", async () => {
  const args = ["--frozen-intrinsics", pathOf("programs/frozen.js")];
  const { stdout } = await promisify(execFile)(process.execPath, args, { env: childEnv({ HIVE_URL: server.url }) });
  const refusal = expect.stringContaining("Promise is frozen; run them without --frozen-intrinsics");
  expect(stdout.trim().split("\n")).toEqual(["2", refusal, refusal]);
});

test("without a node, submits and messages end at the submit timeout", async () => {
  const absent = new Client({ url: `http://127.0.0.1:${await freePorts(1)}`, timeout: "1h", logger: { warn() {} } });
  const app = newApp({ client: absent, submitTimeout: "100ms" });
  const order = app.workflow("order");
  const keyed = order.keyed("key");
  const calls = [keyed.signal("go"), keyed.request("get"), order.handle("task-1").signal("go"), order.submit()];
  calls.push(app.plan("day").submit());
  await Promise.all(calls.map((call) => expect(call).rejects.toThrow("within the submitTimeout of 0.1 s")));
});

test("the default submit timeout applies only outside tasks", async () => {
  const app = newApp({ submitTimeout: undefined });
  const read = (): unknown => look.app?.submitTimeoutMs() ?? "none";
  const [begun, done] = [gate(), gate()];
  const look = app.task("look", () => {
    begun.open();
    return done.opened.then(read);
  });
  const flow = app.workflow("flow", (_, ctx) => ctx.step("look", read));
  await app.start();
  const runs = [await client.submit(look.type), await client.submit(flow.type)];
  await begun.opened;
  const besideTask = read();
  done.open();
  expect([besideTask, ...(await Promise.all(runs.map((run) => run.result())))]).toEqual([5000, "none", "none"]);
});

test("an app's module runs as a worker, and starts nothing when it is imported or rehearsed", async () => {
  const program = pathOf("programs/shop.js");
  const order = newApp({}, "shop").workflow<{ item: string }, string>("order");
  const [book, pen] = [await order.submit({ item: "a book" }), await order.submit({ item: "a pen" })];
  expect(await once(launch(server.url, process.execPath, [program]).child, "exit")).toEqual([0, null]);
  const { lines } = launch(server.url, process.execPath, [program, "work"]);
  await Promise.all([book.waitUntilAsked(), pen.waitUntilAsked()]);
  const env = childEnv({ HIVE_URL: server.url });
  const args = [pathOf("../dist/command.js"), "rehearse", program];
  const { stdout } = await promisify(execFile)(process.execPath, args, { env });
  expect(stdout).toBe("Checked 2 runs: 0 would meet a bug, 0 would warn.\n");
  await Promise.all([book.signal("address", "Oslo"), pen.cancel()]);
  expect(await book.result()).toBe("a book goes to Oslo");
  await expect.poll(() => lines.toSorted()).toEqual(["charge a book", "charge a pen", "refund a pen"]);
});

test("a Python app of the same name has the same types and keys", async () => {
  const app = newApp({}, "mixed");
  const double = app.task("double", ({ number }: { number: number }) => 2 * number);
  const keys = ["42", "é".repeat(100)];
  const python = process.env.PYTHON ?? "python3";
  const { lines } = launch(server.url, python, [pathOf("programs/mixed_app.py"), ...keys]);
  await expect.poll(() => lines).toHaveLength(1);
  const handles = await Promise.all(keys.map((unique) => double.submit({ number: 0 }, { unique })));
  expect(handles.map(({ id }) => id)).toEqual(JSON.parse(lines[0] as string));
  await app.start();
  expect(await Promise.all(handles.map((handle) => handle.result()))).toEqual([42, 42]);
  expect(await app.task<{ number: number }, number>("negate").run({ number: 4 })).toBe(-4);
});

test("in a direct call, a message to a run that has ended fails, and one to its key starts another", async () => {
  const app = newApp();
  const once = app.workflow("once", async (_: object, ctx) => (await ctx.request("id")).reply(ctx.taskId));
  const flow = app.workflow("flow", async (_, ctx) => {
    const first = await ctx.ask<string>(once.keyed("key", {}), "id");
    await ctx.sleep("nap", "1h");
    const second = await ctx.ask(once.keyed("key", {}), "id");
    return [first === second, await ctx.send(first, "late").catch((error) => error.errorType)];
  });
  expect(await flow.invoke(undefined, { tasks: [once] })).toEqual([false, "Undeliverable"]);
});
