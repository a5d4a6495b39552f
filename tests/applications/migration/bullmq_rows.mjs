// Runs each row of the guide for BullMQ on both systems.
import { deepEqual, equal, ok, rejects } from "node:assert/strict";
import { execFile } from "node:child_process";
import { once } from "node:events";
import { describe, it } from "node:test";
import { promisify } from "node:util";
import { getClient, Hive, TaskError } from "../../../typescript/dist/index.js";
import { bullmq, compare, options, stateOf, untested, until } from "./bullmq_pair.mjs";

const client = getClient();
const HOUR = 3_600_000;
const run = promisify(execFile);

/** The seconds before each retry of work that always fails, in BullMQ and in hive. Does not wait them out. */
async function delays({ queue }, { job, handle }) {
  const [inBullmq, inHive] = [[], []];
  await until(async () => {
    if (await job.isDelayed()) {
      inBullmq.push((await queue.getJob(job.id)).delay / 1000);
      await job.promote();
    }
    if ((await stateOf(handle)) === "scheduled") await handle.move({ delay: "0s" }).catch(() => {}); // may have begun
    return (await job.isFailed()) && (await stateOf(handle)) === "failed";
  });
  const names = ["task.retry_scheduled", "task.failed"];
  for await (const event of client.events({ names, taskIds: [handle.id], after: "e0" })) {
    if (event.name === "task.failed") break;
    inHive.push((Date.parse(event.task.due_at) - Date.parse(event.time_at)) / 1000);
  }
  return [inBullmq, inHive];
}

describe("workers", { concurrency: 3 }, () => {
  compare("only hive limits a shutdown", ["Shutdown", "Timeouts"], async (pair) => {
    const { job, handle } = await pair.add("hold", { timeout: 1 });
    await pair.start();
    await pair.begun(1);
    const [began, closed] = [Date.now(), pair.worker.close()];
    await pair.app.drain();
    ok(Date.now() - began > 29_000);
    await until(async () => (await stateOf(handle)) === "queued");
    ok(await job.isActive());
    pair.isReleased = true;
    await closed;
    ok(await job.isCompleted());
  });

  compare("lost workers", ["A worker dies"], async (pair) => {
    const { job, handle } = await pair.add("hang");
    for (const system of ["hive", "bullmq", "hive", "bullmq", "hive"]) {
      const child = pair.spawn(system);
      await once(child.stdout, "data");
      if (system === "hive") await until(async () => (await stateOf(handle)) === "running");
      child.kill("SIGKILL");
    }
    await pair.start({ stalledInterval: 500 });
    await pair.ran(Array(2).fill("in a process"), Array(3).fill("in a process"));
    deepEqual([await job.getState(), await stateOf(handle)], ["failed", "failed"]);
    equal(pair.worker.opts.lockDuration, 30_000);
  });

  compare("a blocked event loop", ["A handler blocks"], async (pair) => {
    await pair.add("block");
    pair.spawn("bullmq");
    await until(() => pair.runs.bullmq.length > 0);
    pair.open("Worker", { stalledInterval: 500 }, (job) => pair.work("bullmq", job.data));
    pair.spawn("hive");
    await pair.ran(["in a process", "block"], ["in a process"]);
  });

  compare("a task must name its worker's queue", ["new Queue", "new Worker", "Queues that"], async (pair) => {
    const app = new Hive("cars", { queues: ["cars"], slots: 8 });
    const unserved = await pair.define("other", {}, app).submit("unserved");
    await pair.open("FlowProducer").add({ name: "job", queueName: "other", data: "unserved" });
    const paint = pair.define("paint", options("new Queue"), app);
    for (let count = 0; count < 9; count++) await pair.add("hold", {}, {}, paint);
    pair.app = app;
    await pair.start({ concurrency: 8 });
    await pair.begun(8);
    equal(await stateOf(unserved), "queued");
    deepEqual(pair.runs, { bullmq: Array(8).fill("hold"), hive: Array(8).fill("hold") });
  });

  compare("global concurrency", ["queue.setGlobalConcurrency"], async (pair) => {
    await pair.queue.setGlobalConcurrency(5);
    await client.setQueue(pair.name, { maxRunning: 5 });
    for (let count = 0; count < 7; count++) await pair.add("hold");
    await pair.start({ concurrency: 8 });
    await pair.begun(5);
    deepEqual([await pair.queue.getWaitingCount(), (await pair.list("queued")).length], [2, 2]);
  }, { slots: 8 });

  compare("hive spaces the starts of a rate", ["limiter"], async (pair) => {
    await client.setQueue(pair.name, { rate: { count: 2, per: "1h" } });
    for (const action of "abc") await pair.add(action);
    await pair.start({ limiter: { max: 2, duration: HOUR } });
    await until(async () => (await pair.queue.getCompletedCount()) === 2 && (await pair.list("completed")).length > 0);
    deepEqual([await pair.queue.getWaitingCount(), (await pair.list("queued")).length], [1, 2]);
  });

  compare("a burst comes on top of the rate", ["limiter"], async (pair) => {
    await client.setQueue(pair.name, { rate: { count: 30, per: "2m", burst: 30 } });
    for (let count = 0; count < 31; count++) await pair.add("a");
    await pair.start({ limiter: { max: 30, duration: 120_000 } });
    await until(() => pair.runs.hive.length === 31 && pair.runs.bullmq.length >= 30);
    equal(pair.runs.bullmq.length, 30);
  });

  compare("progress and logs", ["job.updateProgress"], async (pair) => {
    const task = pair.app.task("report", (action, ctx) => {
      ctx.progress(0.5);
      ctx.log("half");
      return pair.work("hive", action, ctx.abortSignal);
    });
    const { job, handle } = await pair.add("hold", {}, {}, task);
    await pair.start({}, (active) => Promise.all([active.updateProgress(50), active.log("half")]));
    await until(async () => (await job.isCompleted()) && (await handle.logs()) === "half\n");
    await until(async () => (await handle.get()).status.progress_ppm === 500_000);
    deepEqual([(await pair.queue.getJob(job.id)).progress, (await pair.queue.getJobLogs(job.id)).logs], [50, ["half"]]);
  });
});

