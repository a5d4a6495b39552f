// A worker whose task blocks the event loop until a file exists.
import { existsSync, writeFileSync } from "node:fs";
import { task, Worker } from "hive-orchestration";

const block = task("block", ({ begun, released }, ctx) => {
  writeFileSync(begun, "");
  while (!existsSync(released)) Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 10);
  return ctx.attempt;
});

await new Worker({ tasks: [block], grace: "1m" }).run();
