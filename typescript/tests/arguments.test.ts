// No public method or function may ignore an option in silence.
import * as hive from "hive-orchestration";
import * as testing from "hive-orchestration/testing";
import { expect, onTestFinished, test, vi } from "vitest";
import { appNamed, newPlan, task, workflow } from "./declared.js";
import { collect, sharedNode, work } from "./scene.js";

const { client, server, warnings } = await sharedNode();
const { outbox } = hive;
const idle = task("idle", () => {});

/** Calls a method as JavaScript can, without the compiler's check. */
function call<Result = Promise<unknown>>(target: object, name: string, ...args: unknown[]): Result {
  return Reflect.get(target, name).apply(target, args);
}

/** The warnings of the client and on standard error, from now on. */
function watchWarnings(): string[] {
  warnings.length = 0;
  const spy = vi.spyOn(console, "warn").mockImplementation((text) => warnings.push(text));
  onTestFinished(() => spy.mockRestore());
  return warnings;
}

function methodsOf(value: object | null): string[] {
  if (value === null || value === Object.prototype || value === Function.prototype) return [];
  const own = Object.entries(Object.getOwnPropertyDescriptors(value))
    .filter(([name, member]) => name !== "constructor" && typeof member.value === "function")
    .map(([name]) => name);
  return [...new Set([...own, ...methodsOf(Object.getPrototypeOf(value))])];
}

/** One instance of each public class. */
async function instances(): Promise<object[]> {
  const inside: object[] = [];
  const look = workflow("look", async (_, ctx) => {
    inside.push(ctx, ctx.start(ctx.sleep("nap", 0)), await ctx.request("go"));
  });
  await look.invoke(undefined, { signals: { go: [1] } });
  const builder = new hive.PlanBuilder("plan");
  const handles = [client.handle("task-1"), client.plan("task-1"), client.keyed(idle, "key")];
  const services = [server, new hive.Worker({ tasks: [idle] }), new outbox.Relay("postgresql://127.0.0.1/unused")];
  const values = [idle, builder, builder.call(idle, undefined), new hive.StreamView()];
  const app = appNamed("shop");
  return [app, app.plan("plan"), client, client.files, ...handles, ...services, ...values, ...inside];
}

test("every public method, function and constructor checks its arguments before it acts", async () => {
  const objects = await instances();
  const calls = new Map<string, (args: unknown[]) => unknown>();
  for (const object of objects) {
    for (const name of methodsOf(Object.getPrototypeOf(object)))
      calls.set(`${object.constructor.name}.${name}`, (args) => call(object, name, ...args));
  }
  for (const [name, value] of [hive, testing, outbox].flatMap((module) => Object.entries(module))) {
    if (typeof value !== "function" || value.prototype instanceof Error) continue;
    if (!String(value).startsWith("class")) {
      calls.set(name, (args) => Reflect.apply(value, undefined, args));
      continue;
    }
    expect(objects.map((object) => object.constructor)).toContain(value);
    calls.set(`new ${name}`, (args) => Reflect.construct(value, args));
    for (const method of methodsOf(value)) calls.set(`${name}.${method}`, (args) => call(value, method, ...args));
  }
  calls.set("new TaskError", (args) => Reflect.construct(hive.TaskError, args));
  for (const internal of ["new Server", "Client.connectionOf", "Handle.failureOf", "PlanHandle.failureOf"])
    calls.delete(internal);
  for (const deleted of ["task", "workflow"]) calls.delete(deleted);
  expect([...calls.keys()]).toEqual(expect.arrayContaining(["PlanHandle.watch", "Context.step", "discard", "replay"]));

  // Only the check reads an argument after the last parameter. This one ends the call there.
  const surplus = { surplus: true };
  const unchecked: string[] = [];
  for (const [name, run] of calls) {
    try {
      const result = await run([...Array(6), surplus]);
      await Object(result).next?.();
    } catch (error) {
      if ((error as hive.HiveError).field === "surplus") continue;
    }
    unchecked.push(name);
  }
  expect(unchecked).toEqual([]);
});

const order = workflow("order", (_, ctx) => ctx.approval("release").then(() => true, () => false));

async function asking(): Promise<hive.Handle<boolean>> {
  const run = await order.submit();
  await run.waitUntilAsked("release");
  return run;
}

test("a refusal in the wrong form leaves the approval open", async () => {
  await work([order]);
  const run = await asking();
  const flags = [{ approved: false }, { approve: 0 }, { ok: false }, { is_rejected: true }, { rejcet: true }];
  const unchecked = [{ approved: undefined }, { isAccepted: null }];
  for (const answer of [false, 0, "no", "reject", { answer: "no" }, { decision: "denied" }, ...flags, ...unchecked]) {
    for (const handle of [run, client.plan(run.id)])
      await expect(call(handle, "approve", "release", answer)).rejects.toThrow("{ reject: true }");
  }
  await expect(call(run, "approve", "release", undefined, { reject: true })).rejects.toThrow("{ reject: true }");
  for (const name of [false, { reject: true }])
    await expect(call(run, "approve", name)).rejects.toMatchObject({ code: "invalid_argument" });
  const raw = client.request("POST", `/tasks/${run.id}/approve`, { body: { approved: false } });
  await expect(raw).rejects.toMatchObject({ code: "invalid_argument" });
  await call(run, "approve", "release", { reject: true });
  expect(await run.result()).toBe(false);
});

test("a consent in the wrong form is refused too", async () => {
  await work([order]);
  const run = await asking();
  const extras = [{ comment: "no objections" }, { notify: false }, { urgent: "no" }];
  for (const answer of [true, { approve: true }, { rejected: false }, ...extras])
    await expect(call(run, "approve", "release", answer)).rejects.toMatchObject({ code: "invalid_argument" });
  await run.approve("release");
  expect(await run.result()).toBe(true);
});

