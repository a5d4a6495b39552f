// What the dashboard tells about a deployment that has broken four task types.
import type { Browser, Locator, Page, Route } from "playwright-core";
import { afterAll, afterEach, beforeAll, expect, onTestFinished, test } from "vitest";
import type { GetTypeStatsResponse } from "../src/api/schema_types";
import type { Status } from "../src/api/types";
import { launch, open } from "./browser";
import { broken, deploy, errors, healthy, tasksPerType } from "./deployment_example";
import { checkLooks } from "./looks";
import { System } from "./node";

let system: System;
let browser: Browser;
let page: Page;
let faults: string[];

beforeAll(async () => {
  system = await System.start();
  await deploy(system.node);
  browser = await launch();
  ({ page, faults } = await open(browser, system.node.http));
});
afterEach(() => expect(faults).toEqual([]));
afterAll(async () => {
  await browser?.close();
  await system?.stop();
});

const show = (path: string) => page.goto(system.node.http + path);
const eventually = <T>(read: () => Promise<T>) => expect.poll(read, { timeout: 30_000 });
const link = (name: string, within: Page | Locator = page) => within.getByRole("link", { name, exact: true });
const press = (name: string) => page.getByRole("button", { name, exact: true }).click();
const attention = () => page.getByLabel("Needs attention");
const finding = (type: string) =>
  attention()
    .getByRole("listitem")
    .filter({ has: link(type) });
const table = () => page.getByRole("table", { name: "Task types" });
const cellsOf = (type: string) =>
  table()
    .getByRole("row")
    .filter({ has: link(type) })
    .getByRole("cell")
    .allTextContents();
const listedTypes = () => table().locator(".stacked > a").allTextContents();
const loaded = (tasks: number) => page.getByText(`${tasks} tasks loaded`, { exact: true }).waitFor();

async function enter(label: string, text: string): Promise<void> {
  await page.getByLabel(label).fill(text);
  await page.keyboard.press("Enter");
}

async function intercept(path: string, handle: (route: Route) => Promise<void>): Promise<void> {
  const url = `**/api/v1${path}*`;
  await page.route(url, handle);
  onTestFinished(() => page.unroute(url));
}

/** Replaces fields of the node's answers until the end of the test. It cuts the event stream, which has the real ones. */
async function override(path: string, fields: object): Promise<void> {
  const json = { ...(await system.node.api("GET", path)), ...fields };
  await intercept("/events", (route) => route.abort());
  await intercept(path, (route) => route.fulfill({ json }));
}

test("all four regressions are on the first screen, and no healthy type needs attention", async () => {
  await finding(broken.failing)
    .getByText(/failed 100% of its attempts in the last .+ \(on v1: 0%\). 6 tasks failed for good/)
    .waitFor();
  await finding(broken.flaky)
    .getByText(/failed 67% of its attempts in the last .+ \(on v1: 0%\)/)
    .waitFor();
  await finding(broken.slower)
    .getByText(/took [\d.]+ m?s in the last .+ \(on v1: [\d.]+ m?s\)/)
    .waitFor();
  await finding(broken.retrying).getByText("6 tasks are waiting for a retry.").waitFor();
  for (const [type, error] of Object.entries(errors)) await finding(type).getByText(error).waitFor();
  await finding(broken.flaky).getByText("Last failed").waitFor();
  expect(await attention().textContent()).not.toMatch(new RegExp(healthy.join("|")));
  expect(await attention().getByRole("listitem").filter({ hasText: broken.failing }).count()).toBe(1);

  for (const screen of [
    { width: 390, height: 844 },
    { width: 1280, height: 720 },
  ]) {
    await page.setViewportSize(screen);
    for (const type of Object.values(broken)) {
      const bottom = await finding(type).evaluate((item) => item.getBoundingClientRect().bottom + scrollY);
      expect(bottom, `${type} at a width of ${screen.width}`).toBeLessThan(screen.height);
    }
  }
  await checkLooks(page, "types-overview");
});

test.each([
  [broken.failing, "failed", 1],
  [broken.slower, "completed", 1],
  [broken.flaky, "completed", 3],
  [broken.retrying, "retrying", 1],
])("an affected task of %s is two clicks away", async (type, state, attempts) => {
  await link("Overview").click();
  await link(type, attention()).click();
  const slowest = page.getByRole("table", { name: "Slowest tasks" }).getByRole("link").first();
  await (type === broken.slower ? slowest : link("Newest")).click();
  await page.getByRole("heading", { name: new RegExp(`^${type}.* ${state}$`) }).waitFor();
  expect(await page.locator(".attempts li", { hasText: "(version v2)" }).count()).toBe(attempts);
});

