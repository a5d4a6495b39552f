import { subscribe, unsubscribe } from "node:diagnostics_channel";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { type Api, Client, TaskCanceledError, TaskError, TaskFailedError } from "hive-orchestration";
import { expect, onTestFinished, vi } from "vitest";
import { REQUEST_CHANNEL } from "../src/http/lean.js";
import { newPlan, task } from "./declared.js";
import { longTest, test } from "./run_length.js";
import { collect, reaches, sharedNode, temporaryFolder, work } from "./scene.js";

const { client } = await sharedNode();
const square = task("square", (number: number) => {
  if (number < 0) throw new TaskError("negative", { isRetryable: false });
  return number * number;
});

test("concurrent creates share requests and keep their order, and lists follow their pages", async () => {
  const requests = vi.fn();
  subscribe(REQUEST_CHANNEL, requests);
  onTestFinished(() => void unsubscribe(REQUEST_CHANNEL, requests));
  const handles = await Promise.all(Array.from({ length: 1001 }, (_, index) => client.submit("many", index)));
  expect(requests).toHaveBeenCalledTimes(2);
  const listed = await collect(client.listTasks({ type: "many" }));
  expect(listed.map(({ id }) => id)).toEqual(handles.map(({ id }) => id));
});

test("a list searches label values", async () => {
  const wanted = await client.submit("labeled", 1, { labels: { team: "Webshop" } });
  await client.submit("labeled", 2, { labels: { shop: "other" } });
  expect(await collect(client.listTasks({ label_contains: "SHOP" }))).toMatchObject([{ id: wanted.id }]);
});

test("a wrong task in a batch does not spoil the others", async () => {
  const options = [{}, { priority: 2 ** 40 }, {}, { maxAttempts: 5000 }, {}];
  const ends = await Promise.allSettled(options.map((one) => client.submit("mixed", 1, one)));
  const fields = ends.map((end) => end.status === "rejected" && end.reason.field);
  expect(fields).toEqual([false, "priority", false, "retry.max_attempts", false]);
  expect(ends[1]).toMatchObject({ reason: { message: expect.stringMatching(/^priority: must be an integer/) } });
  expect(await collect(client.listTasks({ type: "mixed" }))).toHaveLength(3);
});

test("options reach the node, and those of a call override the function's", async () => {
  const configured = task<string>("configured", { priority: 1, maxAttempts: 5, backoff: "1.1s", backoffJitter: 0.5 });
  const options = {
    priority: 2,
    delay: "1h",
    runTimeout: "500ms",
    limits: ["api:a:b"],
    fairKey: "acme",
    unique: "one",
    prefer: { zone: "a" },
  } as const;
  const handle = await configured.submit("x", options);
  expect((await handle.get()).spec).toMatchObject({
    priority: 2,
    delay_ms: 3_600_000,
    retry: { max_attempts: 5, backoff_initial_ms: 1100, jitter_permille: 500 },
    timeouts: { run_ms: 500 },
    limits: [{ name: "api", key: "a:b" }],
    fairness: { key: "acme" },
    prefer: { zone: "a" },
  });
  expect((await configured.submit("y", { unique: "one" })).id).toBe(handle.id);
  expect((await handle.explain()).reason).toBe("not_before");
});

test.each([
  [{ attempts: 3 }, "attempts"],
  [{ delay: "soon" }, "delay"],
  [{ runTimeout: Number.POSITIVE_INFINITY }, "runTimeout"],
  [{ startAt: "tomorrow" }, "startAt"],
  [{ resources: { cpus: Number.NaN } }, "resources.cpus"],
])("the wrong option %o is refused", async (options, field) => {
  await expect(client.submit("a", 1, options as object)).rejects.toMatchObject({ code: "invalid_argument", field });
});

test("a node's refusal names a nested field once", async () => {
  await expect(client.submit("a", 1, { unique: "a\nb" })).rejects.toThrow("unique.key: must not contain control");
});

test("a queue gives its tasks their retries and timeouts", async () => {
  await client.setQueue("patient", { maxAttempts: 7, backoff: "2s", runTimeout: "1m" });
  const { spec } = await (await client.submit("a", 1, { queue: "patient" })).get();
  expect(spec).toMatchObject({ retry: { max_attempts: 7, backoff_initial_ms: 2000 }, timeouts: { run_ms: 60_000 } });
});

