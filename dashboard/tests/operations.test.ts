// The overview, the search, the grids of runs, and workers' resources.
import type { Browser, Page } from "playwright-core";
import { afterAll, beforeAll, expect, test } from "vitest";
import { launch, open } from "./browser";
import { fillGrid } from "./large_example";
import { checkLooks } from "./looks";
import { System, until } from "./node";
import { bigAccount, causeReservation, fillOperations, fillResources } from "./operations_example";
import { isShort } from "./run_length";

let system: System;
let browser: Browser;
let page: Page;
let faults: string[] = [];
let example: Awaited<ReturnType<typeof fillOperations>>;
let large: string;

beforeAll(async () => {
  [system, browser] = await Promise.all([System.start(), launch()]);
  large = await fillResources(system);
  example = await fillOperations(system);
  ({ page, faults } = await open(browser, "about:blank"));
});
afterAll(async () => {
  await browser?.close();
  await system?.stop();
  expect(faults).toEqual([]);
});

const show = (path: string) => page.goto(system.node.http + path);
const link = (name: string | RegExp) => page.getByRole("link", { name, exact: true });
const press = (name: string) => page.getByRole("button", { name, exact: true }).first().click();
const focused = () => page.evaluate(() => document.activeElement?.ariaLabel);

test("the overview names approvals, failed plans, failing webhooks and tasks that fit no worker", async () => {
  await show("/");
  const item = (text: string) => page.getByLabel("Needs attention").locator("li", { hasText: text });
  const target = (text: string) => item(text).getByRole("link").first().getAttribute("href");
  expect(await target("sign off is waiting for approval in release")).toContain(`plans/${example.release}?step=`);
  expect(await target("nightly failed.")).toBe(`plans/${example.runs[6]}`);
  expect(await target("1 train task fits no worker")).toBe(`tasks/${example.unmatched}`);
  expect(await item("fits no worker").textContent()).toContain("gpus");
  expect(await target("Webhook pager is failing")).toBe("events?view=webhooks");
  // The age has its own column, apart from the message.
  const [message, age] = await Promise.all(
    ["small", "time"].map((part) => item("nightly failed.").locator(part).boundingBox()),
  );
  expect(age?.x).toBeGreaterThan((message?.x ?? 0) + (message?.width ?? 0) + 8);
  await checkLooks(page, "overview");
});

test("the charts of an hour and of a day have the node's history as soon as the page opens", async () => {
  for (const [range, name] of [
    ["1h", "1 hour"],
    ["24h", "24 hours"],
  ]) {
    await show(`/?range=${range}`);
    await page
      .getByRole("img", { name: new RegExp(`^Throughput in the last ${name}: [1-9]\\d+ completed, 2 failed`) })
      .waitFor();
  }
  await page.getByText("The history goes back").waitFor();
  await press("15 minutes");
  await page.getByRole("img", { name: "Throughput in the last 15 minutes" }).waitFor();
  await expect(system.node.api("GET", "/status?activity_periods=1&activity_period_ms=7")).rejects.toThrow(
    /400.*activity_period_ms/s,
  );
});

test("one box finds ids, names and labels", async () => {
  await show("/cluster");
  const search = async (text: string) => {
    await page.getByLabel("Global search").fill(text);
    await page.keyboard.press("Enter");
  };
  const found = (title: string) => page.getByRole("region", { name: title, exact: true }).getByRole("link");
  await page.locator(".facts").waitFor();
  await page.keyboard.press("/");
  await until("the focus", async () => (await focused()) === "Global search");
  await search("NIGHT");
  await page.waitForURL("**/search?q=NIGHT");
  await page.reload();
  await page.locator('.results[aria-busy="false"]').waitFor();
  expect([
    await found("Definitions").allTextContents(),
    await found("Schedules").allTextContents(),
    await found("Plans").count(),
    await found("Tasks").count(),
  ]).toEqual([["nightly"], ["nightly-us"], 7, 0]);
  await checkLooks(page, "search");
  await search("ranker");
  expect(await found("Tasks").getAttribute("href")).toBe(`tasks/${example.unmatched}`);
  await search("team=ads & search env=prod");
  expect(await found("Tasks and plans by label").textContent()).toBe("train the ranker");
  await search("& SEA");
  await page.waitForURL("**/search?q=%26*");
  await page.getByRole("heading", { name: "Results for “& SEA”" }).waitFor();
  expect(await found("Tasks and plans by label").textContent()).toBe("train the ranker");
  await search("rack=7");
  expect(await found("Workers").textContent()).toBe("anna");
  await search("task-0zzzzzzzzzzzz");
  await page.getByText("Nothing matches.").waitFor();
  await search(example.release.toUpperCase());
  await page.waitForURL(`**/plans/${example.release}`);
  await page.goBack();
  await page.getByText("Nothing matches.").waitFor();
});

test("the Errors tab leads from a failed step to its plan", async () => {
  await show("/tasks?view=errors");
  await link("nightly › load").waitFor();
  await checkLooks(page, "errors");
  await link("nightly › load").click();
  await page.waitForURL(`**/plans/${example.runs[6]}?step=load`);
});

