// How functions' tasks are named and found, and the forms that start, schedule and approve them.
import type { Browser, Page } from "playwright-core";
import { afterAll, afterEach, beforeAll, expect, test } from "vitest";
import { membersOf } from "../src/api/json";
import type { Task, TaskList } from "../src/api/types";
import { launch, open } from "./browser";
import { checkLooks } from "./looks";
import { planFlags, System, thrown, until, workflowOffer } from "./node";
import { isShort } from "./run_length";

let system: System;
let browser: Browser;
let page: Page;
let faults: string[];

beforeAll(async () => {
  [system, browser] = await Promise.all([System.start(), launch()]);
  system.startWorker("runner", 2);
  ({ page, faults } = await open(browser, system.node.http, { timezoneId: "Asia/Tokyo" }));
});
afterEach(() => expect(faults).toEqual([]));
afterAll(async () => {
  await browser?.close();
  await system?.stop();
});

const exact = '{"b":1.50,"1":12345678901234567890,"note":"<b>é</b>"}';
const post = <T>(path: string, body: unknown) => system.node.api<T>("POST", path, body);
const create = async (spec: object) => (await post<{ task_id: string }>("/tasks", spec)).task_id;
const tasksOf = async (type: string) => (await system.node.api<TaskList>("GET", `/tasks?type=${type}`)).tasks;
const ends = (id: string) =>
  until(`${id} to end`, async () => (await system.node.api<Task>("GET", `/tasks/${id}`)).status.finished_at);
const show = (path: string) => page.goto(system.node.http + path);
const link = (name: string) => page.getByRole("link", { name, exact: true });
const press = (name: string) => page.getByRole("button", { name, exact: true }).first().click();
const submitButton = () => page.locator("dialog[open] button[type=submit]");
const field = (label: string) => page.getByRole("dialog").getByLabel(label, { exact: true });
const alert = (text: string) => page.getByRole("alert").filter({ hasText: text }).waitFor();
const closed = () => page.getByRole("dialog").waitFor({ state: "hidden" });
/** For pages whose looks other tests check already. */
const picture = (name: string) => process.env.HIVE_SCREENSHOTS && checkLooks(page, name);

async function rawText(path: string, body?: string): Promise<string> {
  const response = await fetch(`${system.node.http}/api/v1${path}`, { method: body ? "POST" : "GET", body });
  const text = await response.text();
  expect(response.ok, text).toBe(true);
  return text;
}

async function storedSpec(name: string): Promise<string> {
  const { schedule } = Object.fromEntries(membersOf(await rawText(`/schedules/${name}`)));
  return Object.fromEntries(membersOf(schedule)).spec;
}

/** The node gets the first request, but its response is lost. The form is then sent twice at once. */
async function submitRepeatedly() {
  let isLost = false;
  await page.route("**/api/v1/**", async (route) => {
    if (isLost || route.request().method() !== "POST") return route.fallback();
    isLost = true;
    await route.fetch();
    await route.abort();
  });
  await submitButton().click();
  await alert("safe to send this form again");
  await submitButton().evaluate((button: HTMLButtonElement) => [button.click(), button.click()]);
  await closed();
}

const WORKFLOWS = ["refund", "checkout", "payout"];

/** Plays the worker of one attempt. */
async function runAttempt(type: string, reports: object[]) {
  const { session_id } = await post<{ session_id: string }>("/sessions", {
    name: "functions",
    slots: 1,
    ...(WORKFLOWS.includes(type) ? workflowOffer(type) : { task_types: [type] }),
  });
  const [{ task_id, attempt }] = (
    await post<{ tasks: { task_id: string; attempt: number }[] }>(`/sessions/${session_id}/claim?wait=20s`, {
      running: [],
    })
  ).tasks;
  const { items } = await post<{ items: { status?: object }[] }>(`/sessions/${session_id}/reports`, {
    reports: [{ started: {} }, ...reports].map((one) => ({ task_id, attempt, ...one })),
  });
  expect(items.filter((one) => one.status)).toEqual([]);
  await system.node.api("DELETE", `/sessions/${session_id}`);
}

