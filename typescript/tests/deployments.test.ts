import { execFile, spawn } from "node:child_process";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { type Context, TaskError, Worker, type WorkflowContext } from "hive-orchestration";
import { replay } from "hive-orchestration/testing";
import { expect, expectTypeOf, onTestFinished } from "vitest";
import { newPlan, task, workflow } from "./declared.js";
import { longTest, test } from "./run_length.js";
import { childEnv, collect, newApp, sharedNode, temporaryFolder, work } from "./scene.js";

const { server, client, warnings } = await sharedNode();
const pathOf = (name: string) => fileURLToPath(new URL(name, import.meta.url));

test("a workflow keeps its options when it is implemented, and wrong ones are refused", () => {
  const declared = workflow<string, number>("count", { keepLimits: false, onChange: undefined, maxAttempts: 2 });
  const { config, options } = declared.implement((text) => text.length);
  expect(config).toMatchObject({ onChange: "strict", keepLimits: false });
  expect(options).toEqual({ maxAttempts: 2 });
  expectTypeOf(workflow("now", async () => new Date()).run).returns.resolves.toEqualTypeOf<string>();
  for (const field of ["onChange", "keepLimits"]) {
    expect(() => workflow("wrong", { [field]: "stirct" })).toThrow(`${field}: must be`);
  }
  expect(() => new Worker({ tasks: [task("t", () => {})], version: "v".repeat(65) })).toThrow("version: must be");
});

test("a workflow keeps its limit while it waits", async () => {
  await client.setLimit("one", { maxRunning: 1 });
  const flow = workflow("limited", { limits: ["one"] }, (_, ctx) => ctx.signal("go"));
  await work([flow]);
  const first = await flow.submit();
  await first.waitUntilAsked();
  const second = await flow.submit();
  await expect(second.waitUntilAsked("go", { timeout: "0.2s" })).rejects.toMatchObject({ code: "deadline_exceeded" });
  await first.signal("go");
  expect((await second.waitUntilAsked()).key).toEqual({ kind: "signal", name: "go", count: 1 });
  await expect(first.waitUntilAsked()).rejects.toThrow("has ended as completed");
  await expect(second.waitUntilAsked("other", { signal: AbortSignal.abort(new Error("enough")) })).rejects.toThrow(
    "enough",
  );
  for (const value of [1, 2]) await second.signal("other", value, { idempotencyKey: "once" });
  expect(warnings).toContainEqual(expect.stringMatching(new RegExp(`${second.id}: .*value`)));
});

test("a run stays with its version until it is moved", async () => {
  const ofVersion = (version: string) => workflow("pinned", (_, ctx) => ctx.signal("go").then(() => version));
  await work([ofVersion("v1")], { version: "v1" });
  const runs = await Promise.all([1, 2, 3].map(() => client.submit("pinned")));
  for (const run of runs) await run.waitUntilAsked();
  await work([ofVersion("v2")], { version: "v2" });
  expect(await client.drainWorkerVersion("v1")).toMatchObject({ version: "v1", is_draining: true });
  expect((await client.listWorkerVersions()).map(({ version, runs }) => [version, runs])).toEqual([
    ["v1", 3],
    ["v2", 0],
  ]);
  const finish = async (index: number) => runs[index]?.signal("go").then(() => runs[index]?.result());
  expect(await finish(0)).toBe("v1");
  await runs[1]?.move({ toVersion: "v2" });
  expect(await client.moveRuns({ version: "v1", toVersion: "v2" })).toMatchObject({ changed: 1, refused: 0 });
  expect([await finish(1), await finish(2)]).toEqual(["v2", "v2"]);
});

test("a rehearsal finds the runs that new code would break, and changes nothing", async () => {
  let steps = 0;
  const old = async (_: string, ctx: WorkflowContext) => {
    await ctx.step("reserve", (_seats) => ++steps, { args: [1] });
    await ctx.signal("go");
  };
  const edited = async (edit: string, ctx: WorkflowContext) => {
    if (edit === "throws") throw new TaskError("no");
    if (edit === "guarded" && (await ctx.changed("v2"))) await ctx.step("new", () => ++steps);
    if (edit === "added") await ctx.step("new", () => ++steps);
    if (edit !== "removed") await ctx.step("reserve", (_seats) => ++steps, { args: [edit === "argument" ? 2 : 1] });
    await ctx.signal("go");
  };
  const [flow, lenient] = [workflow("rehearsed", old), workflow("lenient", { onChange: "fail" }, old)];
  const worker = await work([flow, lenient], { version: "old" });
  const plan = newPlan("plan");
  plan.call(flow, "guarded");
  await client.submitPlan(plan);
  await flow.submitArray(["same", "added"]);
  const runs = await Promise.all([flow.submit("removed"), flow.submit("throws"), lenient.submit("argument")]);
  const suspended = () => collect(client.listTasks({ version: "old", states: ["blocked"] }));
  await expect.poll(suspended).toHaveLength(6);
  await worker.stop();
  const before = await suspended();

  const newer = new Worker({ tasks: [flow.implement(edited), lenient.implement(edited)] });
  const progress: number[] = [];
  const rehearsal = await newer.rehearse({ onProgress: ({ checked }) => progress.push(checked) });
  const added = expect.stringContaining("it starts new work, but has not asked for reserve");
  expect(rehearsal.runs.map(({ outcome, messages }) => [outcome, ...messages])).toEqual(
    expect.arrayContaining([
      ["bug", added],
      ["bug", "the code has changed: it does not ask for reserve"],
      ["bug", "the function throws no"],
      ["warning", expect.stringContaining("other arguments")],
    ]),
  );
  expect(rehearsal.runs).toContainEqual(
    expect.objectContaining({ taskId: runs[2].id, taskType: "lenient", version: "old" }),
  );
  expect([rehearsal.runs.length, progress]).toEqual([4, [1, 2, 3, 4, 5, 6]]);
  for (const version of ["other", ""]) expect(await newer.rehearse({ version })).toEqual({ checked: 0, runs: [] });
  const stuck = new Worker({ tasks: [lenient], around: () => new Promise(() => {}) });
  expect(await stuck.rehearse()).toEqual({ checked: 1, runs: [] });
  expect(await stuck.rehearse({ withHooks: true, timeout: 1 })).toMatchObject({ runs: [{ outcome: "unchecked" }] });
  expect([await worker.rehearse(), await suspended(), steps]).toEqual([{ checked: 6, runs: [] }, before, 6]);
});

