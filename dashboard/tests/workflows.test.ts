// Durable functions, plan files, definitions, files and reruns.
import { readFileSync } from "node:fs";
import type { Browser, Page } from "playwright-core";
import { afterAll, beforeAll, expect, test } from "vitest";
import { launch, visit } from "./browser";
import { checkLooks } from "./looks";
import { System, thrown, until, workflowOffer } from "./node";

let system: System;
let browser: Browser;

beforeAll(async () => {
  [system, browser] = await Promise.all([System.start(), launch()]);
  system.startWorker("runner", 2);
});
afterAll(async () => {
  await browser?.close();
  await system?.stop();
});

const big = "12345678901234567890";
const api = <T>(method: string, path: string, body?: unknown) => system.node.api<T>(method, path, body);
const rawText = async (path: string) => (await fetch(`${system.node.http}/api/v1${path}`)).text();
const show = (path: string) => visit(browser, system.node.http + path);
const press = (page: Page, name: string) => page.getByRole("button", { name, exact: true }).first().click();
const confirm = (page: Page, name: string) =>
  page.getByRole("dialog").getByRole("button", { name, exact: true }).click();
const reaches = (id: string, state: string) =>
  until(
    `${id} to be ${state}`,
    async () => (await api<{ status: { state: string } }>("GET", `/tasks/${id}`)).status.state === state,
  );

/** Waits until the page shows a task or plan other than `old`, and returns its id. */
const nextId = (page: Page, old = "") =>
  until("a new page", () =>
    [...new URL(page.url()).pathname.matchAll(/task-\w+$/g)].map(String).find((id) => id !== old),
  );

/** Plays the worker of one attempt of a function. */
async function runAttempt(reports: object[], type = "ship") {
  const { session_id } = await api<{ session_id: string }>("POST", "/sessions", {
    name: "shipper",
    slots: 1,
    ...workflowOffer(type),
  });
  const [{ task_id, attempt }] = (
    await api<{ tasks: { task_id: string; attempt: number }[] }>("POST", `/sessions/${session_id}/claim?wait=20s`, {
      running: [],
    })
  ).tasks;
  const { items } = await api<{ items: { status?: object }[] }>("POST", `/sessions/${session_id}/reports`, {
    reports: [{ started: {} }, ...reports].map((one) => ({ task_id, attempt, ...one })),
  });
  expect(items.filter((one) => one.status)).toEqual([]);
  await api("DELETE", `/sessions/${session_id}`);
}

test("a function's journal is a timeline, and its buttons signal, approve and rerun it", async () => {
  const { task_id: id } = await api<{ task_id: string }>("POST", "/tasks", { type: "ship", title: "ship it" });
  const key = (kind: string, name: string, count = 1) => ({ kind, name, count });
  await runAttempt([
    { record: { key: key("step", "plan"), step: { outcome: "completed", value: { files: 3 } } } },
    { record: { key: key("step", "plan", 2), step: { outcome: "completed", value: "<b>second</b>" } } },
    {
      record: {
        key: key("call", "process"),
        call: { task: { type: "process", payload: { script: "echo reviewed" } } },
      },
    },
    { record: { key: key("approval", "release"), wait: { prompt: "Release version 2?" } } },
    { suspended: { awaited: [key("approval", "release"), key("call", "process")], needs_all: true } },
  ]);
  const { page, faults } = await show("/");
  await page.locator("li", { hasText: "is waiting for approval" }).getByRole("link", { name: "ship it" }).click();
  await page.getByText("Release version 2?", { exact: true }).waitFor();
  await press(page, "plan#2");
  expect(await page.getByLabel("Entry plan#2").locator("pre").textContent()).toBe("<b>second</b>");
  await page.getByRole("link", { name: "child task" }).waitFor();
  expect(await page.getByLabel("Explanation").textContent()).toContain("release");
  await checkLooks(page, "journal");

  await press(page, "Send a signal");
  await page.getByLabel("Name").fill("steer");
  await page.getByLabel("Value, as JSON").fill("use the cache");
  await confirm(page, "Send");
  expect(await page.getByRole("dialog").getByRole("alert").textContent()).toContain("value: this is not valid JSON");
  await page.getByLabel("Value, as JSON").fill(big);
  await confirm(page, "Send");
  await press(page, "steer");
  expect(await page.getByLabel("Entry steer").locator("pre").textContent()).toBe(big);

  await press(page, "Approve");
  await confirm(page, "Approve");
  await reaches(id, "queued");
  await runAttempt([{ completed: {}, journal: { published: [{ name: "state", value: {} }] } }]);
  await press(page, "plan#2");
  await press(page, "Rerun from here");
  await page.getByText("It keeps 1 entry: plan.").waitFor();
  await page.getByText("does not get these signals and requests: signal steer (never taken)").waitFor();
  await confirm(page, "Start the rerun");
  const copy = await api<{ journal: { entries: { key: object }[] } }>(
    "GET",
    `/tasks/${await nextId(page, id)}/journal`,
  );
  expect(copy.journal.entries.map((one) => one.key)).toEqual([key("step", "plan")]);
  await page.getByRole("link", { name: "rerun of an earlier task" }).waitFor();
  expect(faults).toEqual([]);
});

