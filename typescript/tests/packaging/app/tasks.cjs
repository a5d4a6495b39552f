const { TaskError, task, workflow } = require("hive-orchestration");

const double = task("double", (value) => value * 2);
const refuse = task("refuse", (_, ctx) => {
  throw new TaskError(`attempt ${ctx.attempt}`, { isRetryable: false });
});
const answer = workflow("answer", async (value, ctx) => {
  await ctx.sleep("nap", 1);
  return ctx.call(double, await ctx.step("add", () => value + 1));
});

module.exports = { answer, double, refuse };
