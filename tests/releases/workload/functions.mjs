// The functions of functions.py, in JavaScript. Recorded journals replay against this code, so do not change the calls
// of `order`.
import { randomInt } from "node:crypto";
import { appendFileSync } from "node:fs";
import { newApp } from "./apps.mjs";

const app = newApp("task");

const double = app.task("typescript_double", { prefix: false }, (number) => 2 * number);

app.workflow("typescript_order", { prefix: false }, async (record, ctx) => {
  const step = (name, body) =>
    ctx.step(name, () => {
      appendFileSync(record, `ran ${ctx.taskId} ${ctx.attempt} ${name} ${ctx.stepKey}\n`);
      return body();
    });
  const draw = () => step("draw", () => randomInt(1e9));

  const numbers = [await draw(), await draw()];
  const receipt = await step("write", () => ctx.files.put(Buffer.from(`receipt ${numbers[0]}`)));
  const doubled = await ctx.call(double, numbers[1]);
  await ctx.sleep("cool", "10ms");
  const answer = await ctx.approval("release");
  const go = await ctx.signal("go");
  const text = await step("read", async () => (await ctx.files.read(receipt)).toString());
  return { numbers, doubled, answer: answer.message, go, receipt: text };
});

await app.run();
