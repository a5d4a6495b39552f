// A worker with jobs that hang in several ways. Its argument has the app's options as JSON, and `isEmbedded`.
import { execFileSync } from "node:child_process";
import { existsSync, writeSync } from "node:fs";
import { readFile } from "node:fs/promises";
import { setTimeout as sleep } from "node:timers/promises";
import { Hive } from "hive-orchestration";

const { isEmbedded, ...options } = JSON.parse(process.argv[2]);
const app = new Hive("hanging", { grace: "1m", ...options });
const say = (text) => writeSync(1, `${text}\n`);

// Skip the rest of the minute in which a step that has timed out can still succeed.
const { setTimeout: setRealTimeout } = globalThis;
globalThis.setTimeout = (callback, ms, ...args) => setRealTimeout(callback, ms === 55_000 ? 0 : ms, ...args);

/** The jobs of a queue that all tasks share. Its loop has the async context of the task that has first used it. */
let queue;
async function serveQueue() {
  for (; ; await sleep(10)) queue.shift()?.();
}

/** Each goes on until the file `gate` exists. */
const WAYS = {
  async waits(gate) {
    while (!existsSync(gate)) await sleep(10);
  },
  blocks(gate) {
    while (!existsSync(gate)) Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 10);
  },
  async blocksLater(gate) {
    await sleep(1);
    WAYS.blocks(gate);
  },
  async startsQueue(gate) {
    queue = [];
    void serveQueue();
    await WAYS.waits(gate);
  },
  blocksInQueue: (gate) => new Promise((resolve) => queue.push(() => resolve(WAYS.blocks(gate)))),
  // Opening a pipe without a writer occupies a thread of Node's pool.
  readsPipe(gate) {
    execFileSync("mkfifo", [gate]);
    return readFile(gate);
  },
  // The shell ends with this process.
  callsNative: (gate) =>
    execFileSync("sh", ["-c", 'while [ ! -e "$0" ] && kill -0 $PPID; do sleep 0.05; done', gate], { stdio: "pipe" }),
};

async function job({ name, way, gate }, ctx) {
  say(name);
  if (way) await WAYS[way](gate);
  return ctx.attempt;
}

const anything = { "~standard": { version: 1, vendor: "tests", validate: (value) => ({ value }) } };
app.task("job", { input: anything }, job);
app.task("logged", ({ name }, ctx) => {
  say(name);
  ctx.log(name);
});
app.workflow("flow", (input, ctx) =>
  ctx.step("work", () => job(input, ctx), { timeout: "100ms", maxAttempts: 1 }).catch(({ errorType }) => errorType),
);
app.workflow("order", (input, ctx) => {
  const charge = () => ctx.step("charge", () => job(input, ctx), { timeout: "100ms", maxAttempts: 2 });
  return ctx.undo("refund", () => say("refund"), charge);
});

if (isEmbedded) {
  await (await app.start()).wait().catch(({ message }) => say(message));
} else {
  await app.run();
  await sleep(1);
  say("after run");
}