describe("retries", () => {
  compare("defaults", ["Attempts", "Delay before"], async (pair) => {
    const [plain, queued] = [pair.define("plain"), pair.define("queued", { queue: pair.name })];
    await pair.start();
    for (const task of [plain, queued])
      deepEqual(await delays(pair, await pair.add("fail", {}, {}, task)), [[], [1, 2, 4, 8, 16, 32, 60, 60, 60]]);
    equal(pair.runs.bullmq.length, 2);
    await client.request("POST", "/queues", { body: { name: pair.name, retry: { max_attempts: 3 } } });
    deepEqual(await delays(pair, await pair.add("fail", { attempts: 3 }, {}, queued)), [[], [1, 2]]);
  });

  for (const [start, backoff, seconds] of [
    ["backoff: 5000", 5000, [5, 5, 5]],
    ["backoff: {", { type: "exponential", delay: 5000 }, [5, 10, 20, 40, 80, 160]],
  ]) {
    compare(`delays of ${seconds} seconds`, [start], async (pair) => {
      const attempts = seconds.length + 1;
      const task = pair.define("retried", { maxAttempts: attempts, ...options(start) });
      await pair.start();
      deepEqual(await delays(pair, await pair.add("fail", { attempts, backoff }, {}, task)), [seconds, seconds]);
    });
  }

  compare("only BullMQ lets a job raise the default attempts", ["attempts", "defaultJobOptions"], async (pair) => {
    pair.queue = pair.open("Queue", { defaultJobOptions: { attempts: 2 } });
    const task = pair.define("twice", { queue: pair.name, maxAttempts: 2, ...options("Delay before") });
    await pair.start();
    await pair.add("fail", {}, {}, task);
    await pair.ran(["fail", "fail"]);
    await pair.queue.add("job", "fail", { attempts: 3 });
    await rejects(task.submit("fail", { maxAttempts: 3 }), { field: "maxAttempts" });
    await pair.ran(Array(5).fill("fail"), ["fail", "fail"]);
  });

  const calls = { failed: 0, around: 0, onFailure: 0 };
  const hooks = {
    around: (_, next) => next().finally(() => calls.around++),
    onFailure: () => calls.onFailure++,
  };
  compare("errors that decide, and hooks", ["UnrecoverableError", "A custom", "worker.on"], async (pair) => {
    const task = pair.app.task("decide", (_, ctx) => {
      throw new TaskError("planned", ctx.attempt === 1 ? { retryAfter: "70s" } : { isRetryable: false });
    });
    await pair.start({ settings: { backoffStrategy: () => 70_000 } }, async (job) => {
      throw job.attemptsMade === 0 ? new Error("planned") : new bullmq.UnrecoverableError("planned");
    });
    pair.worker.on("failed", () => calls.failed++);
    const added = await pair.add("a", { attempts: 10, backoff: { type: "custom" } }, {}, task);
    deepEqual(await delays(pair, added), [[70], [70]]);
    await until(() => calls.onFailure > 0 && calls.failed > 1);
    deepEqual(calls, { failed: 2, around: 2, onFailure: 1 });
  }, hooks);
});

