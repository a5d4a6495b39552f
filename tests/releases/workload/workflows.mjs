// The workflows of workflows.py, in JavaScript. Recorded journals replay against this code, so do not change its calls.
import { randomInt } from "node:crypto";
import { appendFileSync, existsSync } from "node:fs";
import { newApp } from "./apps.mjs";

const app = newApp("workflow");

function note(ctx, step) {
  appendFileSync("steps.txt", `ran ${ctx.taskId} ${ctx.attempt} ${step}\n`);
  return randomInt(1e9);
}

const negate = app.task("typescript_negate", { prefix: false }, (number) => -number);

app.workflow("typescript_trip", { prefix: false }, async (_, ctx) => {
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

app.workflow("typescript_account", { prefix: false }, ({ state }, ctx) =>
  ctx.serve({ balance: 0, ...state }, { deposit }, { restartEvery: 2 }),
);

app.workflow("typescript_story", { prefix: false }, async (_, ctx) => {
  let tries = 0;
  const tell = (word) => () => {
    note(ctx, word);
    ctx.emit(word);
    if (word === "once" && ++tries === 1) throw new Error("cut off");
  };
  await ctx.step("tell", tell("once"), { backoff: "10ms" });
  await ctx.step("tell", tell(await ctx.signal("go")));
});

await app.run();
