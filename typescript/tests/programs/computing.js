// A worker whose workflows end a step together. The one at the given place then blocks the event loop for good.
import { Hive } from "hive-orchestration";

const [runs, blocker] = process.argv.slice(2).map(Number);
const app = new Hive(`busy-${runs}-${blocker}`, { grace: "1m", slots: runs });
const waiting = [];
let charged = 0;

app.workflow("compute", async (_, ctx) => {
  await ctx.step("charge", async () => {
    await new Promise((resolve) => {
      if (waiting.push(resolve) === runs) for (const go of waiting) go();
    });
  });
  if (++charged === blocker) Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0);
  await ctx.step("ship", () => {});
});

await app.run();