test("a run is called clean only if the replay ends at its wait", async () => {
  const deploy = (...calls: string[]) => {
    const app = newApp({ slots: 1 }, "asleep");
    const flow = app.workflow("flow", async (_: unknown, ctx) => {
      await ctx.signal("early", { timeout: "1ms" }).catch(() => {}); // its entry stays open
      // The step has the signal's name, but must not count as its wait.
      for (const call of calls) await (call === "wait" ? ctx.signal("mail") : ctx.step("mail", () => 1));
    });
    return { app, flow };
  };
  const { app, flow } = deploy("wait");
  await app.start();
  await (await flow.submit(null)).waitUntilAsked("mail");
  await app.stop();
  const messages = [expect.stringContaining("the signal 'mail'")];
  const unconfirmed = { checked: 1, runs: [], unconfirmed: [expect.objectContaining({ messages })] };
  const warned = { checked: 1, runs: [expect.objectContaining({ outcome: "warning", messages })] };
  expect(await deploy("wait", "step").app.rehearse()).toEqual({ checked: 1, runs: [] });
  expect(await deploy("step").app.rehearse()).toEqual(unconfirmed);
  expect(await deploy("step", "wait").app.rehearse()).toEqual(unconfirmed);
  expect(await deploy().app.rehearse()).toEqual(warned);
});

test("the command rehearses a worker's program without starting it", async () => {
  const order = workflow("order", (_, ctx) => ctx.step("charge", () => 1).then(() => ctx.signal("go")));
  await work([order]);
  const run = await order.submit();
  await run.waitUntilAsked();
  const command = (FIRST_STEP: string, ...words: string[]) =>
    new Promise<unknown[]>((resolve) => {
      const options = { env: childEnv({ HIVE_URL: server.url, FIRST_STEP }) };
      execFile(process.execPath, [pathOf("../dist/command.js"), "rehearse", ...words], options, (error, out, errors) =>
        resolve([error?.code ?? 0, words.includes("json") ? JSON.parse(out) : out || errors]),
      );
    });
  const program = pathOf("programs/orders.js");
  const exiting = join(temporaryFolder(), "exiting.mjs");
  writeFileSync(exiting, "process.exit(0)");
  const broken = { task_id: run.id, task_type: "order", version: "", outcome: "bug", messages: [expect.any(String)] };
  const ends = [command("charge", program), command("pay", program, "-o", "json"), command("", exiting), command("")];
  expect(await Promise.all(ends)).toEqual([
    [0, "Checked 1 run: 0 would meet a bug, 0 would warn.\n"],
    [1, { checked: 1, runs: [broken] }],
    [2, ""],
    [2, expect.stringContaining("expected: rehearse MODULE")],
  ]);
});

test("replay() makes the same checks against a saved journal", async () => {
  const double = task("double", (number: number) => 2 * number);
  const code = async (number: number, ctx: Context) =>
    (await ctx.call(double, number)) + (await ctx.signal<number>("n"));
  const flow = workflow("saved", code);
  await work([flow, double]);
  const run = await flow.submit(2);
  await run.waitUntilAsked();
  expect(await replay(flow, await run.journal(), 2)).toEqual({ isFinished: false, result: undefined, next: ["n"] });
  await run.signal("n", 1);
  await run.result();
  const path = join(temporaryFolder(), "journal.json");
  const saved = JSON.stringify(await client.request("GET", `/tasks/${run.id}/journal`));
  for (const content of [Buffer.from(`\ufeff${saved}`, "utf16le"), `\ufeff${saved}\r\n`, saved]) {
    writeFileSync(path, content);
    expect(await replay(flow, path, 2)).toEqual({ isFinished: true, result: 5, next: [] });
  }
  await expect(replay(flow, path, 3)).rejects.toThrow("the call double was recorded with other arguments");
  const failing = (_: number) => Promise.reject(new TaskError("no address", { isRetryable: false }));
  await expect(replay(workflow("saved", failing), path, 2)).rejects.toThrow("no address, but has not asked for double");
  await expect(replay(flow, {} as never, 2)).rejects.toMatchObject({ field: "journal" });
});

longTest("an error in an unawaited branch never ends the worker", async () => {
  const env = childEnv({ HIVE_URL: server.url });
  const worker = spawn(process.execPath, [pathOf("programs/branch_errors.js")], { env });
  onTestFinished(() => void worker.kill("SIGKILL"));
  const run = async (type: string, isHandled: boolean) => {
    const handle = await client.submit(`errors.${type}`, isHandled);
    return [await handle.result().catch(({ errorType }) => errorType), /unawaited branch/.test(await handle.logs())];
  };
  for (const type of ["wrapped", "workflow"]) {
    expect(await Promise.all([run(type, true), run(type, false)])).toEqual([
      ["handled", false],
      ["TaskError", false],
    ]);
  }
});