describe("adding and managing jobs", () => {
  compare("results", ["queue.add(", "job.data", "job.waitUntil", "queue.getJob", "QueueEvents"], async (pair) => {
    const events = pair.open("QueueEvents", { lastEventId: "0" });
    const completed = once(events, "completed");
    const { job, handle } = await pair.add("a");
    await pair.start();
    deepEqual([await job.waitUntilFinished(events), await pair.task.handle(handle.id).result()], ["a", "a"]);
    equal((await completed)[0].jobId, job.id);
    const log = client.events({ names: ["task.completed"], taskIds: [handle.id], after: "e0" });
    equal((await log.next()).value.name, "task.completed");
    await log.return();
    const unknown = "task-0008000099999";
    deepEqual([await pair.queue.getJob(unknown), await client.getTask(unknown)], [undefined, undefined]);
    await rejects(pair.task.handle(unknown).get(), { code: "not_found" });
  });

  compare("values that JSON cannot hold", ["Serialization"], async ({ queue, task }) => {
    const { id } = await queue.add("job", [new Map([[1, 2]]), NaN]);
    deepEqual((await queue.getJob(id)).data, [{}, null]);
    for (const value of [new Map([[1, 2]]), NaN]) await rejects(task.submit([value]), { code: "invalid_argument" });
  });

  compare("a batch goes on after a failure", ["queue.addBulk"], async (pair) => {
    const actions = ["fail", "a", "b"];
    await pair.queue.addBulk(actions.map((data) => ({ name: "job", data })));
    await pair.task.submitArray(actions);
    await pair.start();
    await pair.ran(actions);
  });

  compare("priorities, states and a pause", ["Priority", "waiting", "queue.pause", "job.retry"], async (pair) => {
    await pair.queue.pause();
    await client.pauseQueue(pair.name);
    await pair.start();
    const added = [
      await pair.add("later", { delay: HOUR }, { delay: "1h" }),
      await pair.add("fail", { priority: 5 }, { priority: -5 }),
      await pair.add("second", { priority: 1 }, { priority: -1 }),
      await pair.add("first"),
    ];
    const states = [];
    for (const { job, handle } of added) states.push(`${await job.getState()} ${await stateOf(handle)}`);
    deepEqual(states, ["delayed scheduled", "prioritized queued", "prioritized queued", "waiting queued"]);
    await pair.queue.resume();
    await client.resumeQueue(pair.name);
    await pair.begun(3);
    await added[0].job.promote();
    await added[0].handle.move({ delay: 0 });
    await pair.ran(["first", "second", "fail", "later"]);
    await added[1].job.retry();
    await added[1].handle.retry();
    await pair.ran(["first", "second", "fail", "later", "fail"]);
  });

  compare("only hive's cancel of a running job is final", ["job.remove", "worker.cancelJob"], async (pair) => {
    const { job, handle } = await pair.add("hold", { attempts: 2 }, {}, pair.define("retried", { queue: pair.name }));
    await pair.start();
    await pair.begun(1);
    await rejects(job.remove(), /locked/);
    pair.worker.cancelJob(job.id);
    await handle.cancel();
    equal((await handle.ended()).status.state, "canceled");
    pair.isReleased = true;
    await pair.ran(["hold", "hold"], ["hold"]);
  });

  compare("draining spares running and delayed jobs", ["queue.drain"], async (pair) => {
    await pair.add("hold");
    await pair.start();
    await pair.begun(1);
    await pair.add("waiting");
    await pair.add("later", { delay: HOUR }, { delay: "1h" });
    await pair.queue.drain();
    for (const handle of await pair.list("queued")) await handle.cancel();
    deepEqual(await pair.queue.getJobCounts("active", "wait", "delayed"), { active: 1, wait: 0, delayed: 1 });
    await until(async () => (await pair.list("running", "scheduled")).length === 2);
    await run("hivectl", ["task", "cancel", "--queue", pair.name]);
    await until(async () => (await pair.list("canceled")).length === 3);
  });

  compare("cleaning spares failed jobs", ["queue.clean", "Finished jobs"], async (pair) => {
    const { job } = await pair.add("a");
    await pair.add("fail");
    await pair.start();
    await pair.ran(["a", "fail"]);
    equal((await run("redis-cli", ["-p", process.env.REDIS_PORT, "ttl", pair.queue.toKey(job.id)])).stdout, "-1\n");
    deepEqual(await pair.queue.clean(0, 0), [job.id]);
    for (const handle of await pair.list("completed")) await handle.purge();
    deepEqual([await pair.queue.getFailedCount(), (await pair.list()).length], [1, 1]);
    await run("hivectl", ["task", "purge", "--queue", pair.name]);
    deepEqual(await pair.list(), []);
  });

  for (const [option, age, removed, kept] of [
    ["removeOnComplete", 3600, "completed", "failed"],
    ["removeOnFail", 86_400, "failed", "completed"],
  ]) {
    compare(`${option} keeps the ${kept} work`, [option], async (pair) => {
      const { spec } = await (await pair.define("long", options(option)).submit("a", { delay: "1h" })).get();
      equal(spec.retention[`${removed}_ms`], 1000 * age);
      for (const action of ["a", "fail"]) await pair.add(action, { [option]: true }, { retention: { [removed]: "1s" } });
      await pair.start();
      await pair.begun(2);
      await until(async () => (await pair.queue.getActiveCount()) === 0 && (await pair.list()).length === 1);
      deepEqual(await pair.queue.getJobCounts(removed, kept), { [removed]: 0, [kept]: 1 });
      await until(async () => (await pair.list(kept)).length === 1);
    });
  }
});

