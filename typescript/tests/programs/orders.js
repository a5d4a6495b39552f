// A worker's program for the command `rehearse`. FIRST_STEP changes its code.
import { Hive } from "hive-orchestration";

console.log("the program prints this");
new console.Console(process.stdout).log("and this, with the whole console API");

const app = new Hive("orders");

app.workflow("order", { prefix: false }, async (_, ctx) => {
  await ctx.step(process.env.FIRST_STEP, () => process.exit(7));
  await ctx.signal("go");
});

await app.run();
