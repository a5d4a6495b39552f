// Runs tasks between idle times. Prints whether each is known to be inside its task, and when promise hooks are off.
import { executionAsyncId } from "node:async_hooks";
import { setTimeout as sleep } from "node:timers/promises";
import { Hive } from "hive-orchestration";

const app = new Hive("idle", { slots: 2, grace: "1m" });
const plain = app.task("plain", { delay: "1h" }, () => "outside");
// Only code inside a task is refused this wait. The delay keeps the awaited task from finishing first.
const probe = app.task("probe", async (ms) => {
  await sleep(ms);
  return plain.run().catch(() => "inside");
});

await app.start();
for (const delays of [[0, 1500], [0]]) {
  for (const ms of delays) console.log(await probe.run(ms));
  do await sleep(20);
  while (executionAsyncId() !== 0);
  console.log("off");
}
await app.stop();