test("an option of another task queue is translated", async () => {
  await expect(client.submit("a", 1, { attempts: 3 } as object)).rejects.toThrow("hive calls it maxAttempts");
});

test.each(["", "127.0.0.1:7119", "http://127.0.0.1:7119/api/v1"])("the URL '%s' is refused", (url) => {
  expect(() => new Client({ url })).toThrow(/^url: /);
});

longTest("concurrent waits share requests, and an unknown id fails only its own", async () => {
  const handles = await Promise.all(Array.from({ length: 1001 }, (_, index) => square.submit(index)));
  await work([square]);
  const requests = vi.spyOn(Client.connectionOf(client), "bytes"); // the worker has a connection of its own
  onTestFinished(() => requests.mockRestore());
  const unknown = ["task-zzzzzzzzzzzzz", "task-0008000zzzzzz"].map((id) =>
    client.waitForTask(id).catch(({ code }) => code),
  );
  expect(await Promise.all(handles.map((handle) => handle.result()))).toEqual(handles.map((_, index) => index ** 2));
  expect(await Promise.all(unknown)).toEqual(["invalid_argument", "not_found"]);
  expect(requests).toHaveBeenCalled();
  expect(requests.mock.calls.length).toBeLessThan(333);
  expect(await client.getTask("task-0008000zzzzzz")).toBeUndefined();
});

test("a timeout or an abort ends one wait, but neither the others nor the task", async () => {
  const handle = await square.submit(3);
  const patient = handle.result({ timeout: "30d" });
  await expect(handle.result({ timeout: "10ms" })).rejects.toMatchObject({ code: "deadline_exceeded" });
  await expect(handle.result({ signal: AbortSignal.timeout(10) })).rejects.toMatchObject({ name: "TimeoutError" });
  const { signal } = new AbortController();
  const warn = vi.spyOn(process, "emitWarning");
  onTestFinished(() => warn.mockRestore());
  const sharing = Array.from({ length: 20 }, () => handle.result({ signal }));
  await work([square]);
  expect([await patient, await Promise.all(sharing), warn.mock.calls]).toEqual([9, Array(20).fill(9), []]);
});

test("a canceled task throws, and can be retried", async () => {
  const handle = await square.submit(4);
  await handle.cancel({ message: "not needed" });
  await expect(handle.result()).rejects.toThrow(TaskCanceledError);
  await handle.retry();
  await work([square]);
  expect(await square.handle(handle.id).result()).toBe(16);
});

test("arrays run over lists, ranges and combinations", async () => {
  const label = task("label", ({ os, bits }: { os: string; bits: number }, ctx) => `${ctx.itemIndex}:${os}${bits}`);
  await work([square, label]);
  const range = await (await square.submitArray({ first: 0, last: 1000 })).result();
  expect(range).toEqual(Array.from({ length: 1001 }, (_, index) => index ** 2));
  await expect(square.submitArray([])).rejects.toThrow("at least one item");
  expect(await (await square.submitArray([1, -1, 3], { maxFailures: "50%" })).result()).toEqual([1, undefined, 9]);
  expect(await (await label.submitArray({ axes: { os: ["a", "b"], bits: [64] } })).result()).toEqual([
    "0:a64",
    "1:b64",
  ]);
  await expect((await square.submitArray([1, -1])).result()).rejects.toMatchObject({
    message: expect.stringContaining("negative"),
    errorType: "TaskError",
  });
});

test("a plan passes results on, and waits for an approval", async () => {
  const numbers = task("numbers", () => ({ list: [1, 2, 3] }));
  const sum = task("sum", ({ of }: { of: number[] }) => of.reduce((left, right) => left + right));
  await work([numbers, square, sum]);
  const plan = newPlan("squares", { result: "steps.sum.json + 1" });
  const squares = plan.map(square, plan.call(numbers, undefined).get("list"));
  const total = plan.call(sum, { of: squares }, { needs: [plan.add({ name: "ask", wait: { is_approval: true } })] });
  const run = await client.submitPlan(plan);
  await reaches(await run.step("ask"), "waits_for_approval");
  await run.approve("ask");
  expect([await run.result(), await run.result({ step: total }), await run.result({ step: squares.get(2) })]).toEqual([
    15, 14, 9,
  ]);
  expect((await collect(client.listPlans({ name_contains: "squares" }))).map(({ id }) => id)).toEqual([run.id]);
});

