const { Hive, TaskError } = require("hive-orchestration");

const app = new Hive("packaged", { grace: "1m", submitTimeout: "1m" });
const double = app.task("double", (value) => value * 2);
const refuse = app.task("refuse", (_, ctx) => {
  throw new TaskError(`attempt ${ctx.attempt}`, { isRetryable: false });
});
const answer = app.workflow("answer", async (value, ctx) => {
  await ctx.sleep("nap", "1ms");
  return ctx.call(double, await ctx.step("add", () => value + 1));
});

module.exports = { answer, app, double, refuse };