test("the table compares the versions, lists regressions first, and sorts by a column", async () => {
  await link("Overview").click();
  await eventually(listedTypes).toEqual([broken.flaky, broken.failing, broken.slower, broken.retrying, ...healthy]);
  expect(await cellsOf(broken.flaky)).toContain("67% was 0%");
  expect((await cellsOf(broken.retrying)).slice(-2)).toEqual(["6", ""]);

  await press("Failed");
  await eventually(listedTypes).toEqual([broken.failing, broken.retrying, broken.flaky, ...healthy, broken.slower]);
  await press("Run p95");
  await eventually(async () => (await listedTypes())[0]).toBe(broken.slower);
  await press("Run p95");
  await page.reload();
  // Two types have no run time, as all their attempts failed.
  await eventually(async () => (await listedTypes()).slice(-3)).toEqual([
    broken.slower,
    broken.failing,
    broken.retrying,
  ]);
  expect(await table().locator('[aria-sort="ascending"]').textContent()).toBe("Run p95");

  await page.getByLabel("Period", { exact: true }).selectOption("12h");
  await Promise.all([
    page.waitForRequest(`**/type-stats?type=${broken.slower}&period_ms=43200000`),
    link(broken.slower, table()).click(),
  ]);
  await link("Show more").click();
  await page.getByText(`${2 * tasksPerType} slowest tasks loaded`).waitFor();
});

test("a type's page marks versions, and lists errors that a retry has hidden", async () => {
  await show(`/types/${broken.flaky}`);
  await page.getByRole("img", { name: /^Run time .* versions v1, v2$/ }).waitFor();
  const group = page.locator(".errors li", { hasText: errors[broken.flaky] });
  await group.getByText("6 completed after a retry").waitFor();
  expect(await group.getByRole("button").count()).toBe(0);
  await checkLooks(page, "types-page");
  await link("Show all 6").click();
  await loaded(tasksPerType);
  expect(await page.getByText(`after 2 failures: ${errors[broken.flaky]}`).count()).toBe(tasksPerType);
  await page.goBack();
  await link("v1").click();
  await loaded(tasksPerType);
  expect(await page.getByText("after 2 failures").count()).toBe(0);
});

test("tasks are found by their error's text and by the version that ran them", async () => {
  await enter("Global search", "POOL <crm>");
  await eventually(() => page.getByLabel("Tasks by error").getByText(errors[broken.flaky]).count()).toBe(tasksPerType);
  await link("Tasks").click();
  await enter("Error text", "key");
  await loaded(2 * tasksPerType);
  await enter("Ran on version", "v1");
  await page.getByText("No tasks match the filter.").waitFor();
  await enter("Ran on version", "v2");
  await loaded(2 * tasksPerType);
  await checkLooks(page, "types-tasks");
  await press("Retry all…");
  await page.getByText("This will retry 6 tasks.").waitFor();
});

test("the page says what the node's figures leave out", async () => {
  await override("/type-stats", { untracked_attempts: 7 });
  await show("/");
  await page.getByText("leaves out 7 attempts of other types").waitFor();
  await override("/type-stats", { untracked_attempts: 7, types: [] });
  await show("/types/untracked");
  await page.getByText("The history is full").waitFor();
});

