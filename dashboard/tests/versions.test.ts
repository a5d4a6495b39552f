// Parked runs, worker versions, and the journal entries of workflows.
import type { Browser, Page } from "playwright-core";
import { afterAll, beforeAll, expect, test } from "vitest";
import type { Task } from "../src/api/types";
import { launch, open, visit } from "./browser";
import { checkLooks } from "./looks";
import { System, thrown, until, workflowOffer } from "./node";

let system: System;
let browser: Browser;

beforeAll(async () => {
  [system, browser] = await Promise.all([System.start(), launch()]);
});
afterAll(async () => {
  await browser?.close();
  await system?.stop();
});

const api = <T>(method: string, path: string, body?: unknown) => system.node.api<T>(method, path, body);
const show = (path: string) => visit(browser, system.node.http + path);
const statusOf = async (id: string) => (await api<Task>("GET", `/tasks/${id}`)).status;
const button = (page: Page, name: string) => page.getByRole("button", { name, exact: true });
const confirm = (page: Page, name: string) =>
  page.getByRole("dialog").getByRole("button", { name, exact: true }).click();
const rowOf = (page: Page, table: string, text: string) =>
  page.getByRole("table", { name: table, exact: true }).getByRole("row").filter({ hasText: text });
const create = async (type: string, title: string) =>
  (await api<{ task_id: string }>("POST", "/tasks", { type, title })).task_id;
const key = (kind: string, name: string) => ({ kind, name, count: 1 });

const charge = { record: { key: key("step", "charge"), step: { outcome: "completed" } } };
const awaitGo = { suspended: { awaited: [key("signal", "go")] } };
const bug = "KeyError: '<img src=x onerror=alert(1)>'";
const park = { parked: { message: bug } };

/** Registers a worker. The returned function plays one attempt of the next task of that type. */
async function register(type: string, version?: string) {
  const { session_id } = await api<{ session_id: string }>("POST", "/sessions", {
    name: `${type}-${version ?? "any"}`,
    slots: 1,
    ...workflowOffer(type),
    version,
  });
  return async (...reports: object[]) => {
    const [{ task_id, attempt }] = (
      await api<{ tasks: { task_id: string; attempt: number }[] }>("POST", `/sessions/${session_id}/claim?wait=20s`, {
        running: [],
      })
    ).tasks;
    const { items } = await api<{ items: { status?: object }[] }>("POST", `/sessions/${session_id}/reports`, {
      reports: [{ started: {} }, ...reports].map((one) => ({ task_id, attempt, ...one })),
    });
    expect(items.filter((one) => one.status)).toEqual([]);
    return task_id;
  };
}

type Attempt = Awaited<ReturnType<typeof register>>;

/** Parks a run so often that its pause outlasts the test. */
async function parkForLong(attempt: Attempt) {
  const id = await attempt(charge, park);
  for (let tries = 1; tries < 10; ++tries) {
    await api("POST", `/tasks/${id}/retry`, {});
    await attempt(park);
  }
  return id;
}

test("parked runs need attention, and are filtered and retried", async () => {
  const attempt = await register("order");
  const ids = [];
  for (const title of ["order 1", "order 2", "order 3"])
    ids.push(await create("order", title).then(() => parkForLong(attempt)));
  await create("order", "healthy");
  await attempt(awaitGo);

  const { page, faults } = await show("/");
  const item = page.getByLabel("Needs attention").locator("li", { hasText: "3 order runs are parked." });
  expect(await item.locator("small").textContent()).toBe(bug);
  await item.getByText(/failed \d+% of its attempts/).waitFor();
  expect(await page.getByLabel("Needs attention").locator("li", { hasText: "of its attempts" }).count()).toBe(1);
  await checkLooks(page, "parked-overview");

  await Promise.all([
    page.waitForResponse(/error_group=.*reason=retry_backoff/),
    item.getByRole("link", { name: "order", exact: true }).click(),
  ]);
  await page.getByText("3 being retried").waitFor();
  await page.getByText("There is no baseline yet").waitFor();
  expect(await button(page, "Run retries now").count()).toBe(0);
  await page.goBack();
  await item.getByRole("link", { name: "3 order runs" }).click();
  await page.getByText("3 tasks loaded").waitFor();
  expect(await rowOf(page, "Tasks", "order 1").textContent()).toContain(`parkedorder${bug}`);
  await checkLooks(page, "parked-list");
  await page.getByLabel("Only parked").uncheck();
  await page.getByText("4 tasks loaded").waitFor();
  await page.getByLabel("Only parked").check();

  await page.getByRole("link", { name: "order 1" }).click();
  const parking = page.getByLabel("Parking");
  await parking.getByText(bug, { exact: true }).waitFor();
  expect(await parking.locator("dl").textContent()).toMatch(/^Since.+Failed tries10Next tryin \d m/);
  expect(await page.locator("dl div", { hasText: "Attempts" }).textContent()).toBe("Attempts10");
  expect(await button(page, "Move to another version").count()).toBe(0);
  await button(page, "Retry now").click();
  await parking.getByText("running now").waitFor();
  expect(await attempt({ completed: {} })).toBe(ids[0]);
  await parking.waitFor({ state: "detached" });

  await page.goBack();
  await button(page, "Retry all…").click();
  await confirm(page, "Retry 2");
  expect([await attempt({ completed: {} }), await attempt({ completed: {} })]).toEqual(ids.slice(1));
  expect(faults).toEqual([]);
});

