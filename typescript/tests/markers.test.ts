import { PlanBuilder, task } from "hive-orchestration";
import { expect, test } from "vitest";
import { sharedNode, work } from "./scene.js";

const { client, server } = await sharedNode();
const echo = task("echo", (value: unknown) => value);

async function post(path: string, body: unknown) {
  const headers = { "content-type": "application/json" };
  const response = await fetch(`${server.url}/api/v1${path}`, { method: "POST", headers, body: JSON.stringify(body) });
  return (await response.json()) as { session_id: string; tasks: { task_id: string }[] };
}

test("a truncated stdout passes only with a value that says so", async () => {
  await work([echo]);
  const opened = await post("/sessions", { name: "cutter", slots: 1, task_types: ["cut"], incarnation: 1 });
  const payload = { exit_code: 0, stdout: "1", stdout_truncated: true };
  const run = async (paths: string[][], type = "application/vnd.hive.process-result+json") => {
    const plan = new PlanBuilder("cut");
    const cut = plan.call("cut", undefined);
    const step = plan.call(echo, { parts: paths.map((path) => ({ hive_result_of: "cut", path })) }, { needs: [cut] });
    const handle = await client.submitPlan(plan);
    const { tasks } = await post(`/sessions/${opened.session_id}/claim?wait=30s`, {});
    const report = { task_id: tasks[0]?.task_id, attempt: 1, completed: { result: payload, content_type: type } };
    await post(`/sessions/${opened.session_id}/reports`, { reports: [report] });
    return handle.result({ step });
  };
  await expect(run([["stdout"], ["exit_code"]])).rejects.toThrow(/step cut was truncated because it is longer/);
  expect(await run([["stdout"], ["stdout_truncated"]])).toEqual({ parts: ["1", true] });
  expect(await run([["stdout"], []])).toEqual({ parts: ["1", payload] });
  expect(await run([["exit_code"]])).toEqual({ parts: [0] });
  expect(await run([["stdout"]], "application/json")).toEqual({ parts: ["1"] });
});
