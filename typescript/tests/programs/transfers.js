// A worker that prints each effect. With the argument `hang`, no effect ever ends.
import { randomUUID } from "node:crypto";
import { Hive } from "hive-orchestration";
import { z } from "zod";

const app = new Hive("bank", { slots: 2, grace: "2s" });

app.workflow("transfer", (isDeclined, ctx) => {
  const effect = (name) => async () => {
    console.log(name, ctx.stepKey);
    if (process.argv.includes("hang")) await new Promise(() => {});
  };
  return ctx.undo("recall", effect("recall"), () =>
    isDeclined ? ctx.signal("funds", { timeout: "1ms" }) : ctx.step("wire", effect("wire"), { maxAttempts: 1 }),
  );
});

const schema = z.object({ id: z.string().default(randomUUID) });

app.workflow("payment", { input: schema }, async (order, ctx) => {
  const card = await Promise.race([ctx.signal("card", { schema }), ctx.sleep("deadline", "1d")]);
  await ctx.step("charge", async () => {
    console.log(`${order.id}\n${card.id}`);
    if (process.argv.includes("hang")) await new Promise(() => {});
  });
});

await app.run();
