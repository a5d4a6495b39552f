import { once } from "node:events";
import { type Api, Client, TaskError, TaskStoppedError, Worker } from "hive-orchestration";
import { expect, onTestFinished, test, vi } from "vitest";
import type { Outbox, Report } from "../src/reports/outbox.js";
import { Reporter } from "../src/reports/reporter.js";
import { task, workflow } from "./declared.js";
import { gate, newApp, ownNode, reaches, sharedNode, work } from "./scene.js";

const { client, warnings } = await sharedNode();

test("an error is retried, and its stack reaches the caller and the task's log", async () => {
  class BillingError extends Error {}
  const bill = task("bill", { maxAttempts: 2, backoff: "1ms" }, function charge() {
    throw new BillingError("no funds \ud800", { cause: new Error("the bank") });
  });
  await work([bill]);
  const handle = await bill.submit();
  await expect(handle.result()).rejects.toMatchObject({
    code: "task_failed",
    errorType: "BillingError",
    message: expect.stringContaining("BillingError: no funds"),
    cause: { stack: expect.stringMatching(/charge.*the bank/s) },
  });
  expect((await handle.logs()).match(/the bank/g)).toHaveLength(2);
  expect(warnings).toContainEqual(expect.stringContaining(`a task failed task=${handle.id} type=bill attempt=2`));
});

test("TaskError and retryIf decide about retries", async () => {
  const errors = {
    final: new TaskError("no", { isRetryable: false }),
    range: new RangeError(),
    text: "thrown",
    none: null,
  };
  const retryIf = (error: unknown) => !(error instanceof RangeError);
  const fail = task("fail", { maxAttempts: 2, backoff: "1ms", retryIf }, (kind: string) => {
    throw kind === "later" ? new TaskError("busy", { retryAfter: "1h" }) : errors[kind as keyof typeof errors];
  });
  await work([fail]);
  const ends = await Promise.all(Object.keys(errors).map(async (kind) => (await fail.submit(kind)).ended()));
  expect(ends.map(({ status }) => status.attempt)).toEqual([1, 1, 2, 2]);
  const later = await fail.submit("later");
  await reaches(later, "retry_backoff");
  expect(Date.parse((await later.get()).status.due_at ?? "") - Date.now()).toBeGreaterThan(3_500_000);
});

test("a short attempt has the run time that its worker measured", async () => {
  const brief = task("brief", () => {
    const end = performance.now() + 3;
    while (performance.now() < end);
  });
  await work([brief]);
  const { status } = await (await brief.submit()).ended();
  expect(status.ran_ms).toBeGreaterThanOrEqual(3);

  await client.setSchedule("brief", { every: "365d" }, { task: brief });
  await (await client.triggerSchedule("brief"))[0]?.ended();
  const { schedule } = await client.getSchedule("brief");
  expect(schedule?.status?.last_finished?.duration_ms).toBeGreaterThanOrEqual(3);

  const text = "{name: brief, steps: [{name: a, type: brief}]}";
  await client.definePlan({ file: { name: "brief.yaml", text } });
  await (await client.runDefinition("brief")).result();
  const { runs } = await client.request<Api.ListDefinitionRunsResponse>("GET", "/definitions/brief/runs", {
    query: { with_steps: true },
  });
  expect(runs[0]?.step_durations_ms?.[0]).toBeGreaterThanOrEqual(3);
});

test("progress and long logs arrive whole", async () => {
  const { open, opened } = gate();
  const line = `a${"🐝".repeat(40_000)}`;
  const talk = task("talk", async (_, ctx) => {
    ctx.log(line);
    for (let done = 1; done <= 500; done++) ctx.progress(done / 1000, `${done} done`);
    await opened;
  });
  await work([talk]);
  const handle = await talk.submit();
  await expect
    .poll(() => handle.get())
    .toMatchObject({ status: { progress_ppm: 500_000, progress_message: "500 done" } });
  open();
  await handle.result();
  expect(await handle.logs()).toBe(`${line}\n`);
});