test("a suspended function is named and found by its call, shows its attempt, and is approved with a comment", async () => {
  const name = 'refund(order=4711, reason="<i>late</i>")';
  const id = await create({ type: "refund", payload: { order: 4711, reason: "<i>late</i>" } });
  const key = { kind: "approval", name: "manager", count: 1 };
  await runAttempt("refund", [{ record: { key, wait: { prompt: "Pay?" } } }, { suspended: { awaited: [key] } }]);
  for (const path of ["/tasks", "/search?q=REFU", "/search?q=order%3D4711", `/search?q=${encodeURIComponent(name)}`]) {
    await show(path);
    await link(name).waitFor();
  }
  await link(name).click();
  await page.getByRole("heading", { name: `${name} blocked` }).waitFor();
  expect(await page.locator(".attempts li").textContent()).toMatch(/^1waited.*ran.*: suspended/);
  expect(await page.getByLabel("Explanation").textContent()).toMatch(/Pay\?$/);
  await picture("function");
  await press("Approve");
  await field("Comment").fill('Checked "twice"');
  await picture("approve");
  await submitButton().click();
  await closed();
  expect(await rawText(`/tasks/${id}/journal`)).toContain('"message":"Checked \\"twice\\""');
  expect((await tasksOf("refund"))[0].spec.title).toBeUndefined();
});

test("a failed item is named, and the overview lists each failure once", async () => {
  const once = { retry: { max_attempts: 1 } };
  const array = await create({ ...once, type: "shrink", title: "thumbnails", fan_out: { items: ["photo-a.jpg"] } });
  await runAttempt("shrink", [{ failed: { message: "corrupt" } }]);
  await create({ ...once, type: "checkout" });
  const key = { kind: "call", name: "charge", count: 1 };
  await runAttempt("checkout", [
    { record: { key, call: { task: { ...once, type: "charge" } } } },
    { suspended: { awaited: [key] } },
  ]);
  await runAttempt("charge", [{ failed: { message: "declined" } }]);
  await runAttempt("checkout", [thrown("charge failed: declined")]);
  const { plan_id } = await post<{ plan_id: string }>("/plans", {
    document: { name: "digest", steps: [{ name: "send", task: { ...once, type: "mail" } }] },
  });
  await runAttempt("mail", [{ failed: { message: "bounced" } }]);
  await Promise.all([array, plan_id].map(ends));
  await show(`/tasks/${array}`);
  await link("item photo-a.jpg").click();
  await page.getByRole("heading", { name: "thumbnails [photo-a.jpg]" }).waitFor();
  await show("/");
  const failures = page.locator('[aria-label="Needs attention"][aria-busy="false"] li', { hasText: "failed" });
  await failures.first().waitFor();
  expect((await failures.getByRole("link").allTextContents()).sort()).toEqual([
    "1 checkout task failed",
    "1 shrink task failed",
    "digest",
  ]);
  await picture("failures");
  // The same error outside the plan must not be hidden with the plan's step.
  await create({ ...once, type: "mail" });
  await runAttempt("mail", [{ failed: { message: "bounced" } }]);
  await page.reload();
  await link("2 mail tasks failed").waitFor();
});

test("the form starts one task with the JSON as it was typed, however often it is sent", async () => {
  await show("/tasks?type=invoice");
  await press("Start a task");
  await field("Arguments, as JSON").fill('1,"type":"other"');
  await submitButton().click();
  await alert("Arguments: this is not valid JSON");
  await field("Arguments, as JSON").fill(exact);
  await field("Queue").fill("billing");
  await field("Maximum attempts").fill("1");
  await picture("start-task");
  await submitRepeatedly();
  const tasks = await tasksOf("invoice");
  expect(tasks).toMatchObject([{ spec: { queue: "billing", retry: { max_attempts: 1 } } }]);
  expect(await rawText(`/tasks/${tasks[0].id}?with_payload=true`)).toContain(`"payload":${exact}`);
});