test("a dropped signal and a run without attempts need attention", async () => {
  const attempt = await register("account");
  const id = await create("account", "account 7");
  const dropped = "signal deposit: no funds";
  await attempt(
    { record: { key: key("step", "deposit"), step: { outcome: "completed", dropped_message: dropped } } },
    { failed: { message: "the process was killed" } },
  );

  const { page, faults } = await show("/");
  const attention = page.getByLabel("Needs attention");
  await attention.getByText("Needs an operator's retry or cancel").waitFor();
  await attention.getByRole("link", { name: "1 account task dropped a signal" }).click();
  await page.getByRole("table", { name: "Tasks", exact: true }).getByRole("link", { name: "account 7" }).click();
  await page.getByLabel("Lost work").getByText(dropped).waitFor();
  await page.getByLabel("Parking").getByText("when you retry it").waitFor();
  await button(page, "Retry now").click();
  expect(await attempt({ completed: {} })).toBe(id);
  expect(faults).toEqual([]);
});

test("runs whose step keeps timing out are one error, wait for an operator, and are retried together", async () => {
  const attempt = await register("mailing");
  const ids = [];
  for (const user of [1, 2]) {
    ids.push(await create("mailing", `mailing ${user}`));
    const step = { outcome: "failed", is_retryable: true, is_persistent: true, has_timed_out: true };
    const tries = Array.from({ length: 10 }, (_, at) => ({
      record: {
        key: key("step", "mail"),
        step: { ...step, try_number: at + 1, message: `no answer for user ${user}` },
      },
    }));
    await attempt(...tries, { suspended: { awaited: [key("step", "mail")] } });
  }

  const { page, faults } = await show(`/tasks/${ids[0]}`);
  await page.getByLabel("Parking").getByText("when you retry it").waitFor();
  await rowOf(page, "Journal", "needs an operator").getByRole("button").click();
  await page.getByLabel("Entry mail").getByText("Tries").waitFor();
  await page.goto(system.node.http);
  await page.getByLabel("Needs attention").getByText("2 mailing runs").waitFor();
  await page.goto(`${system.node.http}/tasks?view=errors&type=mailing`);
  await page.getByText("2 waiting for an operator").waitFor();
  await button(page, "Retry parked runs now").click();
  await confirm(page, "Retry 2");
  expect([await attempt({ completed: {} }), await attempt({ completed: {} })]).toEqual(ids);
  expect(faults).toEqual([]);
});

test("a parked run is moved to the version with the fix, but not by a reader", async () => {
  const broken = await register("refund", "r1");
  await create("refund", "refund 7");
  const id = await parkForLong(broken);
  const fixed = await register("refund", "r2");
  const { page, faults } = await show("/");
  await page.locator("li", { hasText: "is parked." }).getByRole("link", { name: "refund 7" }).click();
  await page.getByLabel("Parking").getByText("r1", { exact: true }).waitFor();
  await checkLooks(page, "parked-task");

  const { secret } = await api<{ secret: string }>("POST", "/tokens", { name: "looker", role: "reader" });
  const reader = (await open(browser, `${system.node.http}/icon.svg`)).page;
  await reader.evaluate((token) => sessionStorage.setItem("hive-token", token), secret);
  for (const [path, label] of [
    [`/tasks/${id}`, "Parking"],
    ["/workers", "Versions"],
  ]) {
    await reader.goto(system.node.http + path);
    await reader.getByText("token looker").waitFor();
    await reader.getByLabel(label, { exact: true }).waitFor();
    expect(await reader.getByRole("button", { name: /retry|move|drain/i }).count()).toBe(0);
  }
  await reader.close();

  await button(page, "Move to another version").click();
  await page.getByLabel("New version").selectOption("r2");
  await checkLooks(page, "move-run");
  await confirm(page, "Move");
  await page.getByLabel("Parking").getByText("r2", { exact: true }).waitFor();
  expect(await fixed(awaitGo)).toBe(id);

  await button(page, "Move to another version").click();
  await page.getByLabel("New version").selectOption({ label: "any version (remove the pin)" });
  await confirm(page, "Move");
  await until("the pin to be removed", async () => !(await statusOf(id)).run?.version);

  await button(page, "Move to another version").click();
  await page.getByLabel("New version").selectOption("r1");
  await page.route("**/api/v1/tasks/*/move", (route) =>
    route.continue({ postData: JSON.stringify({ to_version: ".." }) }),
  );
  await confirm(page, "Move");
  expect(await page.getByRole("dialog").getByRole("alert").textContent()).toContain("because it is used in URLs");
  expect(faults).toEqual([]);
  await page.close();
});