test("many short log lines share reports, and a flood of them is cut off", async () => {
  const chat = task("chat", (_, ctx) => {
    for (let line = 0; line < 50_000; line++) ctx.log(`${line}`);
    expect(() => ctx.log("as in console.log", 1 as never)).toThrow("stream: must be");
  });
  await work([chat]);
  const handle = await chat.submit();
  await handle.result();
  expect(await handle.logs()).toBe(Array.from({ length: 50_000 }, (_, line) => `${line}\n`).join(""));

  const reports: Report[] = [];
  const outbox = { put: (report: Report) => void reports.push(report) } as Outbox;
  const reporter = new Reporter('"attempt":1', outbox, () => {});
  for (let line = 0; line < 50_000; line++) reporter.log("x", "stdout");
  expect(reports).toHaveLength(3);
  for (let line = 0; line < 50_000; line++) reporter.log("x", line % 2 ? "stdout" : "stderr");
  expect(reports.length).toBeLessThan(33_000);
  expect(reports.at(-1)?.text).toContain("log lines were dropped");
});

test("each task runs once, within the slots and inside the around hook", async () => {
  let running = 0;
  let most = 0;
  const seen: number[] = [];
  const count = task("count", async (number: number) => {
    seen.push(number);
    return await new Promise<number>((resolve) => setImmediate(resolve, number));
  });
  const around = async (_: unknown, next: () => Promise<unknown>) => {
    most = Math.max(most, ++running);
    return await next().finally(() => running--);
  };
  const numbers = Array.from({ length: 500 }, (_, index) => index);
  const handles = await Promise.all(numbers.map((number) => count.submit(number)));
  await work([count], { slots: 3, around });
  expect(await Promise.all(handles.map((handle) => handle.result()))).toEqual(numbers);
  expect([seen.sort((left, right) => left - right), most]).toEqual([numbers, 3]);
});

test("tasks that were prefetched behind a slow one go to another worker", async () => {
  const { open, opened } = gate();
  const mixed = task("mixed", (isSlow: boolean) => (isSlow ? opened : undefined));
  const handles = await Promise.all(Array.from({ length: 200 }, (_, index) => mixed.submit(index === 100)));
  await work([mixed], { slots: 1 });
  await reaches(handles[100] as (typeof handles)[0], "running");
  await work([mixed]);
  await Promise.all(handles.slice(101).map((handle) => handle.result()));
  open();
});

test("a cancel aborts the signal with its reason, and a handler that ignores it can still complete", async () => {
  const reasons: unknown[] = [];
  const wait = task("wait", async (result: string | undefined, ctx) => {
    await once(ctx.abortSignal, "abort");
    reasons.push(ctx.abortSignal.reason);
    return result;
  });
  await work([wait]);
  const handles = [await wait.submit(undefined), await wait.submit("done anyway")];
  for (const handle of handles) await reaches(handle, "running").then(() => handle.cancel({ grace: "1h" }));
  const ends = await Promise.all(handles.map((handle) => handle.ended()));
  expect(ends.map(({ status }) => status.state)).toEqual(["canceled", "completed"]);
  expect(reasons).toEqual([expect.any(TaskStoppedError), expect.any(TaskStoppedError)]);
});

test("after the drain timeout a task is queued again without using up a retry", async () => {
  const slow = task("slow", { maxAttempts: 1 }, async (_, ctx) => {
    if (ctx.attempt === 1) await once(ctx.abortSignal, "abort").then(() => ctx.abortSignal.throwIfAborted());
    return ctx.attempt;
  });
  const worker = await work([slow], { drainTimeout: 10 });
  const handle = await slow.submit();
  await reaches(handle, "running");
  await worker.drain();
  await work([slow]);
  expect(await handle.result()).toBe(2);
});

test("a task gets its share of the worker's resources", async () => {
  const train = task("train", { resources: { gpus: 1, memory: "1GiB" } }, (_, ctx) => ctx.resources);
  await work([train], { resources: { gpus: ["gpu-a"], memory: "2GiB", cpus: 0.5 } });
  expect(await train.run(undefined, { resourceVariants: [{ cpus: 8 }, { cpus: 0.25 }] })).toEqual({
    cpus: { amount: 0.25, items: [] },
    gpus: { amount: 1, items: ["gpu-a"] },
    memory: { amount: 2 ** 30, items: [] },
  });
  const large = await train.submit(undefined, { resources: { gpus: 9 } });
  expect(warnings).toContainEqual(expect.stringContaining(`${large.id}: `));
});

