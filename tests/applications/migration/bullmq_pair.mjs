// A BullMQ queue and a hive app that do the same work, and the tables of the guide that maps one to the other.
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { readFileSync } from "node:fs";
import { createRequire } from "node:module";
import { it } from "node:test";
import { setTimeout } from "node:timers/promises";
import { fileURLToPath } from "node:url";
import { runInThisContext } from "node:vm";
import { Hive } from "../../../typescript/dist/index.js";

export const bullmq = createRequire(import.meta.url)("bullmq"); // only require() searches NODE_PATH
const connection = { host: "127.0.0.1", port: Number(process.env.REDIS_PORT) };
const DEADLINE_MS = 90_000;

const page = readFileSync(new URL("../../../docs/start/coming-from.md", import.meta.url), "utf8");
const guide = page.split("\n## BullMQ\n")[1].split("\n## ")[0];
const rows = [...guide.matchAll(/^\| (.*) \|$(?!\n\|-)/gm)].map((match) => match[1].split(" | "));
export const untested = new Set(rows.map((cells) => cells[0]));

function row(start) {
  const found = rows.filter((cells) => cells[0].replaceAll("`", "").startsWith(start));
  assert.equal(found.length, 1, `rows that begin with ${start}`);
  return found[0];
}

/** The first options in hive's cell of the row that begins with `start`. */
export function options(start) {
  return runInThisContext(`(key) => ({ ${row(start).at(-1).match(/`(\w+: [^`]+)`/)[1]} })`)("key");
}

export async function until(condition) {
  const deadline = Date.now() + DEADLINE_MS;
  while (!(await condition())) {
    assert(Date.now() < deadline, `timed out waiting until ${condition}`);
    await setTimeout(50);
  }
}

export const stateOf = async (handle) => (await handle.get()).status.state;

let pairCount = 0;

/** Defines a test of the rows that begin with `starts`. Its body gets a new Pair. */
export function compare(title, starts, body, appOptions = {}) {
  for (const start of starts) untested.delete(row(start)[0]);
  it(title, { timeout: 2 * DEADLINE_MS }, (test) => {
    const pair = new Pair(`cars${pairCount++}`, appOptions);
    test.after(() => pair.close());
    return body(pair);
  });
}

/** A job's data is its action: "fail" throws, "hold" waits for `isReleased` or an abort, and any other is returned. */
class Pair {
  runs = { bullmq: [], hive: [] };
  isReleased = false;
  #opened = [];

  constructor(name, appOptions) {
    this.name = name;
    this.queue = this.open("Queue");
    this.app = new Hive(name, appOptions);
    this.task = this.define("job", { queue: name, maxAttempts: 1 });
  }

  /** Creates an object of BullMQ for the queue, which is closed after the test. */
  open(kind, settings = {}, ...between) {
    const leading = kind === "FlowProducer" ? [] : [this.name, ...between];
    this.#opened.push(new bullmq[kind](...leading, { connection, ...settings }));
    return this.#opened.at(-1);
  }

  define(name, taskOptions = {}, app = this.app) {
    return app.task(name, taskOptions, (action, ctx) => this.work("hive", action, ctx.abortSignal));
  }

  async work(system, action, signal) {
    this.runs[system].push(action);
    if (action === "fail") throw new Error("planned");
    if (action === "hold") await until(() => this.isReleased || signal.aborted);
    signal?.throwIfAborted();
    return action;
  }

  async start(settings = {}, processor = (job, _, signal) => this.work("bullmq", job.data, signal)) {
    this.worker = this.open("Worker", settings, processor);
    await this.app.start();
  }

  /** Starts bullmq_worker.mjs, and returns its process. */
  spawn(system) {
    const script = fileURLToPath(new URL("bullmq_worker.mjs", import.meta.url));
    const child = spawn(process.execPath, [script, system, this.name], { stdio: ["ignore", "pipe", "inherit"] });
    child.stdout.on("data", () => this.runs[system].push("in a process"));
    this.#opened.push({ close: () => child.kill("SIGKILL") });
    return child;
  }

  async add(action, jobOptions = {}, taskOptions = {}, task = this.task) {
    return { job: await this.queue.add("job", action, jobOptions), handle: await task.submit(action, taskOptions) };
  }

  async list(...states) {
    const handles = [];
    for await (const { id } of this.app.client.listTasks({ queue: this.name, states }))
      handles.push(this.task.handle(id));
    return handles;
  }

  begun(count) {
    return until(() => this.runs.bullmq.length >= count && this.runs.hive.length >= count);
  }

  /** Waits until the queue has nothing to run in either system, and checks what each has run. */
  async ran(inBullmq, inHive = inBullmq) {
    await until(async () => (await this.queue.getJobCountByTypes("waiting", "prioritized", "delayed", "active")) === 0);
    for (const handle of await this.list()) await handle.ended();
    assert.deepEqual(this.runs, { bullmq: inBullmq, hive: inHive });
  }

  async close() {
    this.isReleased = true;
    await this.app.stop();
    for (const one of this.#opened.reverse()) {
      await one.waitUntilReady?.().catch(() => {}); // rejects if the test has closed it
      await one.close();
    }
  }
}
