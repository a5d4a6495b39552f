import type { PlanHandle } from "hive-orchestration";
import { expect, test } from "vitest";
import { newPlan, task, workflow } from "./declared.js";
import { collect, sharedNode, work } from "./scene.js";

const { client, server } = await sharedNode();
const echo = task("echo", (value: unknown) => value);

async function post(path: string, body: unknown) {
  const headers = { "content-type": "application/json" };
  const response = await fetch(`${server.url}/api/v1${path}`, { method: "POST", headers, body: JSON.stringify(body) });
  return (await response.json()) as { session_id: string; tasks: { task_id: string }[] };
}

/** The result and the log of a plan's step `echo`. */
async function echoed(plan: PlanHandle) {
  const result = await plan.result({ step: "echo" });
  const response = await fetch(`${server.url}/api/v1/plans/${plan.id}?with_steps=true`);
  const { steps } = (await response.json()) as { steps: { name: string; task_id: string }[] };
  const log = await fetch(`${server.url}/api/v1/tasks/${steps.find((step) => step.name === "echo")?.task_id}/logs`);
  return [result, await log.text()];
}

test("a truncated stdout fails the function that takes it, unless another value says so", async () => {
  const retries = { backoff: "1ms", retryIf: () => true } as const;
  const job = task("job", retries, (value: unknown) => value);
  const flow = workflow("flow", retries, (value: unknown) => value);
  await work([echo, job, flow]);
  const opened = await post("/sessions", { name: "cutter", slots: 1, task_types: ["cut"], incarnation: 1 });
  const payload = { exit_code: 0, stdout: "1", stdout_truncated: true };
  const run = async (paths: string[][], type = "application/vnd.hive.process-result+json", taker = echo.type) => {
    const plan = newPlan("cut");
    const cut = plan.call("cut", undefined);
    const parts = paths.map((path) => ({ hive_result_of: "cut", path }));
    plan.call(taker, { parts }, { name: "echo", needs: [cut] });
    const handle = await client.submitPlan(plan);
    const { tasks } = await post(`/sessions/${opened.session_id}/claim?wait=30s`, {});
    const report = { task_id: tasks[0]?.task_id, attempt: 1, completed: { result: payload, content_type: type } };
    await post(`/sessions/${opened.session_id}/reports`, { reports: [report] });
    return echoed(handle);
  };
  expect(await run([["stdout"], ["stdout_truncated"]])).toEqual([{ parts: ["1", true] }, ""]);
  expect(await run([["stdout"], []])).toEqual([{ parts: ["1", payload] }, ""]);
  expect(await run([["exit_code"]])).toEqual([{ parts: [0] }, ""]);
  expect(await run([["stdout"]], "application/json")).toEqual([{ parts: ["1"] }, ""]);
  for (const { type } of [job, flow]) {
    await expect(run([["stdout"]], undefined, type)).rejects.toThrow("the step cut was truncated");
    // A retry would get the same output.
    expect(await collect(client.listTasks({ type }))).toMatchObject([{ status: { state: "failed", attempt: 1 } }]);
  }
});

/** Runs `echo` with one marker for each path, after a step that has left this result. */
async function partsOf(name: string, result: unknown, type: string, paths: string[][]) {
  const opened = await post("/sessions", { name, slots: 1, task_types: [name], incarnation: 1 });
  const plan = newPlan(name);
  const first = plan.call(name, undefined);
  const step = plan.call(echo, { parts: paths.map((path) => ({ hive_result_of: name, path })) }, { needs: [first] });
  const handle = await client.submitPlan(plan);
  const { tasks } = await post(`/sessions/${opened.session_id}/claim?wait=30s`, {});
  const report = { task_id: tasks[0]?.task_id, attempt: 1, completed: { result, content_type: type } };
  await post(`/sessions/${opened.session_id}/reports`, { reports: [report] });
  return handle.result({ step });
}

test("an output that is stored as base64 passes if it is text", async () => {
  await work([echo]);
  const type = "application/vnd.hive.process-result+json";
  const text = '\ufeff"é"\n';
  const result = { stdout_base64: Buffer.from(text).toString("base64"), stderr_base64: "6Q==" };
  expect(await partsOf("text", result, type, [["stdout"], []])).toEqual({ parts: [text, result] });
  await expect(partsOf("bytes", result, type, [["stderr"]])).rejects.toThrow(/stderr of the step bytes is not UTF-8/);
});

test("a sub-plan's omitted result fails the function that takes it", async () => {
  const large = task("large", () => "x".repeat(600_000));
  await work([echo, large]);
  const run = async (payload: unknown) => {
    const [inner, plan] = [newPlan("inner"), newPlan("outer")];
    inner.call(large, undefined);
    inner.call(large, undefined);
    const sub = plan.add({ name: "sub", sub_plan: { document: inner.document() } });
    plan.call(echo, payload, { needs: [sub] });
    return echoed(await client.submitPlan(plan));
  };
  await expect(run([{ hive_result_of: "sub" }])).rejects.toThrow("the result of the step sub is missing");
  expect(await run(1)).toEqual([1, ""]);
});
