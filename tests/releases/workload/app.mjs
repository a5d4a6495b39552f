// The app of app.py, in JavaScript. Recorded journals replay against this code, so do not change its calls.
import { randomInt } from "node:crypto";
import { appendFileSync, existsSync } from "node:fs";
import { Hive, TaskError } from "hive-orchestration";

const app = new Hive("typescript", { edition: 2028, workerName: process.argv[2], slots: 8 });

function note(ctx, step) {
  appendFileSync("steps.txt", `ran ${ctx.taskId} ${ctx.attempt} ${step}\n`);
  return randomInt(1e9);
}

app.workflow("order", async (_, ctx) => {
  const step = (name) => ctx.step(name, () => note(ctx, name));
  const undo = (name, block) => ctx.undo(name, () => note(ctx, name), block);
  const payment = await ctx.uuid();
  const refund = () => {
    if (existsSync("outage")) throw new Error("the bank is down");
    note(ctx, `refund-${payment}`);
  };
  const charged = [payment];
  await undo("withdraw", () => step("offer"));
  await ctx.undo("refund", refund, async () => {
    charged.push(await step("charge"));
    await undo("release", async () => {
      await step("reserve");
      ctx.publish("charged", charged);
      if ((await ctx.signal("go")) === "fail") throw new TaskError("undeliverable", { isRetryable: false });
    });
  });
  await step("ship");
  return charged;
});

async function add(state, count, ctx) {
  await ctx.step("add", (step) => note(ctx, step), { args: [`add-${count}`] });
  state.count += count;
  return state.count;
}

function book(state, count, ctx) {
  const remove = () => note(ctx, "remove");
  return ctx.undo("remove", remove, async () => {
    const total = await add(state, count, ctx);
    await ctx.signal("confirm");
    return total;
  });
}

const stock = app.workflow("stock", ({ state }, ctx) =>
  ctx.serve({ count: 0, ...state }, { add, book }, { restartEvery: 2 }),
);

app.workflow("buyer", ({ count }, ctx) => ctx.ask(stock.keyed("asked:typescript", {}), "book", count));

await app.run();
