// Measures the time from a commit to its task's start, and the throughput of one relay. PostgreSQL runs without fsync.
// In typescript/: HIVED=../build/bin/hived node --import tsx tests/outbox/measure.ts [ROWS]
import { setTimeout as sleep } from "node:timers/promises";
import { outbox, setClient, Worker } from "hive-orchestration";
import { Server } from "hive-orchestration/testing";
import { task } from "../declared.js";
import { startPostgres } from "./postgres.js";

const ROWS = Number(process.argv[2] ?? 50_000);
const SAMPLES = 200;
const IDLE_MS = 10;

await using server = await Server.start();
setClient(server.client);
const { url, pool, close } = await startPostgres();
await outbox.createTable(pool);
const db = await pool.connect();

let onStart = (_at: number) => {};
const probe = task("probe", () => onStart(performance.now()));
const worker = await new Worker({ tasks: [probe], outbox: url }).start();
const latenciesMs: number[] = [];
while (latenciesMs.length < SAMPLES) {
  const started = new Promise<number>((resolve) => {
    onStart = resolve;
  });
  await db.query("BEGIN");
  await outbox.submit(db, probe);
  await sleep(IDLE_MS);
  const committingAt = performance.now();
  await db.query("COMMIT");
  latenciesMs.push((await started) - committingAt);
}
await worker.drain();
latenciesMs.sort((left, right) => left - right);
const [p50, p99] = [0.5, 0.99].map((share) => latenciesMs[Math.floor(share * SAMPLES)]?.toFixed(1));
console.log(`commit to start: p50 ${p50} ms, p99 ${p99} ms`);

await db.query("BEGIN");
for (let index = 0; index < ROWS; index++) await outbox.submit(db, "backlog", index);
await db.query("COMMIT");
const beganAt = performance.now();
const count = await new outbox.Relay(url).drain();
console.log(`relayed ${count} rows: ${Math.round((1000 * count) / (performance.now() - beganAt))} tasks/s`);
db.release();
await close();
