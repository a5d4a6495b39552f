// The functions of release_worker.py, with the package that PACKAGE names.
// Usage: release_worker.mjs typescript old|new FOLDER
import { appendFileSync } from "node:fs";

const { TaskStoppedError, task, Worker, workflow } = await import(process.env.PACKAGE);
const [name, folder] = process.argv.slice(3);
const isNew = name === "new";

function step(ctx, stepName, body = () => null, options = {}) {
  const run = () => {
    appendFileSync(`${folder}/${ctx.taskId}`, `${ctx.stepKey}\n`);
    return body();
  };
  return ctx.step(stepName, run, options);
}

const functions = {
  async first_step(ctx) {
    await step(ctx, "pay", () => isNew || new Promise(() => {}));
  },
  async running_step(ctx) {
    await step(ctx, "pay");
    await functions.first_step(ctx);
  },
  async open_step(ctx) {
    const body = () => isNew || Promise.reject(new Error("try again"));
    await step(ctx, "pay", body, { maxAttempts: 1000, backoff: 500, backoffMax: 500 });
  },
  async waits(ctx) {
    await ctx.sleep("nap", 10);
    const missed = await ctx.signal("missed", { timeout: 10 });
    const answer = await ctx.approval("release");
    const value = await ctx.signal("go", { timeout: "1h" });
    await step(ctx, "pay");
    return [missed ?? null, answer.message, value];
  },
  async child(ctx) {
    await step(ctx, "pay");
    return await ctx.signal("go");
  },
  children: (ctx) => ctx.all([1, 2].map((number) => ctx.call("task", { case: "child", number }))),
  async race(ctx) {
    await ctx.first([ctx.signal("vote"), step(ctx, "rival").then(() => null)]);
    await ctx.signal("ready");
    const vote = await ctx.signal("vote");
    const counted = await step(ctx, "count", () => vote);
    await ctx.signal("go");
    return [vote, counted];
  },
  async guards(ctx) {
    const answers = [await ctx.changed("recorded"), isNew && (await ctx.changed("behind"))];
    await step(ctx, "pay");
    await ctx.signal("go");
    return [...answers, await ctx.changed("beyond")];
  },
  async cancel(ctx) {
    try {
      await ctx.signal("never");
    } catch (error) {
      if (!(error instanceof TaskStoppedError)) throw error;
      await step(ctx, "refund");
      await ctx.signal("go");
      await step(ctx, "mail");
      throw error;
    }
  },
};

const run = (payload, ctx) => functions[payload.case](ctx);
const tasks = [task("task", run), (isNew ? workflow : task)("upgraded", run)];
await new Worker({ name, slots: 16, queues: ["default", name], tasks }).run();