test("a version is drained, and its runs are listed and moved", async () => {
  const old = "<b>v1 #?%&";
  const attempt = await register("ship", old);
  const ids = [];
  for (const title of ["ship 1", "ship 2"]) ids.push(await create("ship", title).then(() => attempt(awaitGo)));
  const failed = await create("ship", "failed").then(() => attempt(charge, thrown("no")));
  await register("ship", "v2");

  const { page, faults } = await show("/workers");
  const row = rowOf(page, "Versions", old);
  const cells = async () => (await row.getByRole("cell").allTextContents()).slice(0, 5);
  await row.getByRole("button", { name: "Drain", exact: true }).click();
  await rowOf(page, "Workers", `${old} (draining)`).waitFor();
  await row.getByRole("button", { name: "Undrain" }).waitFor();
  expect(await cells()).toEqual([old, "draining", "2", "0", "1"]);
  await checkLooks(page, "versions");
  await row.getByRole("link", { name: "2" }).click();
  await page.getByText("2 tasks loaded").waitFor();
  expect(await page.getByLabel("Pinned to version").inputValue()).toBe(old);
  await page.goBack();

  await row.getByRole("button", { name: "Move runs" }).click();
  await page.getByLabel("New version").selectOption("v2");
  await confirm(page, "Continue");
  await page.getByText(`Move the unfinished runs of version ${old} to version v2?`).waitFor();
  await checkLooks(page, "move-runs");
  expect((await statusOf(ids[0])).run?.version).toBe(old);
  await confirm(page, "Move 2");
  await row.getByText("drained").waitFor();
  expect(await Promise.all([...ids, failed].map(async (id) => (await statusOf(id)).run?.version))).toEqual([
    "v2",
    "v2",
    old,
  ]);
  await row.getByRole("button", { name: "Undrain" }).click();
  await row.getByText("active").waitFor();
  expect(faults).toEqual([]);
});

test("the timeline shows markers, and withdrawn, shielded and rejected entries", async () => {
  const attempt = await register("trip");
  const id = await create("trip", "trip");
  const marker = (name: string, value: boolean) => ({
    record: { key: key("step", name), step: { outcome: "completed", value }, is_marker: true, is_inserted: !value },
  });
  await attempt(
    marker("old-guard", false),
    marker("new-guard", true),
    { record: { key: key("sleep", "limit"), wait: { duration_ms: 3_600_000 } } },
    { record: { key: key("sleep", "limit"), withdraw: {} } },
    { record: { key: key("step", "undo"), step: { outcome: "completed" }, is_shielded: true } },
    { record: { key: key("call", "hotel"), call: { task: { type: "hotel" } }, is_shielded: true } },
    { record: { key: key("step", "hotel.id"), send: { call: key("call", "hotel") } } },
    { suspended: { awaited: [key("signal", "seats")] } },
  );
  await api("POST", `/tasks/${id}/signals/seats`, { value: "many" });
  const { page, faults } = await show(`/tasks/${id}`);
  const rowNamed = (name: string) => page.getByRole("row").filter({ has: button(page, name) });
  await rowNamed("seats").getByText("completed").waitFor();
  await attempt({ parked: { message: "not a number" }, journal: { rejected_signal: key("signal", "seats") } });
  await rowNamed("seats").getByText("rejected").waitFor();

  const shown = async (name: string) =>
    (await rowNamed(name).getByRole("cell").allTextContents()).filter((_, at) => [1, 2, 5].includes(at));
  expect(await shown("old-guard")).toEqual(["marker", "completed", "kept the old branch"]);
  expect(await shown("new-guard")).toEqual(["marker", "completed", "took the new branch"]);
  expect(await shown("limit")).toEqual(["sleep", "withdrawn", "canceled by the function"]);
  expect(await shown("undo")).toEqual(["step", "completed", "shielded"]);
  expect(await shown("hotel")).toEqual(["call", "running", "shielded · child task"]);
  expect(await shown("hotel.id")).toEqual(["step", "completed", "for hotel"]);
  await button(page, "seats").click();
  await page.getByLabel("Entry seats").getByText("This signal did not fit its schema").waitFor();
  await checkLooks(page, "workflow-entries");
  expect(faults).toEqual([]);
});
