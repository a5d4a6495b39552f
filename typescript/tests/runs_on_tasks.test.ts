// A run that has a journal waits for a workflow, if its function is deployed as a task by mistake.
import type { Hive, WorkflowContext } from "hive-orchestration";
import { expect } from "vitest";
import { test } from "./run_length.js";
import { bugOf, gate, newApp, reaches, sharedNode } from "./scene.js";

const { client } = await sharedNode();

type Code = (input: unknown, ctx: WorkflowContext) => unknown;

function asWorkflow(name: string, code: Code) {
  const app = newApp({}, name);
  return { app, order: app.workflow("order", code) };
}

function startAsTask(name: string, code: Code): Promise<Hive> {
  const app = newApp({}, name);
  app.task("order", (input: unknown, ctx) => code(input, ctx as WorkflowContext));
  return app.start().then(() => app);
}

test.for(["completed", "canceled"])("a task parks a run without calling it, and a workflow has it %s", async (end) => {
  const events: string[] = [];
  let calls = 0;
  const code: Code = (_, ctx) => {
    calls += 1;
    const refund = () => events.push("refunded");
    return ctx.undo("refund", refund, async () => {
      await ctx.step("charge", () => events.push("charged"));
      await ctx.signal("go");
    });
  };
  const { app, order } = asWorkflow(end, code);
  await app.start();
  const run = await order.submit(null);
  await reaches(run, "suspended");
  await app.stop();
  calls = 0;

  const mistaken = await startAsTask(end, code);
  await (end === "canceled" ? run.cancel() : run.signal("go"));
  expect(await bugOf(run)).toContain("declare it with app.workflow");
  await mistaken.stop();
  expect(calls).toBe(0);

  await asWorkflow(end, code).app.start();
  expect((await run.ended()).status.state).toBe(end);
  expect(events).toEqual(end === "canceled" ? ["charged", "refunded"] : ["charged"]);
});

test("a task parks a run whose journal is empty after a restart", async () => {
  const code: Code = async (isRestarted, ctx) => {
    if (isRestarted) return ctx.step("charge", () => "charged");
    await ctx.step("pause", async () => void (await client.pauseQueue("restarts")));
    return ctx.restart(true);
  };
  const { app, order } = asWorkflow("restarted", code);
  await app.start();
  const run = await order.submit(false, { queue: "restarts" });
  await expect.poll(async () => (await run.get()).status.journal?.generation).toBe(1);
  await app.stop();

  const mistaken = await startAsTask("restarted", code);
  await client.resumeQueue("restarts");
  expect(await bugOf(run)).toContain("declare it with app.workflow");
  await mistaken.stop();

  await asWorkflow("restarted", code).app.start();
  expect(await run.result()).toBe("charged");
});

test("a task that makes a journal call fails at once, even if it catches the error", async () => {
  const app = newApp();
  const order = app.task("order", async (_, ctx) => {
    try {
      await (ctx as WorkflowContext).step("charge", () => "charged");
    } catch {
      return "skipped";
    }
  });
  await app.start();
  const { status } = await (await order.submit()).ended();
  expect(status).toMatchObject({ state: "failed", attempt: 1, reason_text: expect.stringContaining("app.workflow") });
});

test("a task that publishes is no run: it is retried, and a rehearsal does not call it", async () => {
  const [app, mayEnd, attempts] = [newApp(), gate(), [] as number[]];
  const report = app.task("report", { backoff: "1ms" }, async (_, ctx) => {
    attempts.push(ctx.attempt);
    ctx.publish("stage", `try ${ctx.attempt}`);
    if (attempts.length === 1) throw new Error("once more");
    await mayEnd.opened;
    ctx.publish("pages", 3);
  });
  await app.start();
  const run = await report.submit();
  await expect.poll(() => run.published()).toEqual({ stage: "try 2" });
  expect((await app.rehearse({ timeout: "5s" })).runs).toEqual([]);
  mayEnd.open();
  await run.result();
  expect([await run.published(), attempts]).toEqual([{ stage: "try 2", pages: 3 }, [1, 2]]);
});

test("a task that has published is canceled between its attempts", async () => {
  const app = newApp();
  const report = app.task("report", { backoff: "1m" }, (_, ctx) => {
    ctx.publish("stage", "begun");
    throw new Error("once more");
  });
  await app.start();
  const run = await report.submit();
  await reaches(run, "scheduled");
  await run.cancel();
  expect((await run.ended({ timeout: "10s" })).status.state).toBe("canceled");
});

test("a task that got a signal still fails when its plan repeats it", async () => {
  let calls = 0;
  const app = newApp({}, "repeated");
  const order = app.task("order", () => {
    if (++calls > 1) throw new TypeError("no stock");
  });
  const repeat = { until: "false", every_ms: 1, max_rounds: 3 };
  const steps = [{ name: "order", task: { type: order.type, retry: { max_attempts: 1 } }, repeat }];
  const plan = await client.request<{ first_step_task_id: string }>("POST", "/plans", { body: { document: { steps } } });
  const run = client.handle(plan.first_step_task_id);
  await run.signal("unused");
  await app.start();
  const { status } = await run.ended();
  expect([status.state, status.journal?.generation]).toEqual(["failed", 1]);
});