test("a failed step is resolved from the journal, which then says who did it", async () => {
  const { task_id: id } = await api<{ task_id: string }>("POST", "/tasks", { type: "pay" });
  const key = { kind: "step", name: "pay", count: 1 };
  await runAttempt(
    [
      { record: { key, step: { outcome: "failed", message: "the response was lost" } } },
      { failed: { message: "the response was lost" }, journal: { failed_number: 1 } },
    ],
    "pay",
  );
  const { page, faults } = await show(`/tasks/${id}`);
  await press(page, "pay");
  await press(page, "Resolve the step");
  await page.getByLabel("Result, as JSON").fill("receipt 1");
  await confirm(page, "Resolve");
  expect(await page.getByRole("dialog").getByRole("alert").textContent()).toContain("result: this is not valid JSON");
  await page.getByLabel("Result, as JSON").fill(big);
  await checkLooks(page, "resolve");
  await confirm(page, "Resolve");
  await page.getByLabel("Entry pay").getByText(big, { exact: true }).waitFor();
  const { journal } = await api<{ journal: { entries: { by: string }[] } }>("GET", `/tasks/${id}/journal`);
  await page.getByText(`resolved by ${journal.entries[0].by}`).waitFor();

  await runAttempt([{ parked: { message: "the result does not fit" } }], "pay");
  await press(page, "Resolve the step");
  await page.getByLabel("Fail the step").check();
  await page.getByLabel("Error message").fill("the bank has no such payment");
  await confirm(page, "Resolve");
  await page.getByLabel("Entry pay").getByText("Resolved: the bank has no such payment").waitFor();
  await runAttempt([{ completed: {} }], "pay");
  expect(faults).toEqual([]);
});

test("a retry warns that it repeats a step whose only try has failed", async () => {
  const { task_id: id } = await api<{ task_id: string }>("POST", "/tasks", { type: "wire" });
  const record = { key: { kind: "step", name: "wire", count: 1 }, step: { outcome: "failed" } };
  await runAttempt([{ record }, { ...thrown("no response"), journal: { failed_number: 1 } }], "wire");
  const { page, faults } = await show("/tasks?type=wire");
  await press(page, "Retry all…");
  await page.getByRole("dialog").getByText("the retry repeats step wire").waitFor();
  const single = await show(`/tasks/${id}`);
  await press(single.page, "Retry");
  await single.page.getByText("Warning: the retry repeats step wire").waitFor();
  await runAttempt([{ completed: {} }], "wire");
  expect([...faults, ...single.faults]).toEqual([]);
});

