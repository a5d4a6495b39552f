// The functions of functions.py, in JavaScript. Recorded journals replay against this code, so do not change the calls
// of `order`.
import { randomInt } from "node:crypto";
import { appendFileSync } from "node:fs";
import { task, Worker } from "hive-orchestration";

const double = task("typescript_double", (number) => 2 * number);

const order = task("typescript_order", async (record, ctx) => {
  const step = (name, body) =>
    ctx.step(name, () => {
      appendFileSync(record, `ran ${ctx.taskId} ${ctx.attempt} ${name}\n`);
      return body();
    });
  const draw = () => step("draw", () => randomInt(1e9));

  const numbers = [await draw(), await draw()];
  const receipt = await step("write", () => ctx.files.put(Buffer.from(`receipt ${numbers[0]}`)));
  const doubled = await ctx.call(double, numbers[1]);
  await ctx.sleep("cool", 10);
  const answer = await ctx.approval("release");
  const go = await ctx.signal("go");
  const text = await step("read", async () => (await ctx.files.read(receipt)).toString());
  return { numbers, doubled, answer: answer.message, go, receipt: text };
});

await new Worker({ name: process.argv[2], tasks: [double, order], slots: 4 }).run();