test("a definition's grid shows states, durations and trends, and a cell leads to that step of that run", async () => {
  await show("/definitions/nightly");
  const row = (name: string) => page.locator(".run-grid tr", { hasText: name });
  await row("transform").waitFor();
  expect(await row("transform").textContent()).toContain("slower");
  expect(await row("load").locator(".figure").last().textContent()).toBe("1");
  expect(await row("transform").getByRole("link").nth(5).getAttribute("aria-label")).toMatch(
    /^transform, .*: completed in \d+(\.\d)? s$/,
  );
  const colors = await page.evaluate(() =>
    ["--skipped", "--blocked", "--canceled"].map((name) =>
      getComputedStyle(document.documentElement).getPropertyValue(name),
    ),
  );
  expect(new Set(colors).size).toBe(3);
  await checkLooks(page, "grid");
  await link(/^load, .*: failed/).click();
  await page.waitForURL(`**/plans/${example.runs[6]}?step=load`);
});

test("schedules show whether their last run failed, and each has a grid of its own runs", async () => {
  await show("/schedules");
  const result = (name: string) => page.getByRole("row", { name }).getByRole("link").nth(1);
  expect([await result("nightly-us").textContent(), await result("nightly-us").getAttribute("href")]).toEqual([
    "failed",
    `plans/${example.runs[6]}`,
  ]);
  expect([await result("cleanup").textContent(), await result("cleanup").getAttribute("href")]).toEqual([
    "completed",
    `tasks/${example.scheduled[2]}`,
  ]);
  await checkLooks(page, "schedules");
  await link("nightly-us").click();
  expect(await link(/^load, /).getAttribute("href")).toBe(`plans/${example.runs[6]}?step=load`);
  await checkLooks(page, "schedule");
  await show("/schedules/backup");
  expect(await link(/^upload, .*: completed/).getAttribute("href")).toBe(`plans/${example.scheduled[1]}?step=upload`);
  await show("/schedules/cleanup");
  expect(await link(/^Whole run, .*: completed in \d/).getAttribute("href")).toBe(`tasks/${example.scheduled[2]}`);
});

test("Run again fills the form with that run's arguments, digit for digit, and shows why it is refused", async () => {
  await show("/definitions/nightly");
  await page.getByRole("button", { name: "Run again" }).nth(1).click();
  const account = page.getByLabel(/^account/);
  expect([await account.inputValue(), await page.getByLabel(/^pause/).inputValue()]).toEqual([bigAccount, "1.5"]);
  await account.fill("0");
  await press("Start");
  expect(await page.getByRole("dialog").getByRole("alert").textContent()).toContain("account");
  await checkLooks(page, "run-again");
  await account.fill(bigAccount);
  await page.getByLabel(/^region/).selectOption("us");
  await press("Start");
  await page.waitForURL("**/plans/*");
  const plan = await (await fetch(page.url().replace("/plans/", "/api/v1/plans/"))).text();
  for (const argument of [`"account":${bigAccount}`, '"region":"us"', '"pause":1.5']) expect(plan).toContain(argument);
});

test("a grid of many steps takes one request, draws only what is in view, and works by keyboard", async () => {
  await page.goto("about:blank"); // the previous test's page still sends requests
  await fillGrid(system.node, "wide", isShort ? 3 : 10, 200);
  const requested = new Set<string>();
  // The list below the grid reads the parameters of the runs in view, without their steps.
  const isParameterRead = (url: string) => /\/plans\/task-\w+$/.test(url);
  page.on("request", (one) => isParameterRead(one.url()) || requested.add(new URL(one.url()).pathname));
  await show("/definitions/wide");
  await link(/^Whole run/)
    .last()
    .focus();
  expect([...requested].filter((path) => /\/(plans|tasks|runs)/.test(path))).toEqual(["/api/v1/definitions/wide/runs"]);
  expect(await page.locator(".run-grid tbody tr").count()).toBeLessThan(40);
  for (let turn = 1; turn <= (isShort ? 3 : 10); ++turn) {
    await page.keyboard.press("PageDown");
    await until(
      `step ${turn * 20}`,
      async () => (await page.locator(".run-grid tr:focus-within").getAttribute("data-row")) === String(turn * 20),
    );
  }
  await page.keyboard.press("Home");
  await until(
    "the oldest run",
    async () => (await page.locator(".run-grid a:focus").getAttribute("data-column")) === "0",
  );
  expect(await page.locator(".run-grid figcaption").textContent()).toBe(await focused());
  await page.getByLabel("Filter steps").fill("PART-177");
  await until(
    "one step",
    async () => (await page.locator(".run-grid tbody th").allTextContents()).join() === "part-177",
  );
  await page.getByLabel("Only steps with failures").check();
  await page.locator(".run-grid tbody tr").waitFor({ state: "detached" });
});

test("runs beyond the newest 100 are a page away", async () => {
  await fillGrid(system.node, "often", 102, 1);
  await show("/definitions/often");
  await page.getByText("100 runs", { exact: true }).waitFor();
  await press("Show older");
  await page.getByText("2 runs", { exact: true }).waitFor();
  await press("Show newest");
  await page.getByText("100 runs", { exact: true }).waitFor();
});

test("workers show a bar for each resource, and the task for which one is reserved", async () => {
  await causeReservation(system);
  await show("/workers");
  const row = page.getByRole("row", { name: "gpu-box" });
  for (const name of ["cpus: 2 of 4", "gpus: 0.5 of 2", "memory: 2 of 8 GiB"])
    await row.getByRole("img", { name }).waitFor();
  expect(
    await page.locator("li", { hasText: "gpu-box keeps resources free" }).getByRole("link").getAttribute("href"),
  ).toBe(`tasks/${large}`);
  await press("gpu-box");
  await link("render").waitFor();
  await checkLooks(page, "workers");
});
