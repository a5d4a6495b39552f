// The workflow of python/bench/workflows.py in TypeScript, for hive and Restate. python/bench/measure.py runs it:
//   workflows.js serve SYSTEM ADDRESS SLOTS
//   workflows.js call SYSTEM URL CALLERS SECONDS SAMPLES RATE STEPS
import { Agent, request } from "node:http";
import { createServer } from "node:http2";
import { json } from "node:stream/consumers";
import { paced, quantile, steadyRate } from "./loads.js";
import { newApp } from "./systems.js";

const [role, system, address, ...sizes] = process.argv.slice(2);
const [callers, seconds, samples, rate, longSteps] = sizes.map(Number);

/** Milliseconds on a clock that all processes share. */
const readClock = () => Number(process.hrtime.bigint()) / 1e6;

/** Runs the steps one after another, and returns their times. */
async function sequence(steps, step) {
  const times = [];
  while (times.length < steps) times.push(await step("clock", readClock));
  return times;
}

function hive() {
  const app = newApp({ url: address, slots: callers });
  const workflow = app.workflow("sequence", (steps, ctx) => sequence(steps, (name, body) => ctx.step(name, body)));
  return { serve: () => app.start(), run: (steps) => workflow.run(steps) };
}

/** The caller uses node:http, which is faster than the `fetch` of Restate's own client. */
function restate() {
  const headers = { "content-type": "application/json" };
  const options = { method: "POST", agent: new Agent({ keepAlive: true }), headers };
  const run = (steps) =>
    new Promise((resolve, reject) => {
      request(`${address}/sequence/run`, options, (answer) => resolve(json(answer)))
        .on("error", reject)
        .end(String(steps));
    });
  async function serve() {
    const { createEndpointHandler, service } = await import("@restatedev/restate-sdk");
    const handlers = { run: (ctx, steps) => sequence(steps, (name, body) => ctx.run(name, body)) };
    const [host, port] = address.split(":");
    createServer(createEndpointHandler({ services: [service({ name: "sequence", handlers })] })).listen(port, host);
  }
  return { serve, run };
}

async function measure(run) {
  async function perSecond(count) {
    const began = performance.now();
    let left = count;
    const call = async () => {
      while (left-- > 0) if ((await run(5)).length !== 5) throw new Error("a workflow did not return five steps");
    };
    await Promise.all(Array.from({ length: callers }, call));
    return count / ((performance.now() - began) / 1000);
  }
  const workflowsPerSecond = await steadyRate(perSecond, 3 * callers, seconds);
  const stepsMs = [];
  while (stepsMs.length < 5) {
    const times = await run(longSteps);
    stepsMs.push((times.at(-1) - times[0]) / (longSteps - 1));
  }
  const delays = await paced(samples, rate, async (dueNs) => (await run(1))[0] - Number(dueNs) / 1e6);
  return {
    workflows_per_second: workflowsPerSecond,
    step_ms: quantile(stepsMs, 0.5),
    start_p50_ms: quantile(delays, 0.5),
    start_p99_ms: quantile(delays, 0.99),
  };
}

const { serve, run } = { hive, restate }[system]();
if (role === "serve") await serve();
else process.stdout.write(JSON.stringify(await measure(run)), () => process.exit());