test("the page of a type without versions names the slower percentile and both periods, and lists tasks of the extended one", async () => {
  const [stats] = (await system.node.api<GetTypeStatsResponse>("GET", `/type-stats?type=${broken.slower}`)).types;
  const current = {
    ...stats.current,
    begin_at: "2027-01-01T17:00:00Z",
    covered_ms: 3.5 * 3_600_000,
    run_p50_ms: stats.previous.run_p50_ms,
  };
  await override("/type-stats", {
    types: [
      {
        ...stats,
        current,
        previous: { ...stats.previous, begin_at: "2027-01-01T00:00:00Z" },
        since_version: undefined,
      },
    ],
  });
  await show(`/types/${broken.slower}`);
  await page.getByText(/had a p95 of .+ in the last 3 h \(20 h ago: /).waitFor();
  expect(await link("Show more").getAttribute("href")).toContain("finished_after=4h");
});

test("after a rollback, the baseline is named by its own version", async () => {
  const [stats] = (await system.node.api<GetTypeStatsResponse>("GET", `/type-stats?type=${broken.slower}`)).types;
  const at = (hour: number) => `2020-01-01T0${hour}:00:00Z`;
  const versions = ["v1", "v2", "v3", "v2"].map((version, index) => ({ version, first_seen_at: at(index + 1) }));
  for (const [hour, name] of [
    [0, "before v2"],
    [1, "on v1"],
    [3, "on v3"],
  ] as const) {
    await override("/type-stats", {
      types: [{ ...stats, versions, previous: { ...stats.previous, begin_at: at(hour) } }],
    });
    await show(`/types/${broken.slower}`);
    await page.getByText(`“Was” is the figure ${name}.`).waitFor();
  }
});

test("a type that hangs comes first, and leads to its running tasks", async () => {
  const { types } = await system.node.api<GetTypeStatsResponse>("GET", "/type-stats");
  const hang = { hanging: 4, hanging_ms: 120_000, longest_run_ms: 11 };
  await override("/type-stats", { types: types.map((one) => (one.type === healthy[0] ? { ...one, ...hang } : one)) });
  await show("/");
  await finding(healthy[0])
    .getByText(/4 attempts running for up to 2 m.*longest earlier run: 11 ms/)
    .waitFor();
  expect((await listedTypes())[0]).toBe(healthy[0]);
  expect(await link("4 attempts").getAttribute("href")).toContain("state=running");
});

test("types that have stopped or wait longer need attention", async () => {
  const { types } = await system.node.api<GetTypeStatsResponse>("GET", "/type-stats");
  const [stats] = types.filter((one) => one.type === healthy[0]);
  const previous = { ...stats.current, started: 31, covered_ms: 60_000, wait_p50_ms: 3 };
  await override("/type-stats", {
    types: [
      { ...stats, type: "gone", stopped_ms: 240_000, previous, current: { ...stats.current, started: 0 } },
      { ...stats, type: "late", waits_longer: true, previous, current: { ...stats.current, wait_p50_ms: 20_000 } },
    ],
  });
  await show("/");
  await eventually(() => finding("gone").textContent()).toMatch(/Stopped.*no attempt for 4 m.*before: 31\/min/);
  expect(await finding("late").textContent()).toMatch(/Waits longer.*waited 20 s for a worker.*: 3 ms/);
});

test("a type that failed as often before ranks below the regressions", async () => {
  const { types } = await system.node.api<GetTypeStatsResponse>("GET", "/type-stats");
  await override("/type-stats", {
    types: types.map((one) => (one.type === broken.flaky ? { ...one, previous: one.current } : one)),
  });
  await show("/");
  await eventually(listedTypes).toEqual([broken.failing, broken.slower, broken.retrying, broken.flaky, ...healthy]);
});

test("many failing types do not hide a slower one", async () => {
  const { types } = await system.node.api<GetTypeStatsResponse>("GET", "/type-stats");
  const flaky = types.find((one) => one.type === broken.flaky);
  await override("/type-stats", {
    types: [...types, ...["a", "b", "c", "d", "e"].map((type) => ({ ...flaky, type }))],
  });
  await show("/");
  await link("All 9 affected types").waitFor();
  await finding(broken.slower).waitFor();
});

test("a total that spans a restart is marked as partial", async () => {
  const { activity, now_at } = await system.node.api<Status>("GET", "/status?activity_periods=1");
  const begin_at = new Date(Date.parse(now_at) - 3_000_000).toISOString();
  for (const [uptime_ms, isPartial] of [
    [60_000, true],
    [7_200_000, false],
  ] as const) {
    await override("/status", { uptime_ms, activity: [{ ...activity[0], begin_at }] });
    await show("/?range=1h");
    const heading = await page.getByRole("heading", { name: "Throughput" }).textContent();
    expect(heading?.includes("may be partial")).toBe(isPartial);
  }
});

test("the retries of one error are run from the type's page", async () => {
  await show(`/types/${broken.retrying}`);
  await press("Run retries now");
  await press("Requeue 6");
  await page.getByText("6 tasks requeued").waitFor();
});

test("a type that has never run is listed, and its task and queue show their retention", async () => {
  await system.node.api("POST", "/queues", {
    name: "brief",
    retention_ms: 86_400_000,
    retention: { completed_ms: 3_600_000 },
  });
  await system.node.api("POST", "/tasks", {
    type: "aged",
    title: "Kept",
    queue: "brief",
    retention: { failed_ms: 30 * 86_400_000 },
  });
  await show("/");
  await eventually(async () => (await cellsOf("aged")).at(-1)).toBe("1");
  await link("aged", table()).click();
  await page.getByText("This type has no recorded attempts").waitFor();
  await link("All tasks").click();
  await link("Kept").click();
  await page.locator(".facts").getByText("failed 30 d").waitFor();
  await link("Queues and limits").click();
  await page.getByText("completed 1 h, otherwise 1 d").waitFor();
});
