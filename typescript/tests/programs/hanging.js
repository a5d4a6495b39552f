// A worker with jobs that hang in several ways. Its argument has the app's options as JSON, and `isEmbedded`.
import { execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import { existsSync, readFileSync, writeSync } from "node:fs";
import { readFile } from "node:fs/promises";
import { setTimeout as sleep } from "node:timers/promises";
import { Hive } from "hive-orchestration";

const { isEmbedded, ...options } = JSON.parse(process.argv[2]);
const app = new Hive("hanging", { grace: "1m", ...options });
const say = (text) => writeSync(1, `${text}\n`);
/** Waits for the file $0, or the end of this process. */
const WAIT = 'while [ ! -e "$0" ] && kill -0 $PPID; do sleep 0.05; done';

// Skip the rest of the minute in which a step that has timed out can still succeed.
const { setTimeout: setRealTimeout } = globalThis;
globalThis.setTimeout = (callback, ms, ...args) => setRealTimeout(callback, ms === 55_000 ? 0 : ms, ...args);

/** The jobs of a queue that all tasks share. Its loop has the async context of the task that has first used it. */
let queue;
async function serveQueue() {
  for (; ; await sleep(10)) queue.shift()?.();
}

/** A lock that all tasks share, as a pool with one connection is. */
let lock;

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
  callsNativeInQueue: (gate) => new Promise((resolve) => queue.push(() => resolve(WAYS.callsNative(gate)))),
  async callsNativeLater(gate) {
    await null;
    await readFile(process.argv[1]);
    WAYS.callsNative(gate);
  },
  locks(gate) {
    lock = Promise.resolve(lock).then(() => WAYS.waits(gate));
    return lock;
  },
  sleeps: (gate) => once(spawn("sh", ["-c", WAIT, gate]), "exit"),
  // The grandchild ignores SIGTERM. Both say their ids, and end with the test's folder.
  startsChildren(gate) {
    const script = `trap '' TERM; echo "$1 $$"; while [ -d "$(dirname "$0")" ]; do sleep 0.05; done`;
    const start = (name, detached) =>
      spawn("sh", ["-c", 'sh -c "$0" "$@" & wait', script, gate, name], { stdio: ["ignore", 1, "ignore"], detached });
    start("detached", true);
    return once(start("child", false), "exit");
  },
  async startsChildrenAndBlocks(gate) {
    void WAYS.startsChildren(gate);
    await WAYS.callsNative(gate);
  },
  // Says when it sees the gate, which it does as long as its code can run.
  async charges(gate) {
    await WAYS.waits(gate);
    say("charged");
  },
  async chargesNatively(gate) {
    await sleep(1);
    try {
      WAYS.callsNative(gate);
    } finally {
      say("charged");
    }
  },
  // Opening a pipe without a writer occupies a thread of Node's pool.
  readsPipe(gate) {
    execFileSync("mkfifo", [gate]);
    return readFile(gate);
  },
  callsNative: (gate) => execFileSync("sh", ["-c", WAIT, gate], { stdio: "pipe" }),
  // Nothing ends this call, not even the end of the child processes.
  readsInput: () => readFileSync(0),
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
