// A worker process whose handler prints "ran", and then hangs or blocks its event loop. Arguments: SYSTEM QUEUE.
import { writeSync } from "node:fs";
import { createRequire } from "node:module";

const [system, name] = process.argv.slice(2);

async function handle(action) {
  writeSync(1, "ran\n");
  if (action === "hang") await new Promise(() => {});
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 15_000); // longer than either system waits for a worker
}

if (system === "bullmq") {
  const { Worker } = createRequire(import.meta.url)("bullmq");
  const connection = { host: "127.0.0.1", port: Number(process.env.REDIS_PORT) };
  new Worker(name, (job) => handle(job.data), { connection, lockDuration: 1000, stalledInterval: 500 });
} else {
  const { Hive } = await import("../../../typescript/dist/index.js");
  const app = new Hive(name);
  app.task("job", handle);
  await app.run();
}
