// Tasks that wait for a retry, and what bulk actions promise.
import type { Browser, Page } from "playwright-core";
import { afterAll, beforeAll, expect, test } from "vitest";
import type { Task, TaskList } from "../src/api/types";
import { launch, visit } from "./browser";
import { checkLooks } from "./looks";
import { System, workflowOffer } from "./node";

let system: System;
let browser: Browser;

beforeAll(async () => {
  [system, browser] = await Promise.all([System.start(), launch()]);
});
afterAll(async () => {
  await browser?.close();
  await system?.stop();
});

const hourMs = 3_600_000;
const message = "PermissionError: <b>401</b>";
const api = <T>(method: string, path: string, body?: unknown) => system.node.api<T>(method, path, body);
const button = (page: Page, name: string) => page.getByRole("button", { name, exact: true });
const statesOf = (ids: string[]) =>
  Promise.all(ids.map(async (id) => (await api<Task>("GET", `/tasks/${id}`)).status.state));
const create = async (spec: object) => (await api<{ task_id: string }>("POST", "/tasks", spec)).task_id;

/** Fails one attempt of each queued task of a type, with a backoff that outlasts the test. */
async function failQueued(type: string): Promise<void> {
  const { session_id } = await api<{ session_id: string }>("POST", "/sessions", {
    name: type,
    slots: 1,
    task_types: [type],
  });
  while ((await api<TaskList>("GET", `/tasks?type=${type}&state=queued,leased`)).tasks.length > 0) {
    const [{ task_id, attempt }] = (
      await api<{ tasks: { task_id: string; attempt: number }[] }>("POST", `/sessions/${session_id}/claim?wait=20s`, {
        running: [],
      })
    ).tasks;
    const reports = [{ started: {} }, { failed: { message, is_retryable: true, retry_after_ms: hourMs } }];
    await api("POST", `/sessions/${session_id}/reports`, {
      reports: reports.map((one) => ({ task_id, attempt, ...one })),
    });
  }
  await api("DELETE", `/sessions/${session_id}`);
}

test("tasks that wait for a retry need attention, and only they are run now", async () => {
  const [single, first, second, canceled, other] = await Promise.all(
    ["push", "push", "push", "push", "mail"].map((type) => create({ type })),
  );
  const later = await create({ type: "push", title: "Reminder", delay_ms: hourMs });
  await api("POST", "/plans", {
    document: { steps: [{ name: "notify", task: { type: "push", retry: { max_attempts: 3 } } }] },
  });
  await Promise.all([failQueued("push"), failQueued("mail")]);

  const { page, faults } = await visit(browser, system.node.http);
  const item = page.getByLabel("Needs attention").locator("li", { hasText: "5 tasks are waiting for a retry." });
  expect(await item.locator("small > span").textContent()).toBe(message);
  await page.getByLabel("Needs attention").getByText("1 mail task is waiting for a retry.").waitFor();
  await checkLooks(page, "retries-overview");

  await item.getByRole("link", { name: "5 tasks" }).click();
  await page.getByText("5 tasks loaded").waitFor();
  await page.getByLabel("Only retrying").uncheck();
  await page.getByRole("table").getByRole("link", { name: "Reminder" }).click();
  await page.getByRole("heading", { name: "Reminder scheduled" }).waitFor();
  expect(await button(page, "Run now").count()).toBe(0);
  await page.goBack();
  await page.locator(`a[href="tasks/${single}"]`).click();
  await page.getByRole("heading", { name: "retrying" }).waitFor();
  await checkLooks(page, "retries-task");
  await button(page, "Run now").click();
  await page.getByRole("heading", { name: "queued" }).waitFor();

  await page.goBack();
  await button(page, "Retry all…").click();
  await page.getByText("5 matching tasks cannot be requeued:").waitFor();
  await button(page, "Back").click();
  await button(page, "Run retries now").click();
  await button(page, "Requeue 4").waitFor();
  await checkLooks(page, "retries-dialog");
  await api("POST", `/tasks/${canceled}/cancel`, {});
  const changes: string[] = [];
  page.on("request", (one) => void (one.method() === "POST" && changes.push(new URL(one.url()).pathname)));
  await button(page, "Requeue 4").click();
  await page.getByText("3 tasks requeued").waitFor();
  expect(changes).toEqual(["/api/v1/bulk-changes"]);
  expect(await statesOf([first, second])).toEqual(["queued", "queued"]);
  expect(await statesOf([later, canceled, other])).toEqual(["scheduled", "canceled", "scheduled"]);

  await page.goto(`${system.node.http}/tasks`);
  await button(page, "Run retries now").click();
  await button(page, "Requeue 1").click();
  await page.getByText("1 task requeued").waitFor();
  expect(await statesOf([later, other])).toEqual(["scheduled", "queued"]);
  expect(faults).toEqual([]);
  await page.close();
});

test("a run in the backoff of a step is retrying, and can be run now", async () => {
  const task_id = await create({ type: "order" });
  const { session_id } = await api<{ session_id: string }>("POST", "/sessions", {
    name: "order",
    slots: 1,
    ...workflowOffer("order"),
  });
  await api("POST", `/sessions/${session_id}/claim?wait=20s`, {});
  const key = { kind: "step", name: "charge", count: 1 };
  const reports = [
    { record: { key, step: { outcome: "failed", message, is_retryable: true, retry_after_ms: hourMs } } },
    { suspended: { awaited: [key] } },
  ];
  await api("POST", `/sessions/${session_id}/reports`, {
    reports: reports.map((one) => ({ task_id, attempt: 1, ...one })),
  });
  await api("DELETE", `/sessions/${session_id}`);

  const { page } = await visit(browser, system.node.http);
  await page.getByLabel("Needs attention").getByRole("link", { name: "1 order task" }).click();
  await page.getByRole("table").getByText(message).waitFor();
  await button(page, "Run retries now").click();
  await button(page, "Requeue 1").waitFor();
  await page.goto(`${system.node.http}/tasks/${task_id}`);
  await page.getByRole("heading", { name: "retrying" }).waitFor();
  await button(page, "Run now").click();
  await page.getByRole("heading", { name: "queued" }).waitFor();
});

test("a bulk action says how many items its arrays have", async () => {
  await create({ type: "rows", fan_out: { items: [1, 2, 3] } });
  const { page } = await visit(browser, `${system.node.http}/tasks?type=rows`);
  await button(page, "Cancel all…").click();
  await page.getByText("This will cancel 1 task with 3 array items.").waitFor();
});

test("a bulk action shows beforehand which tasks it cannot change", async () => {
  await api("POST", "/plans", {
    document: { steps: [{ name: "load", task: { type: "import", retry: { max_attempts: 1 } } }] },
  });
  await failQueued("import");
  const { page } = await visit(browser, `${system.node.http}/tasks?type=import`);
  await button(page, "Retry all…").click();
  await page.getByText("1 matching task cannot be requeued:").waitFor();
  expect(await page.getByRole("dialog").getByRole("listitem").textContent()).toBe(
    "1 task: its plan is failed: retry the plan",
  );
  expect(await button(page, "Retry 0").isDisabled()).toBe(true);
  await checkLooks(page, "retries-refused");
});