test("a rerun never ignores its step", async () => {
  const steps: string[] = [];
  const pay = workflow("pay", async (_, ctx) => {
    for (const name of ["charge", "mail"]) await ctx.step(name, () => void steps.push(name));
  });
  await work([pay]);
  const run = await pay.submit();
  await run.result();
  for (const how of ["mail", ["mail"], { start_at: "mail" }, { fromStep: "mail" }, { form: "mail" }])
    await expect(call(run, "rerun", how)).rejects.toThrow("it takes { from, keepApprovals }");
  await (await run.rerun({ from: "mail" })).result();
  expect(steps).toEqual(["charge", "mail", "mail"]);
});

const [handle, plan] = [client.handle("task-1"), client.plan("task-1")];

test.each<[string, unknown[], string, object]>([
  ["cancel", [{ dryRun: true }], "dryRun", handle],
  ["retry", [{ dry_run: true }], "dry_run", handle],
  ["retry", [{ items: [1] }], "items", handle],
  ["retry", ["mail"], "options", plan],
  ["rerun", ["mail"], "options", plan],
  ["rerun", [{ idempotencyKey: "once" }], "idempotencyKey", handle],
  ["signal", ["go", 1, { idempotency_key: "once" }], "idempotency_key", handle],
  ["signal", ["go", 1, { idmepotencyKey: "once" }], "idmepotencyKey", handle],
  ["signal", ["go", 1, "once"], "options", handle],
  ["createToken", [1000], "options", handle],
  ["deleteSchedule", ["nightly", { isDryRun: true }], "isDryRun", client],
  ["deleteDefinition", ["build", { version: 2 }], "version", client],
  ["deleteDefinition", ["build", 2], "options", client],
  ["deleteLimit", ["db", "acme"], "options", client],
  ["triggerSchedule", ["nightly", { start: new Date(0) }], "start", client],
  ["drainWorkerVersion", ["v1", false], "options", client],
  ["setLimit", ["db", 2], "options", client],
  ["setLimit", ["db", { keys: { acme: 2 } }], "keys.acme", client],
  ["submitArray", ["idle", { first: 0, last: 9, step: 3 }], "step", client],
  ["request", ["POST", "/tasks/task-1/approve", { is_rejected: true }], "is_rejected", client],
  ["discard", [{}, { all: true, olderThan: "1d" }], "olderThan", outbox],
])("%s with %j is refused, because it would do more than was asked", async (method, args, field, target) => {
  await expect(call(target, method, ...args)).rejects.toMatchObject({ code: "invalid_argument", field });
});

test("a method refuses any unknown option in the way of its other errors", async () => {
  const unknown = { colour: undefined };
  const message = "colour: is not an option here";
  expect(() => call(client, "keyed", idle, "key", 1, unknown)).toThrow(message);
  await expect(call(handle, "move", unknown)).rejects.toThrow(message);
  await expect(collect(call<AsyncIterable<unknown>>(handle, "stream", unknown))).rejects.toThrow(message);
  expect(() => task("defaults", unknown as object)).toThrow(message);
  await expect(call(idle, "submit", 1, "urgent")).rejects.toThrow("options: is not a plain object");
  await expect(collect(client.listTasks({ colour: "red" } as object))).rejects.toThrow("colour");
});

test("a harmless stray is refused too, and the call has no effect", async () => {
  const run = await task("nobody").submit();
  const refusal = "poll: is not an option here; it takes { timeout, signal }";
  await expect(call(run, "result", { timeout: "1ms", poll: 5 })).rejects.toThrow(refusal);
  await expect(call(run, "cancel", { message: "mine", dryRun: false })).rejects.toMatchObject({ field: "dryRun" });
  expect((await run.get()).status.state).toBe("queued");
  expect(() => call(newPlan("plan"), "call", "idle", 1, { cache: { tll: "1h" } })).toThrow("cache.tll: is not");
});

test("a client and its handles refuse an unknown option too, but take milliseconds", async () => {
  const run = await client.submit("nobody");
  await expect(call(run, "cancel", { reason: "mine" })).rejects.toThrow("it takes { message, grace, now }");
  await expect(call(client, "definePlan", newPlan("plan"), { title: "x" })).rejects.toMatchObject({ field: "title" });
  expect(() => new hive.Client({ tls: { ca: "ca.pem" } as object })).toThrow("tls.ca: is not an option here");
  await expect(run.result({ timeout: 1 })).rejects.toMatchObject({ code: "deadline_exceeded" });
});

test("methods serve as callbacks without a warning", async () => {
  const bound = (target: object, name: string, ...first: unknown[]) => call.bind(null, target, name, ...first);
  const worker = await work([order, idle]);
  const run = await asking();
  const seen = watchWarnings();
  const sent: unknown[] = [];
  new Set(["a"]).forEach((...args) => void sent.push(call(run, "signal", "note", ...args)));
  await Promise.all(sent);
  await Promise.all(["release"].map(bound(run, "approve")));
  expect(await run.result()).toBe(true);
  for (const name of ["getTask", "waitForTask"])
    expect(await Promise.all([run.id, run.id].map(bound(client, name)))).toMatchObject([{ ...run }, { ...run }]);
  await Promise.all([1, 2].map(bound(idle, "run")));
  await call(idle, "run", 1, false); // as from `isUrgent && { priority: 1 }`
  await call(worker, "drain", "SIGTERM", 15);
  expect(seen).toEqual([]);
});
