// Workflows whose branches are rejected while nothing awaits them.
import { Hive } from "hive-orchestration";

const app = new Hive("branches", { grace: "1m" });

app.workflow("listening", async (_, ctx) => {
  void (async () => {
    for (;;) await ctx.signal("update");
  })();
  await ctx.sleep("long", "1d");
});

app.workflow("late", async (_, ctx) => {
  const branch = (async () => await ctx.step("fail", () => Promise.reject(new Error("no")), { maxAttempts: 1 }))();
  await ctx.step("other", () => 1);
  await ctx.sleep("pause", "10ms");
  return await branch.catch((error) => error.name);
});

app.task("stray", () => void Promise.reject(new Error("a fault of the program")));

await app.run();
