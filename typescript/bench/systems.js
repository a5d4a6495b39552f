// The systems under test, behind one interface. Each uses its own recommended way to create many tasks.
import { execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import { createRequire } from "node:module";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { reservePort } from "../dist/bundlers/base/ports.js";
import { beanstalkd } from "./beanstalkd.js";

const require = createRequire(import.meta.url);
const dist = `${process.env.BENCH_CHECKOUT ?? "../.."}/typescript/dist`;
const { Client, Hive } = await import(`${dist}/index.js`);

export const newApp = (options) => new Hive("bench", options);

const hive = {
  async serve() {
    const { Server } = await import(`${dist}/testing.js`);
    const server = await Server.start();
    const { version } = await server.client.request("GET", "/status");
    return { address: server.url, title: `hive ${version}`, close: () => server.close() };
  },
  async connect(url) {
    const client = new Client({ url });
    const noop = newApp({ client }).task("noop");
    const add = (payload) => noop.submit(payload);
    const unfinished = { states: ["queued", "leased", "running"], limit: 1 };
    return {
      add,
      addMany: (payloads) => Promise.all(payloads.map(add)),
      isEmpty: async () => (await client.listTasks(unfinished).next()).done,
      close() {},
    };
  },
  async work(url, slots, handler) {
    const app = newApp({ client: new Client({ url }), slots });
    app.task("noop", handler);
    return await app.start();
  },
};

const redisAt = (port) => ({ connection: { host: "127.0.0.1", port: Number(port), maxRetriesPerRequest: null } });

const bullmq = {
  async serve() {
    const [{ port }, folder] = [await reservePort(), mkdtempSync(join(tmpdir(), "hive-bench-redis-"))];
    const settings = { bind: "127.0.0.1", port, dir: folder, save: "", appendonly: "yes", appendfsync: "always" };
    const redis = spawn(
      "redis-server",
      Object.entries(settings).flatMap(([name, value]) => [`--${name}`, String(value)]),
    );
    process.on("exit", () => redis.kill("SIGKILL"));
    await new Promise((resolve, reject) => {
      redis.stdout.on("data", (text) => text.includes("Ready to accept") && resolve());
      redis.on("exit", () => reject(new Error("redis-server did not start")));
    });
    const redisVersion = /v=(\S+)/.exec(execFileSync("redis-server", ["--version"]))[1];
    const close = async () => {
      redis.kill("SIGKILL");
      await once(redis, "exit");
      rmSync(folder, { recursive: true });
    };
    return {
      address: String(port),
      title: `BullMQ ${require("bullmq/package.json").version}, Redis ${redisVersion}`,
      close,
    };
  },
  async connect(port) {
    const queue = new (require("bullmq").Queue)("bench", redisAt(port));
    await queue.waitUntilReady();
    const opts = { removeOnComplete: true };
    return {
      add: (payload) => queue.add("noop", payload, opts),
      addMany: (payloads) => queue.addBulk(payloads.map((data) => ({ name: "noop", data, opts }))),
      isEmpty: async () => (await queue.getJobCountByTypes("waiting", "active")) === 0,
      close: () => queue.close(),
    };
  },
  async work(port, concurrency, handler) {
    const worker = new (require("bullmq").Worker)("bench", async (job) => handler(job.data), {
      ...redisAt(port),
      concurrency,
    });
    await worker.waitUntilReady();
  },
};

function graphileAt(connectionString) {
  const logErrors = () => (level, message) => level === "error" && console.error(message);
  return { connectionString, logger: new (require("graphile-worker").Logger)(logErrors) };
}

const graphile = {
  async connect(url) {
    const utils = await require("graphile-worker").makeWorkerUtils(graphileAt(url));
    await utils.migrate();
    const findJob = (client) => client.query("SELECT id FROM graphile_worker.jobs LIMIT 1");
    return {
      add: (payload) => utils.addJob("noop", payload),
      addMany: (payloads) => utils.addJobs(payloads.map((payload) => ({ identifier: "noop", payload }))),
      isEmpty: async () => (await utils.withPgClient(findJob)).rowCount === 0,
    };
  },
  async work(url, concurrentJobs, handler) {
    const worker = { concurrentJobs, localQueue: { size: 500 }, completeJobBatchDelay: 0 };
    await require("graphile-worker").run({ ...graphileAt(url), preset: { worker }, taskList: { noop: handler } });
  },
};

export const systems = { hive, bullmq, graphile, beanstalkd };
