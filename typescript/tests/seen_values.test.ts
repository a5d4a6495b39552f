// In an app, the output of a schema is the same in every replay.
import { randomBytes, randomUUID } from "node:crypto";
import type { Handle, Schema } from "hive-orchestration";
import { replay } from "hive-orchestration/testing";
import { expect, test } from "vitest";
import { z } from "zod";
import { delicateParts, formOf } from "../src/durable/results/seen_forms.js";
import { bugOf, newApp, reaches, sharedNode } from "./scene.js";

await sharedNode();

const newId = z.string().default(randomUUID);

/** A schema that a test can replace, as a deployment would. */
function deployable<Value = unknown>(first: Schema) {
  let current = first;
  const schema: Schema<unknown, Value> = { "~standard": { validate: (value) => current["~standard"].validate(value) } };
  const deploy = (next: Schema) => {
    current = next;
  };
  return { schema, deploy };
}

/** A suspended run. `wake` deploys a schema, and returns the input of the replay that follows. */
async function waitingRun(first: Schema, input: unknown) {
  const app = newApp({ replayAlways: true });
  const { schema, deploy } = deployable(first);
  const seen: unknown[] = [];
  const flow = app.workflow("flow", { input: schema }, async (value, ctx) => {
    seen.push(value);
    for (;;) await (await ctx.request("go")).reply();
  });
  await app.start();
  const run = await flow.submit(input);
  await run.waitUntilAsked("go");
  const wake = async (next: Schema) => {
    deploy(next);
    await run.request("go");
    await run.waitUntilAsked("go");
    return seen.at(-1);
  };
  return { run, deploy, wake, first: seen[0] };
}

test("an undo gets the random defaults of an input, a signal, a request, a reply and a child's result", async () => {
  const app = newApp({ replayAlways: true });
  const schema = z.object({ id: newId });
  const child = app.task("child", { output: schema }, () => ({}));
  const desk = app.workflow("desk", (_: object, ctx) => ctx.serve({}, { get: () => ({}) }));
  const effects: unknown[][] = [];
  const flow = app.workflow("flow", { input: schema }, async (input, ctx) => {
    const values = [
      await ctx.changed("new"),
      input,
      await ctx.signal("go", { schema }),
      (await ctx.request("go", { schema })).value,
      await ctx.ask(desk.keyed(desk.type, {}), "get", undefined, { schema }),
      await ctx.call(child),
    ];
    const note = () => effects.push(values);
    await ctx.undo("refund", note, () => ctx.step("charge", note).then(() => ctx.signal("never")));
  });
  await app.start();
  const run = await flow.submit({});
  await Promise.all([run.signal("go", {}), run.signal("go", {})]);
  await run.waitUntilAsked("never");
  await run.cancel();
  await reaches(run, "canceled");
  expect(effects).toEqual([[true, ...Array(5).fill({ id: expect.any(String) })], effects[0]]);
});

test("a changed default stays, and a new field keeps its first default until it is rolled back", async () => {
  const priced = (cents: number) => z.object({ cents: z.number().default(cents) });
  const { wake } = await waitingRun(priced(500), {});
  const grown = await wake(priced(700).extend({ id: newId }));
  expect(grown).toEqual({ cents: 500, id: expect.any(String) });
  expect(await wake(priced(900).extend({ id: newId }))).toEqual(grown);
  expect(await wake(priced(500))).toEqual({ cents: 500 });
});

test("a value that its schema now refuses keeps its types and its order", async () => {
  const odd = z.any().default([1n, Number.NaN, -0, undefined, null, { deep: true }]);
  const schema = z.object({ odd, at: z.coerce.date(), rows: z.array(z.object({ id: newId, sent: z.number() })) });
  const rows = Array.from({ length: 500 }, (_, sent) => ({ sent, stripped: true }));
  const { run, wake, first } = await waitingRun(schema, { rows, at: "2027-01-01" });
  const later = await wake(schema.refine(() => false, "must be in the future"));
  expect(later).toStrictEqual(first);
  expect(Object.keys(later as object)).toEqual(["odd", "at", "rows"]);
  expect(JSON.stringify(await run.logs())).toContain("now refuses: payload: must be in the future");
});

const linked = (base: string) => z.object({ link: z.string().transform((path) => new URL(path, base)) });

