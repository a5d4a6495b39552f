// The functions of interrupted.py, in JavaScript. Recorded journals replay against this code, so do not change
// its calls.
import { appendFileSync, existsSync } from "node:fs";
import { TaskStoppedError } from "hive-orchestration";
import { newApp } from "./apps.mjs";

const app = newApp("task");

function note(ctx, step) {
  appendFileSync("steps.txt", `ran ${ctx.taskId} ${ctx.attempt} ${step} ${ctx.stepKey}\n`);
}

app.workflow("typescript_booking", { prefix: false }, async ({ survives }, ctx) => {
  const step = (name) => ctx.step(name, () => note(ctx, name));
  await step("reserve");
  try {
    await ctx.signal("go");
  } catch (error) {
    if (!(error instanceof TaskStoppedError)) throw error;
    await step("release");
    await ctx.signal("settled");
    await step("notify");
    if (!survives) throw error;
  }
  return "survived";
});

app.workflow("typescript_auction", { prefix: false }, async (_, ctx) => {
  const rivals = [ctx.signal("bid"), ctx.signal("close")];
  const winner = await Promise.race(rivals);
  await ctx.step("award", () => note(ctx, "award"));
  await ctx.signal("go");
  const taken = existsSync(`fixed-${ctx.taskId}`) ? [await rivals[1]] : [];
  return [winner, ...taken, await ctx.signal("close")];
});

app.workflow("typescript_payment", { prefix: false }, async ({ stops_in: stopsIn }, ctx) => {
  for (const step of ["authorize", "capture"]) {
    await ctx.step(step, async () => {
      note(ctx, step);
      if (step === stopsIn && existsSync("hang")) await new Promise(() => {});
    });
  }
  return "paid";
});

await app.run();
