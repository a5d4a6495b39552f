// Run by scripts/dev/benchmarks/bench-typescript. One producer and one worker process.
// The systems and the numbers of slots take turns, so that all meet the same load.
import { fork } from "node:child_process";
import { once } from "node:events";
import { parseArgs } from "node:util";
import { dispatchMs, nextMessage, quantile, tasksPerSecond } from "./loads.js";
import { systems } from "./systems.js";

const SLOTS = [8, 256];
const WARM_UP_SAMPLES = 200;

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
  run.delays = (await dispatchMs(run, WARM_UP_SAMPLES + Number(values.samples), values.rate)).slice(WARM_UP_SAMPLES);
}
console.log("| System | Slots | No-op tasks/s | Dispatch p50, ms | Dispatch p99, ms |\n|---|---|---|---|---|");
for (const run of runs) await finish(run);
