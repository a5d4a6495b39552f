// Durable functions whose own errors reject a branch that nothing awaits yet.
import { TaskError, task, Worker, workflow } from "hive-orchestration";

async function declining(isHandled, ctx) {
  const branch = (async () => {
    await ctx.step("score", () => 1);
    throw new TaskError("declined", { isRetryable: false });
  })();
  await ctx.step("other", () => 1);
  await ctx.sleep("pause", 10);
  return isHandled ? await branch.catch(() => "handled") : "ignored";
}

// Its parameters do not show that it takes a context.
const wrapped = task("wrapped", (...args) => declining(...args));
const locked = task("locked", async (_, ctx) => {
  await ctx.step("first", () => 1);
  await new Promise(() => {});
});

const tasks = [task("task", declining), workflow("workflow", declining), wrapped, locked];
await new Worker({ tasks, slots: 4, grace: "1m" }).run();
