// A worker whose process dies after the effect of a step that has only one try.
import { Hive } from "hive-orchestration";

const app = new Hive("till");

app.workflow("order", async (_, ctx) => {
  const receipt = await ctx.step("pay", () => process.kill(process.pid, "SIGKILL"), { maxAttempts: 1 });
  return `shipped with ${receipt}`;
});

await app.run();
