// A worker whose task blocks the event loop until a file exists.
import { existsSync, writeFileSync } from "node:fs";
import { Hive } from "hive-orchestration";

const app = new Hive("blocking", { grace: "1m" });

app.task("block", ({ begun, released }, ctx) => {
  writeFileSync(begun, "");
  while (!existsSync(released)) Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 10);
  return ctx.attempt;
});

await app.run();
