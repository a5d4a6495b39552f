import { once } from "node:events";
import { Client, type Context, TaskError } from "hive-orchestration";
import { expect, test } from "vitest";
import { task, workflow } from "./declared.js";
import { reaches, sharedNode, work } from "./scene.js";

const { server } = await sharedNode();

/** Worker options that record what the logger and the hook get. */
function observed() {
  const [warnings, errors, hooked]: [string[], unknown[], unknown[]] = [[], [], []];
  const logger = {
    warn: (line: string) => warnings.push(line),
    error: (_: string, error: unknown) => errors.push(error),
  };
  const onFailure = (ctx: Context, error: unknown) => hooked.push([ctx.attempt, error]);
  const client = new Client({ url: server.url, token: "", logger });
  return { warnings, errors, hooked, options: { client, onFailure } };
}

test("only the last failure is logged as an error and reaches onFailure", async () => {
  const { warnings, errors, hooked, options } = observed();
  const [error, isLast] = [new RangeError("no"), [] as boolean[]];
  const fail = task("fail", { maxAttempts: 3, backoff: "1ms" }, (_, ctx) => {
    isLast.push(ctx.isLastAttempt);
    throw error;
  });
  const worker = await work([fail], options);
  await (await fail.submit()).ended();
  await worker.drain();
  expect([isLast, errors, hooked]).toEqual([[false, false, true], [error], [[3, error]]]);
  for (const one of [1, 2]) expect(warnings).toContainEqual(expect.stringContaining(`attempt=${one}: RangeError`));
});

test("a suspension does not count against the attempts that are left", async () => {
  const { hooked, options } = observed();
  const [error, isLast] = [new TaskError("no"), [] as boolean[]];
  const woken = workflow("woken", { maxAttempts: 2, backoff: "1ms" }, async (_, ctx) => {
    await ctx.signal("go");
    isLast.push(ctx.isLastAttempt);
    throw error;
  });
  const worker = await work([woken], options);
  const handle = await woken.submit();
  await reaches(handle, "suspended");
  await handle.signal("go");
  await handle.ended();
  await worker.drain();
  expect([isLast, hooked]).toEqual([[false, true], [[3, error]]]);
});

test("a step that succeeds in the last attempt gives the task its retries back", async () => {
  const { hooked, options } = observed();
  const [error, isLast] = [new TaskError("no"), [] as boolean[]];
  const stepping = workflow("stepping", { maxAttempts: 2, backoff: "1ms" }, async (_, ctx) => {
    if (ctx.attempt > 1) await ctx.step("progress", () => 1);
    isLast.push(ctx.isLastAttempt);
    throw error;
  });
  const worker = await work([stepping], options);
  await (await stepping.submit()).ended();
  await worker.drain();
  expect([isLast, hooked]).toEqual([[false, false, true], [[3, error]]]);
});

test("work that is not recorded yet also gives the task its retries back", async () => {
  const isLast: boolean[] = [];
  const starting = workflow("starting", { maxAttempts: 2, backoff: "1ms" }, async (_, ctx) => {
    if (ctx.attempt > 1) ctx.start(task("unserved"), undefined, { detach: true });
    isLast.push(ctx.isLastAttempt);
    await new Promise(setImmediate); // the record is on its way
    isLast.push(ctx.isLastAttempt);
    throw new TaskError("no");
  });
  await work([starting], observed().options);
  await (await starting.submit()).ended();
  expect(isLast).toEqual([false, false, false, false, true, true]);
});

test("a timeout and a rejected result reach onFailure, and a cancel does not", async () => {
  const { hooked, options } = observed();
  const hang = task("hang", { maxAttempts: 1 }, async (_, ctx) => {
    ctx.progress(0.5);
    if (!ctx.abortSignal.aborted) await once(ctx.abortSignal, "abort");
  });
  const large = task("large", () => "x".repeat(2 << 20));
  const worker = await work([hang, large], options);
  const canceled = await hang.submit();
  await expect.poll(async () => (await canceled.get()).status.progress_ppm).toBe(500_000);
  await canceled.cancel();
  await (await hang.submit(undefined, { runTimeout: "500ms" })).ended();
  await (await large.submit()).ended();
  await worker.drain();
  expect(hooked.map(String).sort()).toEqual([
    expect.stringMatching(/^1,TaskError: the node rejected the result/),
    expect.stringMatching(/^1,TaskError: the task .*time/),
  ]);
});

test("an error in onFailure is logged, and changes nothing", async () => {
  const { errors, options } = observed();
  const [final, broken] = [new TaskError("no", { isRetryable: false }), new Error("the tracker is down")];
  const refuse = task("refuse", () => Promise.reject(final));
  const worker = await work([refuse], { ...options, onFailure: () => Promise.reject(broken) });
  expect((await (await refuse.submit()).ended()).status).toMatchObject({ state: "failed", attempt: 1 });
  await worker.drain();
  expect(errors).toEqual([final, broken]);
});

test("a hanging onFailure holds up neither the failure nor the slot, and a drain waits for it", async () => {
  const { options } = observed();
  const [gate, states] = [new EventTarget(), [] as unknown[]];
  const opened = once(gate, "open");
  const doomed = task("doomed", { maxAttempts: 1 }, () => Promise.reject(new RangeError("no")));
  const onFailure = async (ctx: Context) => {
    await opened;
    states.push((await options.client.getTask(ctx.taskId))?.status.state);
  };
  const worker = await work([doomed], { ...options, onFailure, slots: 1 });
  for (const handle of [await doomed.submit(), await doomed.submit()])
    expect((await handle.ended()).status).toMatchObject({ state: "failed", reason: "handler_error", attempt: 1 });
  const drained = worker.drain();
  gate.dispatchEvent(new Event("open"));
  await drained;
  expect(states).toEqual(["failed", "failed"]);
});

test("an around hook cannot swallow an error", async () => {
  const hidden = task("hidden", () => Promise.reject(new TaskError("declined", { isRetryable: false })));
  await work([hidden], { ...observed().options, around: (_, next) => next().catch(() => "fine") });
  await expect(hidden.run()).rejects.toThrow("declined");
});

test("a logger with only warn gets the stack and the cause of a retried, a final and a parked failure", async () => {
  const warnings: string[] = [];
  const client = new Client({ url: server.url, token: "", logger: { warn: (line) => warnings.push(line) } });
  function explode(): never {
    throw new RangeError("outer", { cause: new Error("inner") });
  }
  const tasks = [task("stack", { maxAttempts: 2, backoff: "1ms" }, explode), workflow("parked_stack", explode)];
  await work(tasks, { client });
  for (const one of tasks) await one.submit();
  for (const which of ["stack attempt=1", "stack attempt=2", "parked_stack attempt=1"]) {
    const line = new RegExp(`type=${which}: RangeError: outer\n.*at explode .*failures.test.ts.*inner`, "s");
    await expect.poll(() => warnings).toContainEqual(expect.stringMatching(line));
  }
});
