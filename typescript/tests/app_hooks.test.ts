// The values that travel, or must not travel, between an app's submits and its tasks.
import { AsyncLocalStorage } from "node:async_hooks";
import type { Api, Handle } from "hive-orchestration";
import { replay } from "hive-orchestration/testing";
import { expect, onTestFinished, test } from "vitest";
import { collect, launch, newApp, pathOf, sharedNode } from "./scene.js";

const { client, server } = await sharedNode();

function newStorage(): AsyncLocalStorage<string> {
  const storage = new AsyncLocalStorage<string>();
  onTestFinished(() => storage.disable());
  return storage;
}

test("no task or failure hook sees the AsyncLocalStorage values of another, or of the worker's start", async () => {
  const user = newStorage();
  const seen: unknown[] = [];
  const logIn = (name: string) => {
    seen.push(user.getStore());
    user.enterWith(name);
  };
  const app = newApp({ slots: 2, onFailure: () => logIn("hook") });
  const visit = app.task("visit", { maxAttempts: 1 }, (name: string) => {
    logIn(name);
    throw new Error("no entry");
  });
  await Promise.all(["Ada", "Bob", "Cy", "Di"].map((name) => visit.submit(name)));
  await user.run("first request", () => app.start());
  await expect.poll(() => seen.length).toBe(8);
  expect(seen).toEqual(Array(8).fill(undefined));
});

test("no task sees the values of the request that has first imported the package", async () => {
  const { lines } = launch(server.url, process.execPath, [pathOf("programs/lazy_import.js")]);
  await expect.poll(() => lines).toEqual(["nobody Ada"]);
});

test("an idle app turns promise hooks off, but not while a task runs", async () => {
  const { lines } = launch(server.url, process.execPath, [pathOf("programs/idle_app.js")]);
  await expect.poll(() => lines).toEqual(["inside", "inside", "off", "inside", "off"]);
});

test("a submit hook labels each call in its caller's context", async () => {
  const [app, user] = [newApp(), newStorage()];
  const ship = app.task<number>("ship", { labels: { team: "shop" } });
  const cart = app.workflow<number>("cart").keyed("cart-1", 4);
  app.onSubmit(({ taskType, payload, labels }) => {
    labels.call = `${user.getStore()} ${taskType} ${payload}`;
  });
  const handles: Handle[] = await Promise.all([
    user.run("Ada", () => ship.submit(1)),
    user.run("Bob", () => ship.submitArray([2, 3])),
    user.run("Cy", () => cart.signal("add")),
    client.submit(ship.type, 5),
  ]);
  expect(await Promise.all(handles.map(async (handle) => (await handle.get()).spec.labels))).toEqual([
    { team: "shop", call: `Ada ${ship.type} 1` },
    { team: "shop", call: `Bob ${ship.type} 2,3` },
    { call: `Cy ${app.appName}.cart 4` },
    {},
  ]);
  expect(ship.options.labels).toEqual({ team: "shop" });
});

test("a repeated submit keeps the labels that the hook added first, but its own must be the same", async () => {
  const app = newApp();
  let count = 0;
  app.onSubmit(({ labels }) => {
    labels.request = String(++count);
  });
  const ship = app.task("ship");
  const submit = (team: string) => ship.submit(undefined, { idempotencyKey: "order-7", labels: { team } });
  const { id } = await submit("shop");
  expect(await (await submit("shop")).get()).toMatchObject({ id, spec: { labels: { team: "shop", request: "1" } } });
  await expect(submit("other")).rejects.toMatchObject({ code: "already_exists" });
});

test("a child in a direct call has the hook's labels", async () => {
  const app = newApp();
  app.onSubmit(({ labels }) => Object.assign(labels, { user: "Ada" }));
  const read = app.task("read", (_, ctx) => ctx.labels.user);
  expect(await app.workflow("parent", (_, ctx) => ctx.call(read, undefined)).invoke()).toBe("Ada");
});

test("a replay runs no hook for a recorded child or message, and recognizes a plan with other labels", async () => {
  const app = newApp({ replayAlways: true });
  const payloads: unknown[] = [];
  app.onSubmit(({ payload, labels }) => {
    labels.count = String(payloads.push(payload));
  });
  const read = app.task("read", (_: string, ctx) => ctx.labels.count);
  const inbox = app.workflow<string>("inbox");
  const parent = app.workflow("parent", async (_, ctx) => {
    const counts = [await ctx.call(read, "child"), await ctx.call(read, "child")];
    await ctx.send(inbox.keyed("inbox-1", "message"), "go");
    const plan = app.plan("more");
    plan.call(read, "step");
    await ctx.call(plan, { result: false });
    return counts;
  });
  await app.start();
  expect(await parent.run()).toEqual(["2", "3"]);
  expect(payloads.filter((payload) => payload !== "step")).toEqual([undefined, "child", "child", "message"]);
  expect((await client.findTask("inbox-1"))?.spec.labels).toEqual({ count: "4" });
  expect(await collect(client.listTasks({ type: read.type, label: "count=5" }))).toHaveLength(1);
});

test("a replay recognizes a plan with other labels while the process holds an upload", async () => {
  const app = newApp();
  let count = 0;
  app.onSubmit(({ labels }) => {
    labels.count = String(++count);
  });
  const file = await client.files.put(pathOf("setup.ts"));
  const read = app.task("read", (_: object) => {});
  const parent = app.workflow("parent", async (_, ctx) => {
    const plan = app.plan("more");
    plan.call(read, {}, { files: { in: file } });
    plan.call(read, { file }, { name: "with_upload" });
    await ctx.call(plan, { result: false });
  });
  await app.start();
  const run = await parent.submit();
  await run.result();
  const saved = await client.request<Api.GetJournalResponse>("GET", `/tasks/${run.id}/journal`);
  expect(await replay(parent, saved)).toMatchObject({ isFinished: true });
});

test("a submit hook that throws or returns a promise stops the submit", async () => {
  const app = newApp();
  const ship = app.task<boolean>("ship");
  const refusal = "onSubmit: must get a function that is not async";
  for (const hook of [async () => {}, undefined]) expect(() => app.onSubmit(hook as never)).toThrow(refusal);
  app.onSubmit(({ payload }) => {
    if (payload) return Promise.resolve();
    throw new RangeError("no user");
  });
  await expect(ship.submit(false)).rejects.toThrow(RangeError);
  await expect(ship.submit(true)).rejects.toThrow(refusal);
  expect(await collect(client.listTasks({ type: ship.type }))).toEqual([]);
});