test("a schedule is created and backfilled once, and its times follow the switch", async () => {
  await post("/schedules", { spec: { name: "yearly", cron: ["0 0 1 1 *"], task: { type: "other" } } });
  await show("/schedules");
  await press("Create a schedule");
  await field("Name").fill("yearly");
  await field("Cron expressions, one per line").fill("0 3 29 2 *");
  await field("Time zone").fill("Europe/Berlin");
  await field("Function or task type").fill("report");
  await field("Arguments, as JSON").fill(exact);
  await submitButton().click();
  await alert("exists");
  await checkLooks(page, "create-schedule");
  await system.node.api("DELETE", "/schedules/yearly");
  await submitRepeatedly();
  expect(await storedSpec("yearly")).toContain(`"payload":${exact}`);
  await press("Backfill");
  await field("From").fill("2017-01-01");
  await field("Until (not included)").fill("2018-01-01");
  await press("Start the backfill");
  await page.getByText("From: the schedule has no runs in this range").waitFor();
  await field("From").fill("2016-02-29 11:00");
  await field("Until (not included)").fill("2024-02-29 11:00");
  await picture("backfill");
  await submitRepeatedly();
  expect((await tasksOf("report")).map((one) => one.spec.made_for?.fire_time)).toEqual([
    "2016-02-29T03:00:00+01:00",
    "2020-02-29T03:00:00+01:00",
  ]);
  await link("2016-02-29 11:00:00 +09:00").waitFor();
  await picture("schedule");
  await page.getByLabel("Show times in").selectOption("UTC");
  await link("2016-02-29 02:00:00 UTC").waitFor();
  await page.reload();
  await link("2016-02-29 02:00:00 UTC").waitFor();
});

test("a definition's runs show their id and parameters, and a skipped step is grey", async () => {
  const steps = `[{name: download-all-the-orders-1, run: "true"}, {name: load, needs: download-all-the-orders-1, run: "true"}, {name: notify, if: "false", run: "true"}]`;
  await post("/definitions", {
    file: { name: "sync.yaml", text: `name: sync\nparams: {account: 1}\nsteps: ${steps}` },
  });
  const { plan_id } = JSON.parse(await rawText("/definitions/sync/runs", '{"arguments":{"account":9007199254740993}}'));
  await ends(plan_id);
  await show("/definitions/sync");
  await page.getByRole("cell", { name: `${plan_id} account=9007199254740993` }).waitFor();
  expect(await page.locator(".state.skipped").evaluate((one) => getComputedStyle(one).color)).toMatch(
    /^rgb\((\d+), \1, \1\)$/,
  );
  await picture("runs");
  await link(plan_id).click();
  await page.setViewportSize({ width: 390, height: 900 });
  const drawn = await page.evaluateHandle(() => {
    const texts: string[] = [];
    const { fillText } = CanvasRenderingContext2D.prototype;
    CanvasRenderingContext2D.prototype.fillText = function (...given) {
      texts.push(given[0]);
      fillText.apply(this, given);
    };
    return texts;
  });
  for (const [tab, name] of [
    ["By worker", "runner"],
    ["Timeline", "load"],
  ]) {
    await page.getByRole("tab", { name: tab }).click();
    await until(`${name} to be drawn on a phone`, async () => (await drawn.jsonValue()).includes(name));
  }
  await page.setViewportSize({ width: 1280, height: 900 });
  await picture("timeline");
});