test("a failed plan throws the error of its step, also if it went on after the failure", async () => {
  const fail = task("fail", { maxAttempts: 1 }, (message: string) => {
    throw new RangeError(message);
  });
  await work([fail]);
  for (const failure_policy of ["fail_fast", "continue"] as const) {
    const plan = newPlan("failing", { failure_policy });
    plan.call(fail, "fatal", { needs: [plan.call(fail, "allowed", { allowFailure: true })] });
    const run = await client.submitPlan(plan);
    const message = expect.stringContaining("fatal");
    await expect(run.result()).rejects.toMatchObject({ taskId: run.id, errorType: "RangeError", message });
  }
});

test("results that are too large for an assignment still reach the next step", async () => {
  const text = task("text", (letter: string) => letter.repeat(100_000));
  const sizes = task("sizes", (texts: string[]) => texts.map((one) => `${one[0]} ${one.length}`));
  await work([text, sizes]);
  const plan = newPlan("large");
  const step = plan.call(
    sizes,
    [..."abcde"].map((letter) => plan.call(text, letter)),
  );
  expect(await (await client.submitPlan(plan)).result({ step })).toEqual([..."abcde"].map((one) => `${one} 100000`));
});

test("a result that looks like a marker, and an item's large integer, reach the next step unchanged", async () => {
  const same = task("same", (value: unknown) => value);
  const large = task("large", (power: number) => 2n ** BigInt(power));
  const parsed = task("parsed", (text: string): unknown => JSON.parse(text));
  await work([same, large, parsed]);
  const plan = newPlan("lookalikes");
  const lookalike = [{ hive_result_of: "parsed" }];
  const first = plan.call(parsed, JSON.stringify(lookalike));
  const step = plan.call(same, [first, plan.map(large, [70])]);
  const mixed = plan.call(same, [first.template, first], { hasTemplates: true });
  const run = await client.submitPlan(plan);
  expect(await run.result({ step })).toEqual([lookalike, [2n ** 70n]]);
  expect(await run.result({ step: mixed })).toEqual([lookalike, lookalike]);
});

test("an item whose output cannot be read fails only the step that takes it", async () => {
  const same = task("same", (value: unknown) => value);
  const byte = task("byte", (value: number) => Uint8Array.of(value));
  await work([same, byte]);
  const plan = newPlan("bytes", { failure_policy: "continue" });
  const bytes = plan.map(byte, [0x61, 0xff]);
  const first = plan.call(same, bytes.get(0));
  const all = plan.call(same, bytes);
  const run = await client.submitPlan(plan);
  expect(await (await run.step(first.name)).result()).toBe("a");
  await expect((await run.step(all.name)).result()).rejects.toThrow("the output of item 1 is not UTF-8");
});

test("a step without a result passes undefined, and one that returns null passes null", async () => {
  const kind = task("kind", (values: unknown[]) => values.map(String));
  const nothing = task("nothing", () => {});
  const none = task("none", () => null);
  await work([kind, nothing, none]);
  const plan = newPlan("void");
  const step = plan.call(kind, [plan.call(nothing, undefined), plan.call(none, undefined)]);
  expect(await (await client.submitPlan(plan)).result({ step })).toEqual(["undefined", "null"]);
});

test("a step in the API's form needs the steps in its payload", () => {
  const plan = newPlan("added");
  const first = plan.call("first", 1);
  plan.add({ name: "second", task: { type: "second", payload: { value: first } } });
  expect(plan.document().steps?.[1]?.needs).toEqual(["first"]);
});