test("retries, schedules, definitions and calls warn of a request that no worker can hold", async () => {
  const needing = (fpgas: number) => task("unheld", { resources: { fpgas } });
  const handle = await needing(1).submit();
  await handle.cancel();
  warnings.length = 0;
  await handle.retry();
  await client.setSchedule("unheld", { every: "24h" }, { task: needing(2) });
  const text = "name: unheld\nsteps: [{name: big, run: 'true', resources: {fpgas: 3}}]";
  await client.definePlan({ file: { name: "unheld.yaml", text } });
  const caller = workflow("caller", (_, ctx) => ctx.call(needing(4)));
  await work([caller]);
  await reaches(await caller.submit(), "suspended");
  expect(warnings.map((line) => /no known worker offers fpgas=(\d)/.exec(line)?.[1])).toEqual(["1", "2", "3", "4"]);
});

const offers: Record<string, string | string[]>[] = [{ gpus: ["a"] }, { memory: "1.5GiB" }];
test.each(offers)("a task waits for an abandoned attempt's %o", async (pools) => {
  const server = await ownNode({ env: { HIVE_TASKS_CANCEL_GRACE_MS: "1" } });
  const own = new Client({ url: server.url, token: "" });
  const { open, opened } = gate();
  const order: string[] = [];
  const hold = task("hold", { resources: "gpus" in pools ? { gpus: 0.6 } : { memory: "1GiB" } }, async (name: string) => {
    if (name === "first") await opened;
    order.push(name);
  });
  await work([hold], { client: own, name: "w", resources: pools });
  const first = await own.submit(hold, "first");
  await reaches(first, "running");
  await first.cancel();
  await reaches(first, "canceled");
  // A namesake makes the node forget the attempt, so that only the worker can protect its share.
  // The request is refused if the worker reconnects before it is answered.
  await vi.waitFor(() => own.request("POST", "/sessions", { body: { name: "w" } }), { timeout: 20_000 });
  const second = await own.submit(hold, "second");
  await expect.poll(async () => (await second.get()).status.state).toMatch(/running|completed/);
  open();
  await second.result();
  expect(order).toEqual(["first", "second"]);
});

test("an idle worker exits, and has the name that hivectl scale gave it", async () => {
  vi.stubEnv("HIVE_WORKER_NAME", "scaled-1");
  const worker = newApp({ idleExit: "50ms" });
  worker.task("nothing", () => {});
  await worker.start();
  await worker.wait();
  expect([worker.name, process.env.HIVE_WORKER_NAME]).toEqual(["scaled-1", undefined]);
  const state = () => client.request("GET", "/workers", { query: { name: "scaled-1" } });
  await expect.poll(state).toMatchObject({ workers: [{ state: "gone" }] });
});

test("at the end of its lifetime a worker lets its task finish, without a drain timeout", async () => {
  const { open, opened } = gate();
  const last = task("last", (_, ctx) => opened.then(() => ctx.abortSignal.aborted));
  const handle = await last.submit();
  const worker = await work([last], { lifetime: "1m", idleExit: "1h", drainTimeout: 0 });
  await reaches(handle, "running");
  const now = performance.now.bind(performance);
  const clock = vi.spyOn(performance, "now").mockImplementation(() => now() + 60_000);
  onTestFinished(() => clock.mockRestore());
  const state = () => client.request("GET", "/workers", { query: { name: worker.name } });
  await expect.poll(state).toMatchObject({ workers: [{ state: "draining", retires_at: expect.any(String) }] });
  open();
  await worker.wait();
  expect(await handle.result()).toBe(false);
});

test("mistakes in a worker's options are named", async () => {
  const tasks = [task("a", () => {})];
  expect(() => new Worker({ tasks: [task("declared")] })).toThrow("tasks[0]: has no handler");
  expect(() => new Worker({ tasks: [...tasks, ...tasks] })).toThrow("tasks[1]: repeats the type a");
  expect(() => new Worker({ tasks, slots: 0 })).toThrow("slots: must be 1 to 4096");
  // @ts-expect-error: the option is called slots
  expect(() => new Worker({ tasks, concurrency: 2 })).toThrow("concurrency: is not an option");
  await expect(new Worker({ tasks, name: "n".repeat(200) }).start()).rejects.toMatchObject({
    code: "invalid_argument",
  });
});
