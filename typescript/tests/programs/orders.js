// A worker's program for the command `rehearse`. FIRST_STEP changes its code.
import { Worker, workflow } from "hive-orchestration";

console.log("the program prints this");
new console.Console(process.stdout).log("and this, with the whole console API");

const order = workflow("order", async (_, ctx) => {
  await ctx.step(process.env.FIRST_STEP, () => process.exit(7));
  await ctx.signal("go");
});

await new Worker({ tasks: [order] }).run();