test.each(
  [
    [
      "task",
      `"task":{"type":"a","type_module":"shop","payload":${exact},"labels":{"k":"v"},"retry":{"max_attempts":7},"fan_out":{"items":[1.0,${exact}]}}`,
    ],
    ["bytes", `"task":{"type":"a","content_type":"application/octet-stream","payload":{"base64":"/wA="}}`],
    [
      "plan",
      `"plan":{${JSON.stringify(planFlags).slice(1, -1)},"name":"p","steps":[{"name":"a","task":{"type":"a","payload":${exact}}},{"name":"b","needs":["a"],"wait":{"is_approval":true}}]}`,
    ],
    ["definition", `"definition":{"name":"sync","version":1,"arguments":{"account":9007199254740993}}`],
  ].filter(([name]) => !isShort || name === "task" || name === "definition"),
)("editing a schedule keeps its pause and all other fields: %s", async (name, work) => {
  const hidden =
    '"offset_ms":5,"jitter_ms":7,"catch_up":"none","max_firings":9007199254740993,"end_at":"2099-01-01T00:00:00Z","apply_set":"shop"';
  await rawText("/schedules", `{"spec":{"name":"${name}","every_ms":86400000,${hidden},${work}}}`);
  await post(`/schedules/${name}/pause`, {});
  const before = await storedSpec(name);
  await show(`/schedules/${name}`);
  await press("Edit");
  await field("Interval").fill("2d");
  await submitRepeatedly();
  expect(await storedSpec(name)).toBe(before.replace("86400000", "172800000"));
  expect(await rawText(`/schedules/${name}`)).toContain('"is_paused":true');
});

test("an edit does not overwrite a change that was made meanwhile", async () => {
  const spec = { name: "shared", cron: ["0 0 1 1 *"], time_zone: "Europe/Berlin", task: { type: "a" } };
  await post("/schedules", { spec });
  await show("/schedules/shared");
  await press("Edit");
  await field("Title").fill("mine");
  await post("/schedules", { spec: { ...spec, jitter_ms: 9 } });
  await submitButton().click();
  await alert("has changed since you opened this form");
  await press("Back");
  await press("Edit");
  await field("Repeats").selectOption("interval");
  await field("Interval").fill("1d");
  await submitButton().click();
  await closed();
  expect(JSON.parse(await storedSpec("shared"))).toMatchObject({ cron: [], every_ms: 86_400_000, jitter_ms: 9 });
});

/** Submits the open form, and holds its request until `meanwhile` has ended. */
async function submitSlowly(path: string, meanwhile: () => Promise<unknown>) {
  await page.route(`**/api/v1${path}`, (route) => meanwhile().then(() => route.continue()), { times: 1 });
  await submitButton().click();
}

test("a rejection that loses to another person's approval is reported", async () => {
  const id = await create({ type: "payout" });
  const key = { kind: "approval", name: "manager", count: 1 };
  await runAttempt("payout", [{ record: { key, wait: { prompt: "Pay?" } } }, { suspended: { awaited: [key] } }]);
  await show(`/tasks/${id}`);
  await press("Reject");
  await submitSlowly(`/tasks/${id}/approve`, () => post(`/tasks/${id}/approve`, { name: "manager" }).then(closed));
  await page.getByRole("status").getByText("Your answer was not recorded").waitFor();
});

test("a refusal that arrives after its form was closed is reported", async () => {
  await show("/tasks");
  await press("Start a task");
  await field("Function or task type").fill("x".repeat(1_000));
  await submitSlowly("/tasks", () => press("Back").then(closed));
  await page
    .getByRole("status")
    .getByText(/^Start: /)
    .waitFor();
});

test("a search finds an argument with a backslash", async () => {
  const id = await create({ type: "copy", title: "a Windows path", payload: { path: "C:\\tmp\\a" } });
  await show(`/search?q=${encodeURIComponent("C:\\tmp")}`);
  expect(await link("a Windows path").getAttribute("href")).toBe(`tasks/${id}`);
});

test("a search for arguments says how far it got, and continues on request", async () => {
  await create({ type: "import", payload: { file: "needle.csv" } });
  for (let count = 0; count < 4; ++count) await create({ type: "import", payload: "x".repeat(530_000) });
  await show("/search?q=needle");
  await page.getByText("Arguments were searched in the newest 4 tasks.").waitFor();
  await press("Search older tasks");
  await link('import(file="needle.csv")').waitFor();
});
