// The node's warnings and refusals about questions, keys and settings reach the caller.
import type { Handle } from "hive-orchestration";
import { beforeEach, expect, test } from "vitest";
import { newPlan, workflow } from "./declared.js";
import { newApp, sharedNode, work } from "./scene.js";

const { client, warnings } = await sharedNode();
beforeEach(() => void warnings.splice(0));

async function payTwice(_: unknown, ctx: { approval(name: string): Promise<unknown> }): Promise<string> {
  await ctx.approval("pay");
  await ctx.approval("pay");
  return "paid";
}

/** Answers the first question twice, and returns the id of the second one. */
async function clickTwice(run: Handle): Promise<string> {
  const first = await run.waitUntilAsked();
  await run.approve(first.id as string);
  const second = await run.waitUntilAsked();
  await expect(run.approve(first.id as string)).rejects.toMatchObject({ code: "failed_precondition" });
  expect(await run.waitUntilAsked()).toMatchObject({ id: second.id, key: { name: "pay", count: 2 } });
  return second.id as string;
}

test("a question's id answers only that question, and a repeated name is refused", async () => {
  const app = newApp();
  const pay = app.workflow("pay", payTwice);
  await app.start();
  const run = await pay.submit(1);
  const id = await clickTwice(run);
  await expect(run.approve("pay")).rejects.toMatchObject({ code: "failed_precondition" });
  await run.approve(id);
  expect([await run.result(), warnings]).toEqual(["paid", []]);
});

test("a key that lasts always has one run", async () => {
  const order = workflow("order", (_, ctx) => ctx.signal("paid"));
  const keyed = order.keyed("order:17", undefined, { unique: { lasting: "always" } });
  const run = await keyed.signal("paid", 1);
  await keyed.signal("paid", 2);
  await work([order]);
  expect(await run.result()).toBe(1);
  await expect(keyed.signal("paid", 3)).rejects.toMatchObject({ code: "failed_precondition" });
  // @ts-expect-error
  expect(() => order.keyed("key", undefined, { unique: { lasting: "waiting" } })).toThrow("it can only be");
});

test("a limit that was never set is named once", async () => {
  for (const limit of ["databse", "aip", "databse"]) await client.submit("load", 1, { limits: [limit] });
  const plan = newPlan("load");
  plan.call("load", 1, { limits: ["dtabase"] });
  await client.submitPlan(plan);
  expect(warnings).toEqual(["databse", "aip", "dtabase"].map((name) => expect.stringContaining(name)));
});

test("a replaced limit, queue or schedule names the settings that it drops", async () => {
  for (const method of ["setLimit", "setQueue"] as const) {
    await client[method]("api", { rate: { count: 1, per: "1s" } });
    await client[method]("api", { maxRunning: 2 });
    expect(warnings.splice(0)).toEqual([expect.stringContaining("rate")]);
  }
  await client.setSchedule("save", { cron: "@yearly" }, { task: "save", options: { queue: "slow" } });
  await client.setSchedule("save", { cron: "@yearly" }, { task: "save" });
  expect(warnings).toEqual([expect.stringContaining("queue")]);
});

test("a worker logs the warnings about children, and says which of them hold a child up", async () => {
  const parent = workflow("parent", (_, ctx) =>
    ctx.all([ctx.call("free", 1, { limits: ["nope"] }), ctx.call("stuck", 1, { resources: { gpus: 9 } })]),
  );
  await work([parent, workflow("stuck", () => {})]);
  await parent.submit();
  const expected = [/^a call has a warning .*call=free: .*nope/, /^a call may never start .*call=stuck: /];
  await expect.poll(() => warnings).toEqual(expected.map((pattern) => expect.stringMatching(pattern)));
});

test("a key that loses a setting of its limit warns", async () => {
  await client.setLimit("partial", { maxRunning: 3, rate: { count: 1, per: "1s" }, keys: { acme: { maxRunning: 5 } } });
  expect(warnings).toEqual([expect.stringContaining("key acme has no rate")]);
});
