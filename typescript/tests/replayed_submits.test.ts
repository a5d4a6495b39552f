import { outbox } from "hive-orchestration";
import { describe, expect, test } from "vitest";
import { task, workflow } from "./declared.js";
import { flows } from "./flows.js";
import { bugOf, collect, sharedNode, work } from "./scene.js";

const { client } = await sharedNode();
const connection = { query: () => Promise.reject(new Error("no row may be written")) };
const count = async (type: string) => (await collect(client.listTasks({ type }))).length;

describe("a create outside a step", () => {
  const start = flows(true);
  const mail = task("mail");
  const plan = { steps: [{ name: "only", spec: { type: "mail" } }] };

  test.each<[string, string, () => Promise<unknown>]>([
    ["submit", "the task mail", () => mail.submit()],
    ["run", "the task mail", () => mail.run()],
    ["a unique submit", "the task mail", () => mail.submit(undefined, { unique: "one at a time" })],
    ["submitArray", "the task mail", () => client.submitArray("mail", [1, 2])],
    ["outbox.submit", "the task mail", () => outbox.submit(connection, mail)],
    ["submitPlan", "a plan", () => client.submitPlan(plan as never)],
    ["submitPlanFile", "a plan", () => client.submitPlanFile("plan.yaml")],
    ["runDefinition", "a plan", () => client.runDefinition("letters")],
    ["a task's rerun", "a rerun", () => client.handle("task-1").rerun()],
    ["a plan's rerun", "a rerun", () => client.plan("task-1").rerun()],
    ["triggerSchedule", "a run of the schedule nightly", () => client.triggerSchedule("nightly")],
  ])("by %s parks a workflow, even if it tries again", async (_, subject, create) => {
    const run = await start(async (ctx) => {
      await ctx.step("first", () => 1);
      await create()
        .catch(create)
        .catch(() => {});
    });
    expect(await bugOf(run)).toMatch(new RegExp(`workflow creates ${subject} outside a step.*ctx.start.*ctx.step`));
    expect(await count("mail")).toBe(0);
  });

  test.each<[string, () => Promise<unknown>]>([
    ["signal", () => client.handle("task-1").signal("go")],
    ["request", () => client.handle("task-1").request("go")],
    ["signal", () => mail.keyed("box").signal("go")],
    ["request", () => mail.keyed("box").request("go")],
  ])("is like a %s outside a step (%#)", async (kind, send) => {
    const run = await start(async (ctx) => {
      await ctx.step("first", () => 1);
      await send().catch(() => {});
    });
    expect(await bugOf(run)).toContain(`the workflow sends the ${kind} 'go' outside a step`);
    expect(await count("mail")).toBe(0);
  });

  test("is unlike a signal with its own key, or in a step", async () => {
    const inbox = client.keyed("inbox", "inbox");
    const run = await start(async (ctx) => {
      const { id } = await inbox.signal("keyed", 1, { idempotencyKey: ctx.taskId });
      await ctx.step("send", () => client.handle(id).signal("in a step"));
      return await ctx.step("last", () => id);
    });
    const entries = await client.handle((await run.result()) as string).journal();
    expect(entries.map(({ key }) => key.name)).toEqual(["keyed", "in a step"]);
  });

  test("before the first step and without an await fails the run, which a retry continues", async () => {
    const run = await start(() => void client.submit("early"));
    await expect(run.result()).rejects.toThrow("outside a step");
    run.deploy((ctx) => ctx.step("send", async () => (await client.submit("early")).id));
    await run.retry();
    await run.result();
    expect(await count("early")).toBe(1);
  });

  test("is allowed with a key, and so are steps and children", async () => {
    const run = await start(async (ctx) => {
      await client.submit("keyed", undefined, { idempotencyKey: ctx.taskId });
      await ctx.step("send", async () => (await client.submit("keyed")).id);
      await ctx.call("echo", 1);
    });
    await run.result();
    expect(await count("keyed")).toBe(2);
  });

  test("is allowed in a hook", async () => {
    const audited = workflow("audited", (_, ctx) => ctx.step("first", () => 1));
    await work([audited], {
      around: async (_, next) => {
        await client.submit("audit");
        return next().finally(() => client.submit("audit"));
      },
    });
    await audited.run();
    expect(await count("audit")).toBe(2);
  });

  test("is allowed in a task", async () => {
    const plain = task("plain", async () => void (await Promise.all([1, 2].map(() => client.submit("note")))));
    await work([plain]);
    const run = await plain.submit();
    await run.result();
    expect([await run.logs(), await count("note")]).toEqual(["", 2]);
  });

  test("fails a direct call", async () => {
    await expect(workflow("direct", () => mail.submit()).invoke()).rejects.toThrow("outside a step");
  });
});