describe("duplicates", { concurrency: 3 }, () => {
  for (const [start, jobOptions] of [
    ["jobId: key with", { jobId: "key", removeOnComplete: true, removeOnFail: true }],
    ["deduplication", { deduplication: { id: "key" } }],
  ]) {
    compare(`${Object.keys(jobOptions)}: the key is free after any end`, [start, "job.remove"], async (pair) => {
      const add = (action) => pair.add(action, jobOptions, options(start));
      const { job, handle } = await add("removed");
      await job.remove();
      await handle.cancel();
      await add("hold");
      await add("while it waits");
      await pair.start();
      await pair.begun(1);
      await add("while it runs");
      pair.isReleased = true;
      await pair.ran(["hold"]);
      await add("fail");
      await pair.ran(["hold", "fail"]);
      await add("last");
      await pair.ran(["hold", "fail", "last"]);
    });
  }

  compare("a kept job holds its id", ["jobId: key alone"], async (pair) => {
    const add = (action) => pair.add(action, { jobId: "key" }, options("jobId: key alone"));
    const otherType = pair.define("other", { queue: pair.name });
    const { job, handle } = await add("removed");
    await job.remove();
    await handle.cancel();
    await handle.purge();
    await add("first");
    await pair.start();
    await pair.ran(["first"]);
    await add("again");
    await pair.queue.add("other", "other type", { jobId: "key" });
    await otherType.submit("other type", options("jobId: key alone"));
    await pair.ran(["first"], ["first", "other type"]);
  });

  compare("a lookup by key, and a hook at each submit", ["queue.getDeduplicationJobId", "queue.on"], async (pair) => {
    const seen = [];
    pair.queue.on("waiting", (job) => seen.push(job.data));
    pair.app.onSubmit((submission) => void seen.push(submission.payload));
    const { job, handle } = await pair.add("a", { deduplication: { id: "key" } }, { unique: "key" });
    const kept = await pair.add("b", { jobId: "kept" }, { unique: { key: "kept", lasting: "always" } });
    deepEqual(seen, ["a", "a", "b", "b"]);
    deepEqual([await pair.queue.getDeduplicationJobId("key"), (await pair.task.find("key")).id], [job.id, handle.id]);
    await pair.start();
    await pair.ran(["a", "b"]);
    deepEqual([await pair.queue.getDeduplicationJobId("key"), await pair.task.find("key")], [null, undefined]);
    deepEqual([(await pair.queue.getJob("kept")).data, (await pair.task.find("kept")).id], ["b", kept.handle.id]);
  });

  compare("throttling", ["The same with ttl"], async (pair) => {
    const add = (action) => pair.add(action, { deduplication: { id: "key", ttl: 5000 } }, options("The same with ttl"));
    await pair.start();
    const began = Date.now();
    await until(async () => {
      await add("a");
      return pair.runs.bullmq.length > 1 && pair.runs.hive.length > 1;
    });
    const most = 1 + (Date.now() - began) / 5000;
    ok(pair.runs.bullmq.length <= most && pair.runs.hive.length <= most);
  });

  compare("debouncing", ["The same with extend"], async (pair) => {
    const jobOptions = { delay: 5000, deduplication: { id: "key", ttl: 5000, extend: true, replace: true } };
    const add = (action) => pair.add(action, jobOptions, options("The same with extend"));
    await add("replaced");
    await add("hold");
    await pair.start();
    await pair.begun(1);
    await until(async () => !(await pair.queue.getDeduplicationJobId("key")));
    await add("while it runs");
    pair.isReleased = true;
    await pair.ran(["hold", "while it runs"]);
  });
});

