// Measures one system once, with one producer and one worker process. python/bench/measure.py runs it:
//   measure.js SYSTEM ADDRESS SLOTS SECONDS SAMPLES RATE WARM_UP_TASKS
//
// Throughput: from the first create until no task is unfinished. Dispatch: tasks are due at a fixed rate, and each
// is timed from when it was due to the start of its handler.
import { fork } from "node:child_process";
import { once } from "node:events";
import { setImmediate as nextTurn, setTimeout as sleep } from "node:timers/promises";
import { systems } from "./systems.js";

const WARM_UP_SAMPLES = 20;
const TIMER_MS = 2; // how late a timer can fire
const BATCH = 500;
const BATCHES_IN_FLIGHT = 2;
const PADDING = "x".repeat(120);

const [system, address, slots, ...sizes] = process.argv.slice(2);
const [seconds, samples, rate, warmUpTasks] = sizes.map(Number);

const quantile = (list, part) => list.toSorted((left, right) => left - right)[Math.ceil(part * list.length) - 1];
const nextMessage = async (worker) => (await once(worker, "message"))[0];

async function tasksPerSecond({ producer, worker }, count) {
  worker.send({ count });
  await nextMessage(worker);
  const [began, done] = [performance.now(), nextMessage(worker)];
  let created = 0;
  const produce = async () => {
    while (created < count) {
      const length = Math.min(BATCH, count - created);
      await producer.addMany(Array.from({ length }, () => ({ id: created++, padding: PADDING })));
    }
  };
  await Promise.all([done, ...Array.from({ length: BATCHES_IN_FLIGHT }, produce)]);
  while (!(await producer.isEmpty())) await sleep(1);
  return count / ((performance.now() - began) / 1000);
}

/** Timers count whole milliseconds, so the thread blocks for the last stretch. */
async function sleepUntil(dueNs) {
  const leftMs = () => Number(dueNs - process.hrtime.bigint()) / 1e6;
  await (leftMs() > TIMER_MS ? sleep(leftMs() - TIMER_MS) : nextTurn());
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, leftMs());
}

async function dispatchMs({ producer, worker }, count) {
  worker.send({ count });
  await nextMessage(worker);
  const [start, delays, calls] = [process.hrtime.bigint(), nextMessage(worker), []];
  for (let index = 1; index <= count; index++) {
    const dueNs = start + BigInt(Math.round((index * 1e9) / rate));
    await sleepUntil(dueNs);
    calls.push(producer.add({ dueNs: String(dueNs), padding: PADDING }));
  }
  await Promise.all(calls);
  return await delays;
}

async function submitsPerSecond(producer, durationSeconds) {
  const began = performance.now();
  let count = 0;
  while (performance.now() - began < durationSeconds * 1000) await producer.add({ id: count++, padding: PADDING });
  return count / ((performance.now() - began) / 1000);
}

const producer = await systems[system].connect(address);
const worker = fork(new URL("worker.js", import.meta.url), [system, address, slots]);
worker.on("exit", (code) => code !== 0 && process.exit(1));
await nextMessage(worker);
const run = { producer, worker };

// The warm-up doubles its count until it is long enough to size the run.
let count = warmUpTasks;
let estimate = await tasksPerSecond(run, count);
while (count / estimate < seconds / 3) {
  count *= 2;
  estimate = await tasksPerSecond(run, count);
}
const throughput = await tasksPerSecond(run, Math.ceil(estimate * seconds));
const delays = (await dispatchMs(run, WARM_UP_SAMPLES + samples)).slice(WARM_UP_SAMPLES);
worker.disconnect();
await once(worker, "exit");

await submitsPerSecond(producer, seconds / 2);
const figures = {
  tasks_per_second: throughput,
  submits_per_second: await submitsPerSecond(producer, seconds),
  start_p50_ms: quantile(delays, 0.5),
  start_p99_ms: quantile(delays, 0.99),
};
process.stdout.write(JSON.stringify(figures), () => process.exit());