test.each([
  ["changes", linked("file:///new/")],
  ["refuses", z.object({ link: z.never() })],
])("a run parks if its schema now %s an instance of a class", async (_, next) => {
  const { run, deploy, wake } = await waitingRun(linked("file:///old/"), { link: "a" });
  expect(await wake(linked("file:///old/"))).toEqual({ link: new URL("file:///old/a") });
  deploy(next);
  await run.signal("go");
  expect(await bugOf(run)).toContain("payload.link: is an instance of a class");
});

test("a new field without a default parks the run", async () => {
  const { run, deploy } = await waitingRun(z.object({}), {});
  deploy(z.object({ currency: z.string() }));
  await run.signal("go");
  expect(await bugOf(run)).toMatch(/payload.currency: .*give it a default/);
});

test("a bad input still fails the run, and a bad signal is still rejected", async () => {
  const app = newApp();
  const flow = app.workflow("flow", { input: z.number() }, (_, ctx) => ctx.signal("go", { schema: z.number() }));
  await app.start();
  await expect((await app.client.submit(flow.type, "one")).result()).rejects.toThrow("payload: ");
  const run = await flow.submit(1);
  for (const value of ["two", 2]) await run.signal("go", value);
  expect(await run.result()).toBe(2);
});

test("a batch skips the same signals under a wider schema", async () => {
  const app = newApp();
  const { schema, deploy } = deployable(z.number());
  const flow = app.workflow("flow", (_, ctx) => ctx.batch("add", { maxWait: "1h", maxSize: 2, schema }));
  await app.start();
  const run = await flow.submit();
  for (const value of [1, "two", 3]) await run.signal("add", value);
  expect(await run.result()).toEqual([1, 3]);
  deploy(z.unknown());
  expect(await replay(flow, await run.journal())).toMatchObject({ result: [1, 3] });
});

test("defaults that no step could hold are an error", async () => {
  const input = z.array(z.string()).default(() => Array.from({ length: 50_000 }, () => randomUUID()));
  await expect(newApp().workflow("flow", { input }, () => {}).invoke(undefined)).rejects.toThrow("limit is 1048576");
});

test.each([
  [z.object({ apiKey: z.string().default("hunter2") }), "payload.apiKey: is named as a secret"],
  [z.object({ credentials: z.any().default({ ada: "hunter2" }) }), "payload.credentials.ada: is named as a secret"],
  [z.object({ salt: z.any().default(() => randomBytes(16)) }), "payload.salt: is another instance of a class"],
])("a default that cannot be recorded is refused before any step: %#", async (input, problem) => {
  const app = newApp();
  const flow = app.workflow("flow", { input: input as Schema }, (_, ctx) => ctx.step("charge", () => 1));
  await app.start();
  const run = await flow.submit({});
  await expect(run.result()).rejects.toThrow(problem);
  expect(await run.journal()).toEqual([]);
});

test("a parameter's default is code, and a schema's defaults stay", async () => {
  const deploy = async (version: string) => {
    const app = newApp({}, "defaults");
    const input = z.object({
      apiKey: z.string().optional(),
      token: z.string().trim(),
      idempotencyKey: newId,
      // The same in two parses, like a constant, although only a record keeps a replay right.
      day: z.string().default(() => version),
      link: z.any().default(() => new URL("file:///same")),
      oldKey: z.string().default("old"),
    });
    const flow = app.workflow("flow", { input }, async ({ apiKey = `hunter ${version}`, day, oldKey }, ctx) => {
      await ctx.signal("go");
      return [apiKey, day, oldKey];
    });
    await app.start();
    return { app, flow };
  };
  const { app, flow } = await deploy("two");
  const begun = await flow.submit({ token: " t ", oldKey: "sent" });
  await begun.waitUntilAsked("go");
  await app.drain();
  await deploy("three");
  await begun.signal("go");
  expect(await begun.result()).toEqual(["hunter three", "two", "sent"]);
  expect(JSON.stringify(await begun.journal())).not.toContain("hunter");
});

test("a schema can still migrate the state of an idle entity", async () => {
  const app = newApp({ replayAlways: true });
  const state = z.object({ name: z.string() });
  const { schema, deploy } = deployable<{ state: object }>(z.object({ state }));
  const user = app.workflow("user", { input: schema }, (input, ctx) => ctx.serve(input.state, { get: (now) => now }));
  await app.start();
  const run = await user.submit({ state: { name: "ada" } });
  await run.waitUntilAsked("get");
  deploy(z.object({ state: z.object({ name: z.string().toUpperCase() }) }));
  expect(await run.request("get")).toEqual({ name: "ADA" });
});

