// The workflows of workflows.py, in JavaScript. Recorded journals replay against this code, so do not change its calls.
import { randomInt } from "node:crypto";
import { appendFileSync, existsSync } from "node:fs";
import { task, Worker, workflow } from "hive-orchestration";

function note(ctx, step) {
  appendFileSync("steps.txt", `ran ${ctx.taskId} ${ctx.attempt} ${step}\n`);
  return randomInt(1e9);
}

const negate = task("typescript_negate", (number) => -number);

const trip = workflow("typescript_trip", async (_, ctx) => {
  const book = (what) => ctx.step("book", () => note(ctx, what));
  const numbers = [await book("flight"), await book("hotel")];
  const negated = await ctx.call(negate, numbers[0]);
  ctx.publish("booked", numbers);
  const go = await ctx.signal("go");
  if (!existsSync("fixed-typescript")) throw new TypeError("a bug");
  await book("taxi");
  return [...numbers, negated, go];
});

async function deposit(state, cents, ctx) {
  await ctx.step("deposit", () => note(ctx, `deposit-${cents}`));
  state.balance += cents;
  return state.balance;
}

const account = workflow("typescript_account", ({ state }, ctx) =>
  ctx.serve({ balance: 0, ...state }, { deposit }, { restartEvery: 2 }),
);

const story = workflow("typescript_story", async (_, ctx) => {
  let tries = 0;
  const tell = (word) => () => {
    note(ctx, word);
    ctx.emit(word);
    if (word === "once" && ++tries === 1) throw new Error("cut off");
  };
  await ctx.step("tell", tell("once"), { backoff: "10ms" });
  await ctx.step("tell", tell(await ctx.signal("go")));
});

await new Worker({ name: process.argv[2], tasks: [negate, trip, account, story], slots: 4 }).run();
