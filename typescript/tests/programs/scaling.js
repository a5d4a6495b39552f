// With the arguments FACTOR NUMBER..., runs a cached pipeline and prints its result.
// With only FACTOR, is its worker, which prints each call. The number 2 waits for a line on standard input.
import { Hive } from "hive-orchestration";

const [factor, ...numbers] = process.argv.slice(2).map(Number);
const app = new Hive("scaling", { grace: "1m", submitTimeout: "1m", logger: { warn() {} } });

const scale = app.task("scale", async (number) => {
  console.log(`scale ${number}`);
  if (number === 2) {
    await new Promise((resolve) => process.stdin.once("data", resolve));
    process.stdin.destroy();
  }
  return number * factor;
});

const sum = app.task("sum", (parts) => {
  console.log("sum");
  return parts.reduce((total, part) => total + part);
});

if (numbers.length === 0) {
  await app.run();
} else {
  const plan = app.plan("scaling");
  const step = plan.call(sum, plan.map(scale, numbers, { cache: true }), { cache: true });
  const handle = await plan.submit();
  console.log(await handle.result({ step }));
}