test("an entity's restarts keep its defaults, and it warns of a changed transform", async () => {
  const app = newApp({ replayAlways: true });
  const priced = (fee: number) =>
    z.object({
      id: newId,
      plans: z.array(z.object({ fee: z.number().default(fee) })),
      cents: z.number().default(5).transform((euros) => euros * 100),
      scaled: z.number().transform((sent) => sent * fee),
      state: z.object({}).optional(),
    });
  const { schema, deploy } = deployable<{ state?: object }>(priced(2));
  const account = app.workflow("account", { input: schema }, ({ state = {}, ...terms }, ctx) =>
    ctx.serve(state, { get: () => terms }, { restartEvery: 2 }),
  );
  await app.start();
  const run = await account.submit({ plans: [{}], scaled: 1 });
  const first = await run.request<object>("get");
  expect(first).toEqual({ id: expect.any(String), plans: [{ fee: 2 }], cents: 500, scaled: 2 });
  await run.waitUntilAsked("get");
  deploy(priced(3));
  expect(await run.request("get")).toEqual(first);
  const get = () => run.waitUntilAsked("get").then(() => run.request("get"));
  await expect.poll(get, { timeout: 20_000 }).toEqual({ ...first, scaled: 3 });
  expect(JSON.stringify(await run.logs())).toContain("the schema will change input.scaled");
});

test("a restart may pass on fields that a deployment has removed or begun to transform", async () => {
  const app = newApp({ replayAlways: true });
  const { schema, deploy } = deployable(z.object({ name: z.string(), old: z.string().trim() }));
  const flow = app.workflow("flow", { input: schema }, async (input, ctx) =>
    (await ctx.signal("again")) ? ctx.restart(input) : input,
  );
  await app.start();
  const run = await flow.submit({ name: "ada", old: " padded " });
  await run.waitUntilAsked("again");
  deploy(z.object({ name: z.string().toUpperCase() }));
  for (const value of [true, false]) await run.signal("again", value);
  expect(await run.result()).toEqual({ name: "ADA" });
});

async function drop(run: Handle): Promise<void> {
  const [, id, name] = (await bugOf(run))?.match(/hivectl task signal (\S+) (\S+) && hivectl task retry \1$/) ?? [];
  expect(id).toBe(run.id);
  await run.signal(name as string); // a retry would be refused if the automatic one came first
}

test("an operator drops a signal that has parked an entity, and a wider schema does not bring it back", async () => {
  const app = newApp({ replayAlways: true });
  const { schema, deploy } = deployable(z.object({ id: newId }));
  const booked: unknown[] = [];
  const list = app.workflow("list", ({ state = [] }: { state?: unknown[] }, ctx) => {
    const handle = (now: unknown[], value: unknown) =>
      ctx.step("book", () => booked.push(value)).then(() => now.push(value));
    return ctx.serve(state, { add: { schema, handle }, get: (now) => now }, { restartEvery: 4 });
  });
  await app.start();
  const entity = list.keyed(list.type, {});
  const run = await entity.signal("add", "bad");
  await entity.signal("add", {});
  await drop(run);
  expect(await entity.request("get")).toEqual(booked);
  deploy(z.unknown());
  expect(await entity.request("get")).toEqual(booked);
  expect(booked).toEqual([{ id: expect.any(String) }]);
  expect((await run.get()).status.lost_work?.count).toBe(1);
  await expect.poll(() => run.journal().then(JSON.stringify)).not.toContain("ctx.drop"); // after its restart
});

test("a default counts as a secret by the words of its name", () => {
  const secret = ["key", "apiKey", "APIKEY", "X-Api-Key", "tokens", "client_secret", "dbPassword", "Authorization"];
  secret.push("SSHKey", "JWTSecret", "KEYs", "passphrase", "db_pwd", "credentials", "Cookie");
  const names = [...secret, "keyword", "monkey", "secretary", "tokenizer"];
  const form = formOf(Object.fromEntries(names.map((name) => [name, "text"])), {});
  expect([...delicateParts(form, {}, "")].map(([path]) => path.slice(1))).toEqual(secret);
});
