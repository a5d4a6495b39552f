// The systems under test, behind one interface. Each uses its own recommended way to create many tasks.
import { execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import { createRequire } from "node:module";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { reservePort } from "../dist/bundlers/base/ports.js";
import { Client, task, Worker } from "../dist/index.js";
import { Server } from "../dist/testing.js";

const require = createRequire(import.meta.url);

const hive = {
  async serve() {
    const server = await Server.start();
    const { version } = await server.client.request("GET", "/status");
    return { address: server.url, title: `hive ${version}`, close: () => server.close() };
  },
  async connect(url) {
    const client = new Client({ url });
    const add = (payload) => client.submit("noop", payload);
    const unfinished = { states: ["queued", "leased", "running"], limit: 1 };
    return {
      add,
      addMany: (payloads) => Promise.all(payloads.map(add)),
      isEmpty: async () => (await client.listTasks(unfinished).next()).done,
      close() {},
    };
  },
  async work(url, slots, handler) {
    await new Worker({ client: new Client({ url }), tasks: [task("noop", handler)], slots }).start();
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

export const systems = { hive, bullmq };