test("a plan's failed step is resolved from its page", async () => {
  const steps = [
    { name: "pay", task: { type: "charge", retry: { max_attempts: 1 } } },
    { name: "mail", needs: ["pay"], task: { type: "process", payload: { script: "true" } } },
  ];
  const { plan_id } = await api<{ plan_id: string }>("POST", "/plans", { document: { steps } });
  await runAttempt([{ failed: { message: "the response was lost" } }], "charge");
  await reaches(plan_id, "failed");
  const { page, faults } = await show(`/plans/${plan_id}?step=pay`);
  await press(page, "Resolve the step");
  await page.getByLabel("Result, as JSON").fill("null");
  await confirm(page, "Resolve");
  await reaches(plan_id, "completed");
  expect(faults).toEqual([]);
});

const pipeline = `name: pipeline
params:
  word: hello
steps:
  - {name: make, run: "mkdir out && printf 'made here' > 'out/a b.txt'", outputs: {out: out/}}
  - {name: judge, needs: make, run: "test \${{ params.word }} = right"}
`;

test("a plan file is checked and submitted, its files are downloaded, and it is rerun from a step with another parameter", async () => {
  const { page, faults } = await show("/plans");
  await page.getByRole("link", { name: "Submit a plan" }).click();
  await page.getByLabel("Content").fill(pipeline.replace("needs: make", "needs: bake"));
  await press(page, "Check");
  expect(await page.getByRole("alert").textContent()).toMatch(/plan\.yaml:6.*bake/);
  await page.getByLabel("Plan file").setInputFiles({
    name: "saved.yaml",
    mimeType: "text/yaml",
    buffer: Buffer.from(`\ufeff${pipeline.replaceAll("\n", "\r\n")}`, "utf16le"),
  });
  await until("the file to be read", async () => (await page.getByLabel("Content").inputValue()) === pipeline);
  await press(page, "Check");
  await page.getByText("The plan is valid, and has 2 steps.").waitFor();
  await page.getByLabel(/^word/).fill("wrong");
  await checkLooks(page, "submit");
  await press(page, "Submit");
  const first = await nextId(page);

  await page.locator(".trouble").getByRole("link", { name: "judge" }).click();
  await press(page, "Rerun from here");
  expect(await page.getByLabel(/^word/).inputValue()).toBe("wrong");
  await page.getByLabel(/^word/).fill("right");
  await page.getByText("A new plan runs 1 step and reuses 1.").waitFor();
  await checkLooks(page, "rerun");
  await confirm(page, "Start the rerun");
  await page.getByRole("link", { name: "rerun of an earlier plan" }).waitFor();
  await reaches(await nextId(page, first), "completed");

  await page.getByRole("tab", { name: "Steps" }).click();
  await page.getByRole("link", { name: "make" }).click();
  await page.getByRole("link", { name: "reused from an earlier run" }).waitFor();
  await page.getByRole("tab", { name: "Files" }).click();
  const [download] = await Promise.all([
    page.waitForEvent("download"),
    page.getByRole("link", { name: "a b.txt" }).click(),
  ]);
  expect([download.suggestedFilename(), readFileSync(await download.path(), "utf8")]).toEqual(["a b.txt", "made here"]);
  await checkLooks(page, "files");
  expect(faults).toEqual([]);
});

test("a definition is started from a form, and its step leads to its sub-plan and back", async () => {
  const text = `name: nightly & more
params:
  account: {type: integer, required: true}
  region: {default: eu, enum: [eu, us]}
steps:
  - {name: inner, plan: {name: part, steps: [{name: hold, wait: {signal: go}}]}}
`;
  await api("POST", "/definitions", { file: { name: "nightly.yaml", text } });
  const { page, faults } = await show("/definitions");
  await page.getByRole("link", { name: "nightly & more" }).click();
  await press(page, "Start a run");
  await page.getByLabel(/^account/).fill("9007199254740993");
  await page.getByLabel(/^region/).selectOption("us");
  await confirm(page, "Start");
  const id = await nextId(page);
  expect(await rawText(`/plans/${id}`)).toContain('"arguments":{"account":9007199254740993,"region":"us"}');

  await page.getByRole("tab", { name: "Steps" }).click();
  await page.getByRole("link", { name: "inner" }).click();
  await page.getByRole("link", { name: "its sub-plan" }).click();
  await press(page, "Send a signal");
  await page.getByRole("dialog").getByLabel("Name").fill("go");
  await confirm(page, "Send");
  await reaches(id, "completed");
  await page.getByRole("link", { name: "its parent plan" }).click();
  await page.getByRole("link", { name: "nightly & more@1" }).click();
  await page.getByRole("table", { name: "Runs" }).getByText("completed").waitFor();
  await checkLooks(page, "definition");
  expect(faults).toEqual([]);
});

