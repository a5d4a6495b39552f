// Run by scripts/dev/benchmarks/bench-typescript. One producer and one worker process.
// The systems and the numbers of slots take turns, so that all meet the same load.
//
// Throughput: from the first create until no task is unfinished. Dispatch: tasks are due at a fixed rate, and each
// is timed from when it was due to the start of its handler.
import { fork } from "node:child_process";
import { once } from "node:events";
import { setImmediate as nextTurn, setTimeout as sleep } from "node:timers/promises";
import { parseArgs } from "node:util";
import { systems } from "./systems.js";

const SLOTS = [8, 256];
const WARM_UP_SAMPLES = 200;
const TIMER_MS = 2; // how late a timer can fire
const BATCH = 500;
const BATCHES_IN_FLIGHT = 2;
const PADDING = "x".repeat(120);

const option = (value) => ({ type: "string", default: value });
const { values } = parseArgs({
  options: {
    seconds: option("1.5"),
    rounds: option("3"),
    samples: option("500"),
    rate: option("100"),
    "warm-up": option("10000"),
    only: option(""),
  },
});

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
    const dueNs = start + BigInt(Math.round((index * 1e9) / values.rate));
    await sleepUntil(dueNs);
    calls.push(producer.add({ dueNs: String(dueNs), padding: PADDING }));
  }
  await Promise.all(calls);
  return await delays;
}

/** Every run gets the same warm-up. Its second half is timed, to choose the size of a round. */
async function start(name, slots) {
  const server = await systems[name].serve();
  const worker = fork(new URL("worker.js", import.meta.url), [name, server.address, String(slots)]);
  await nextMessage(worker);
  const run = { server, worker, slots, producer: await systems[name].connect(server.address), rates: [] };
  const half = Math.ceil(values["warm-up"] / 2);
  await tasksPerSecond(run, half);
  run.count = Math.ceil((await tasksPerSecond(run, half)) * values.seconds);
  return run;
}

async function finish({ server, worker, slots, producer, rates, delays = [] }) {
  const [least, median, most] = [1e-9, 0.5, 1].map((part) => Math.round(quantile(rates, part)));
  const [p50, p99] = [0.5, 0.99].map((part) => quantile(delays, part)?.toFixed(2) ?? "-");
  console.log(`| ${server.title} | ${slots} | ${median} (${least} to ${most}) | ${p50} | ${p99} |`);
  worker.disconnect();
  await Promise.all([once(worker, "exit"), producer.close()]);
  await server.close();
}

const runs = [];
for (const slots of SLOTS) {
  for (const name of values.only ? [values.only] : ["hive", "bullmq"]) runs.push(await start(name, slots));
}
for (let round = 0; round < values.rounds; round++) {
  for (const run of round % 2 ? runs.toReversed() : runs) run.rates.push(await tasksPerSecond(run, run.count));
}
for (const run of runs.filter(({ slots }) => slots === SLOTS[0])) {
  run.delays = (await dispatchMs(run, WARM_UP_SAMPLES + Number(values.samples))).slice(WARM_UP_SAMPLES);
}
console.log("| System | Slots | No-op tasks/s | Dispatch p50, ms | Dispatch p99, ms |\n|---|---|---|---|---|");
for (const run of runs) await finish(run);