describe("flows and job schedulers", () => {
  async function startFlow(pair, actions, opts = {}, stepOptions = {}) {
    const children = actions.map((data) => ({ name: "job", queueName: pair.name, data, opts }));
    const { job } = await pair.open("FlowProducer").add({ name: "parent", queueName: pair.name, children });
    const plan = pair.app.plan("flow", options("FlowProducer"));
    plan.call(pair.task, actions.map((action) => plan.call(pair.task, action, stepOptions)));
    const handle = await plan.submit();
    deepEqual([await job.getState(), (await pair.list("blocked")).length], ["waiting-children", 1]);
    await pair.start({}, async (one) =>
      pair.work("bullmq", one.name === "parent" ? Object.values(await one.getChildrenValues()).sort() : one.data));
    await handle.ended();
    return { job, handle };
  }

  compare("a parent gets its children's values", ["FlowProducer", "job.getChildrenValues"], async (pair) => {
    await startFlow(pair, ["a", "b"]);
    await pair.ran(["a", "b", ["a", "b"]]);
  });

  compare("the siblings of a failed child run", ["A child fails"], async (pair) => {
    const { job, handle } = await startFlow(pair, ["fail", "a", "b", "c"]);
    await pair.ran(["fail", "a", "b", "c"]);
    deepEqual([await job.getState(), await stateOf(handle)], ["waiting-children", "failed"]);
  });

  compare("an ignored failure leaves a gap", ["ignoreDependency"], async (pair) => {
    await startFlow(pair, ["fail", "a"], { ignoreDependencyOnFailure: true }, options("ignoreDependency"));
    await pair.ran(["fail", "a", ["a"]], ["fail", "a", [undefined, "a"]]);
  });

  compare("waiting for a child needs no second slot", ["job.moveToWaitingChildren"], async (pair) => {
    const parent = pair.app.workflow("parent", { queue: pair.name }, async (_, ctx) => {
      await ctx.call(pair.task, "child");
      await ctx.step("finish", () => pair.work("hive", "finish"));
    });
    await pair.add("begin", {}, {}, parent);
    await pair.start({}, async (job, token) => {
      if (job.data !== "begin") return pair.work("bullmq", job.data);
      await pair.queue.add("job", "child", { parent: { id: job.id, queue: job.queueQualifiedName } });
      await job.updateData("finish");
      await job.moveToWaitingChildren(token);
      throw new bullmq.WaitingChildrenError();
    });
    await pair.ran(["child", "finish"]);
  });

  const nextTime = async (name) => (await client.getSchedule(name)).schedule.status.next_fire_at;

  compare("the first time of a schedule", ["Time zone", "pattern", "every"], async ({ name, queue, task }) => {
    async function firstTimes(repeat, times) {
      await queue.removeJobScheduler(name);
      await queue.upsertJobScheduler(name, repeat);
      await client.setSchedule(name, times, { task, input: "a" });
      const first = await nextTime(name);
      return [(await queue.getJobScheduler(name)).next, Date.parse(first)];
    }
    const [cron, zone] = ["0 12 1 7 *", "Asia/Kolkata"];
    deepEqual((await firstTimes({ pattern: cron }, { cron })).map((time) => new Date(time).getUTCHours()), [3, 12]);
    equal(...(await firstTimes({ pattern: cron, tz: zone }, { cron, timeZone: zone })));
    const [inBullmq, inHive] = await firstTimes({ every: HOUR }, options("every"));
    deepEqual([inBullmq <= Date.now(), inHive % HOUR], [true, 0]);
  });

  compare("a schedule stops at its end", ["pattern"], async (pair) => {
    await pair.start();
    const end = new Date(Date.now() + 5000);
    await pair.queue.upsertJobScheduler(pair.name, { every: 1000, endDate: end }, { data: "a" });
    await client.setSchedule(pair.name, { every: "1s", end }, { task: pair.task, input: "a" });
    await pair.begun(1);
    await until(async () => (await pair.queue.getJobCountByTypes("waiting", "delayed", "active")) === 0);
    await until(async () => !(await nextTime(pair.name)));
  });

  compare("only hive refuses to remove an unknown schedule", ["queue.removeJobScheduler"], async (pair) => {
    await pair.queue.upsertJobScheduler(pair.name, { pattern: "0 0 1 1 *" });
    await client.setSchedule(pair.name, { cron: "0 0 1 1 *" }, { task: pair.task });
    const [queued] = await client.triggerSchedule(pair.name);
    equal(await pair.queue.removeJobScheduler(pair.name), true);
    await client.deleteSchedule(pair.name);
    equal(await stateOf(queued), "queued");
    equal(await pair.queue.removeJobScheduler(pair.name), false);
    await rejects(client.deleteSchedule(pair.name), { code: "not_found" });
  });

  compare("only BullMQ lets runs overlap", ["queue.upsertJobScheduler"], async (pair) => {
    await pair.start({ concurrency: 2 });
    const skips = client.events({ names: ["schedule.skipped"], after: await client.lastCursor() });
    await pair.queue.upsertJobScheduler(pair.name, { every: 1000, limit: 3 }, { data: "hold" });
    await client.setSchedule(pair.name, { every: "1s", maxFirings: 3 }, { task: pair.task, input: "hold" });
    await skips.next();
    await skips.return();
    await until(() => pair.runs.bullmq.length === 2 && pair.runs.hive.length === 1);
    pair.isReleased = true;
    await until(async () => !(await nextTime(pair.name)));
    await pair.ran(["hold", "hold", "hold"]);
  }, { slots: 2 });
});

it("every row has a test, except that of BullMQ Pro", () => {
  deepEqual([...untested], ["Groups in BullMQ Pro"]);
});
