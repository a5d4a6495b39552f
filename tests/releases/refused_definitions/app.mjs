// The workflow of app.py.
import { appendFileSync } from "node:fs";
import { Hive } from "../../../typescript/dist/index.js";

const app = new Hive("caller");
app.workflow("order", ({ source }, ctx) => {
  const note = (name) => () => appendFileSync(ctx.taskId, `${name}\n`);
  return ctx.undo("refund", note("refund"), async () => {
    await ctx.step("charge", note("charge"));
    return await ctx.call({ definition: "shout", params: { source } });
  });
});
await app.run();