test("a session that is opened with a raw request gets the values of markers", async () => {
  const named = task("named", () => "Ada");
  await work([named]);
  const body = { name: "raw", task_types: ["raw"], grace_ms: 60_000 };
  const { session_id } = await client.request<Api.Session>("POST", "/sessions", { body });
  const plan = newPlan("raw");
  plan.call(task<string, void>("raw"), plan.call(named, undefined));
  await client.submitPlan(plan);
  const path = `/sessions/${session_id}/claim`;
  const { tasks } = await client.request<Api.Claim>("POST", path, { body: {}, waitMs: 20_000 });
  expect(tasks.map(({ spec }) => spec.payload)).toEqual(["Ada"]);
});

test("a failed plan names its step, and can be run again", async () => {
  const seen: number[] = [];
  const flaky = task("flaky", { maxAttempts: 1 }, (number: number) => {
    if (seen.push(number) === 2) throw new Error("once");
    return number + 1;
  });
  const plan = newPlan("flaky");
  plan.call(flaky, plan.call(flaky, 0));
  const run = await client.submitPlan(plan);
  await run.pause();
  expect((await run.status()).status?.is_paused).toBe(true);
  await run.resume();
  await work([flaky]);
  await expect(run.result()).rejects.toSatisfy(
    (error) => error instanceof TaskFailedError && /flaky-2/.test(error.message),
  );
  expect(await (await run.rerun()).result({ step: "flaky-2" })).toBe(2);
  await run.retry();
  expect(await run.result({ step: "flaky-2" })).toBe(2);
  expect(seen).toEqual([0, 1, 1, 1]);
});

test("noCache runs a cached step again, in a plan and in a definition", async () => {
  let runs = 0;
  const count = task("count", () => ++runs);
  await work([count]);
  const plan = newPlan("cached");
  const step = plan.call(count, undefined, { cache: true });
  await client.definePlan(plan);
  const results = [];
  for (const noCache of [false, false, true]) {
    results.push(await (await client.submitPlan(plan, { noCache })).result({ step }));
  }
  results.push(await (await client.runDefinition("cached", { noCache: ["count"] })).result({ step }));
  await client.deleteDefinition("cached");
  expect(results).toEqual([1, 1, 2, 3]);
});

test("a step can follow another to its worker", async () => {
  const plan = newPlan("placed");
  const first = plan.call(square, 1);
  plan.call(square, 2, { sameWorkerAs: first });
  const step = plan.call(square, 3, { sameWorkerAs: { step: "square", soft: true } });
  expect(plan.document().steps?.slice(1)).toMatchObject([
    { needs: ["square"], placement: { same_worker_as: "square" } },
    { needs: ["square"], placement: { same_worker_as: "square", is_same_worker_soft: true } },
  ]);
  await work([square]);
  expect(await (await client.submitPlan(plan)).result({ step })).toBe(9);
});

test("plan files are run, stored as definitions, and scheduled", async () => {
  const file = join(temporaryFolder(), "plan.yaml");
  const text = `name: stored\nparams: {n: {type: integer}}\nresult: $\{{ params.n + 1 }}\nsteps: [{name: a}]\n`;
  writeFileSync(file, text);
  expect(await (await client.submitPlanFile(file, { params: { n: 2n ** 60n } })).result()).toBe(2n ** 60n + 1n);
  expect((await client.definePlan({ file })).definition?.version).toBe(1);
  const run = await client.runDefinition("stored@1", { params: { n: 1 } });
  expect(await run.result()).toBe(2);
  expect((await client.getDefinition("stored")).parameters).toMatchObject([{ name: "n" }]);
  expect(await collect(client.listDefinitionRuns("stored"))).toMatchObject([{ plan_id: run.id }]);
  await client.setSchedule("stored", { every: "365d" }, { definition: "stored", params: { n: 5 } });
  expect(await (await client.triggerSchedule("stored"))[0]?.result()).toBe(6);
  await client.deleteSchedule("stored");
  await client.deleteDefinition("stored");
  expect(await collect(client.listDefinitions())).toEqual([]);
});

