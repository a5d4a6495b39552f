// The workflows of app.py, with the type "typescript". Usage: app.mjs FOLDER
import { appendFileSync, existsSync } from "node:fs";
import { Hive, TaskStoppedError } from "../../../typescript/dist/index.js";

const folder = process.argv[2];

function step(ctx, name, value = null, options = {}) {
  const run = () => {
    appendFileSync(`${folder}/${ctx.taskId}`, `${ctx.stepKey}\n`);
    return value;
  };
  return ctx.step(name, run, options);
}

const functions = {
  async first_step(ctx) {
    await step(ctx, "pay");
  },
  async running_step(ctx) {
    await step(ctx, "pay");
    await step(ctx, "pay");
  },
  async open_step(ctx) {
    await step(ctx, "pay", null, { maxAttempts: 1000, backoff: "500ms", backoffMax: "500ms" });
  },
  async waits(ctx) {
    await ctx.sleep("nap", "10ms");
    const missed = await ctx.signal("missed", { timeout: "10ms", default: null });
    const answer = await ctx.approval("release");
    const value = await ctx.signal("go", { timeout: "3600d" });
    await step(ctx, "pay");
    return [missed, answer.message, value];
  },
  async child(ctx) {
    await step(ctx, "pay");
    return await ctx.signal("go");
  },
  children: (ctx) => ctx.all([1, 2].map((number) => ctx.call("typescript", { case: "child", number }))),
  async race(ctx) {
    const loser = ctx.signal("vote");
    await ctx.first([loser, step(ctx, "rival").then(() => null)]);
    await ctx.signal("ready");
    if (existsSync(`${folder}/fixed`)) await loser;
    const vote = await ctx.signal("vote");
    const counted = await step(ctx, "count", vote);
    await ctx.signal("go");
    return [vote, counted];
  },
  async guards(ctx) {
    const answers = [await ctx.changed("recorded"), await ctx.changed("behind")];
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

const app = new Hive("journals", { slots: 16 });
app.workflow("typescript", { prefix: false }, (payload, ctx) => functions[payload.case](ctx));
await app.run();