const submit = async (text: string) =>
  (await api<{ plan_id: string }>("POST", "/plan_files", { file: { name: "plan.yaml", text } })).plan_id;

test("items have their names, and a rerun says what comes from the cache", async () => {
  const plan = (genome: string) =>
    `{params: {genome: {default: ${genome}}}, steps: [{name: align, foreach: [{id: "S[1]"}, {id: S2}], name_by: id, run: "echo \${{ params.genome }}", cache: true}]}`;
  const [earlier, id] = [await submit(plan("old")), await submit(plan("new"))];
  for (const one of [earlier, id]) await reaches(one, "completed");
  const { page, faults } = await show(`/plans/${id}?step=align`);
  await page.getByRole("link", { name: "S[1]", exact: true }).click();
  await page.getByRole("heading", { name: "align[S[1]]" }).waitFor();
  await page.getByLabel("Selected step").getByRole("link", { name: "align", exact: true }).waitFor();
  await press(page, "Run again");
  await page.getByLabel("Steps to run").selectOption("1");
  await page.getByLabel(/^genome/).fill("old");
  await page.getByText("runs 0 steps and reuses 0; it takes 1 from the cache").waitFor();
  await page.getByRole("dialog").getByText("cached", { exact: true }).waitFor();
  await page.getByLabel("Keep approvals").check();
  const [sent] = await Promise.all([
    page.waitForRequest((one) => one.postData()?.includes("idempotency_key") ?? false),
    confirm(page, "Start the rerun"),
  ]);
  expect(sent.postDataJSON()).toMatchObject({ keep_approvals: true });
  await page.goto(`${system.node.http}/plans/${await nextId(page, id)}?step=align`);
  await page.getByText("2 items came from the cache").waitFor();
  expect(faults).toEqual([]);
});

test("a large parameter opens on a click, and another run keeps it", async () => {
  await api("POST", "/definitions", {
    file: {
      name: "sheet.yaml",
      text: `{name: sheet, params: {samples: {type: list, default: []}}, steps: [{name: a, run: "true"}]}`,
    },
  });
  const samples = Array.from({ length: 100 }, (_, at) => `sample-${at}-`.padEnd(700, "x"));
  const { plan_id: id } = await api<{ plan_id: string }>("POST", "/definitions/sheet/runs", { arguments: { samples } });
  await reaches(id, "completed");
  const { page, faults } = await show(`/plans/${id}`);
  await page.locator("summary", { hasText: "samples" }).click();
  await page.getByText("sample-0-").waitFor();
  await page.getByRole("link", { name: "sheet@1" }).click();
  await page.getByRole("table", { name: "Runs" }).getByRole("button", { name: "Run again" }).click();
  await confirm(page, "Start");
  expect(await rawText(`/plans/${await nextId(page, id)}?with_parameters=true`)).toContain(JSON.stringify(samples));
  expect(faults).toEqual([]);
});

test("a large folder is listed one part at a time", async () => {
  const id = await submit(
    `steps: [{name: make, foreach: [a, b], run: "mkdir o; cd o; seq 5001 | xargs touch", outputs: {o: o}}]`,
  );
  await reaches(id, "completed");
  const { page, faults } = await show(`/plans/${id}?step=make`);
  await page.getByRole("tab", { name: "Files" }).click();
  await page
    .getByRole("link", { name: /^0000\// })
    .first()
    .waitFor();
  await page.getByLabel("Part of o").selectOption("1");
  await page
    .getByRole("link", { name: /^0001\// })
    .first()
    .waitFor();
  expect(faults).toEqual([]);
});