test("a schedule starts a task function", async () => {
  const when = { cron: "30 2 1 1 *", timeZone: "Asia/Tokyo", overlap: "queue_one" } as const;
  const { next } = await client.setSchedule("yearly", when, { task: square, input: 5 });
  expect(next[0]?.local).toMatch(/-01-01T02:30:00\+09:00$/);
  await client.pauseSchedule("yearly");
  expect(await collect(client.listSchedules())).toMatchObject([{ status: { is_paused: true } }]);
  await client.resumeSchedule("yearly");
  expect(await client.getSchedule("yearly")).toMatchObject({ schedule: { status: { is_paused: false } }, next });
  await work([square]);
  expect(await (await client.triggerSchedule("yearly"))[0]?.result()).toBe(25);
});

test("the statistics of a type count its failed attempts", async () => {
  const flaky = task("counted", { backoff: "1ms" }, (_, ctx) => ctx.attempt > 1 || Promise.reject(new Error("down")));
  await work([flaky]);
  await flaky.run();
  const types = [{ type: flaky.type, current: { attempts_ended: 2, attempts_failed: 1 } }];
  await expect.poll(() => client.getTypeStats({ period: "1h", type: flaky.type })).toMatchObject({ types });
  await expect(client.getTypeStats({ period: "1d" })).rejects.toMatchObject({ field: "period_ms" });
});

test("limits and paused queues hold tasks back", async () => {
  const keys = { acme: { maxRunning: 1 } };
  await client.setLimit("api", { maxRunning: 2, rate: { count: 100, per: "1s" }, keys, reserveAfter: "2s" });
  expect((await client.getLimit("api")).limit?.limit).toMatchObject({
    rate: { per_ms: 1000 },
    keys: [{ max_running: 1 }],
    reserve_after_ms: 2000,
  });
  await client.holdLimit("api", "1h", "acme");
  await client.setQueue("small", { maxQueued: 1, reserveAfter: "3s" });
  await client.pauseQueue("small");
  await work([square]);
  const held = [await square.submit(1, { limits: ["api:acme"] }), await square.submit(2, { queue: "small" })];
  await expect(square.submit(3, { queue: "small" })).rejects.toMatchObject({ code: "resource_exhausted" });
  expect(await square.run(4)).toBe(16);
  for (const handle of held) expect((await handle.get()).status.attempt).toBe(0);
  expect(await collect(client.listLimits())).toMatchObject([{ limit: { name: "api" } }]);
  const queues = (await collect(client.listQueues())).map(({ queue }) => queue);
  expect(queues).toContainEqual(expect.objectContaining({ name: "small", reserve_after_ms: 3000 }));
  await client.holdLimit("api", 0, "acme");
  await client.resumeQueue("small");
  expect(await Promise.all(held.map((handle) => handle.result()))).toEqual([1, 4]);
  await client.deleteLimit("api");
});

test("events are filtered, resume at a cursor, and end with an abort", async () => {
  const after = await client.lastCursor();
  const data = { id: 2n ** 63n, text: `line\nbreak\u2028${"🐝".repeat(10_000)}` };
  for (const name of ["order.paid", "other", "order.sent"]) await client.publish(name, { subject: "7", data });
  const events = client.events({ names: ["order.*"], after });
  const { value: paid } = await events.next();
  await events.return(undefined);
  expect(paid).toMatchObject({ name: "order.paid", task: { subject: "7", data } });
  const abort = new AbortController();
  const resumed = client.events({ names: ["order.*"], after: paid.cursor, signal: abort.signal });
  expect((await resumed.next()).value.name).toBe("order.sent");
  const waiting = resumed.next();
  abort.abort(new Error("enough"));
  await expect(waiting).rejects.toThrow("enough");
});

test("a limit's text gives units, except after a colon", async () => {
  const limits = ["api", "db=2", "tenant:id=7", "user:YQ=="];
  const uses = [
    { name: "api", key: "" },
    { name: "db", key: "", units: 2 },
    { name: "tenant", key: "id=7" },
    { name: "user", key: "YQ==" },
  ];
  const plan = newPlan("limited", { limits });
  plan.call("nobody", 1, { limits });
  expect([plan.document().limits, plan.document().steps?.[0]?.task?.limits]).toEqual([uses, uses]);
  const { spec } = await (await task("limited", { limits }).submit()).get();
  expect(spec.limits?.map(({ name, units }) => `${name} ${units}`)).toEqual(["api 1", "db 2", "tenant 1", "user 1"]);
});
