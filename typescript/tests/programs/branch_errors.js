// Workflows whose own errors reject a branch that nothing awaits yet.
import { Hive, TaskError } from "hive-orchestration";

const app = new Hive("errors", { slots: 4, grace: "1m" });

async function declining(isHandled, ctx) {
  const branch = (async () => {
    await ctx.step("score", () => 1);
    throw new TaskError("declined", { isRetryable: false });
  })();
  await ctx.step("other", () => 1);
  await ctx.sleep("pause", "10ms");
  return isHandled ? await branch.catch(() => "handled") : "ignored";
}

app.workflow("workflow", declining);
// Its parameters do not show that it takes a context.
app.workflow("wrapped", (...args) => declining(...args));

await app.run();
