// A plan's page: the step panel, arrays, sub-plans, reruns and the offline report.
import { execFileSync } from "node:child_process";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import type { Browser, Page } from "playwright-core";
import { afterAll, beforeAll, expect, test } from "vitest";
import { launch, visit } from "./browser";
import { checkLooks } from "./looks";
import { programs, System, until } from "./node";

const nightly = `name: nightly-sales
params:
  currency: {default: EURO, description: The currency of the report}
  days: {type: integer, default: 7}
steps:
  - {name: fetch, run: "echo 120 rows > rows.txt; echo fetched", outputs: {rows: rows.txt}, resources: {cpus: 0.5, memory: 64MiB}}
  - {name: clean, needs: fetch, foreach: [north, south, west], run: "echo cleaned \${{ item }}"}
  - name: enrich
    needs: fetch
    plan:
      steps:
        - {name: geocode, run: echo geocoded}
        - {name: score, needs: geocode, run: echo scored}
  - name: convert
    needs: [fetch, clean, enrich]
    retry: {max_attempts: 1}
    run: |
      seq -f 'converted order %g' 300
      [ \${{ params.currency }} = EUR ] || printf '\\033[31mERROR\\033[0m unknown currency %s, expected EUR\\n' \${{ params.currency }}
      seq -f 'closed connection %g' 100
      [ \${{ params.currency }} = EUR ]
  - {name: publish, needs: convert, run: echo published}
finally:
  - {name: tidy, run: echo tidied}
`;

let system: System;
let browser: Browser;
let plan: string;

const api = <T>(method: string, path: string, body?: unknown) => system.node.api<T>(method, path, body);
const ended = async (id: string) =>
  (await api<{ plan: { status: { state: string }; spec: { arguments: object } } }>("GET", `/plans/${id}?wait=60s`))
    .plan;
const show = (query = "", options = {}) => visit(browser, `${system.node.http}/plans/${plan}${query}`, options);
const panelOf = (page: Page) => page.getByRole("complementary", { name: "Selected step" });
const boxOf = (page: Page, name: string) => page.locator(".node", { hasText: new RegExp(`^${name}`) });
const nextPlan = (page: Page) =>
  until("another plan", () => [page.url().match(/plans\/(task-\w+)/)?.[1]].find((id) => id !== plan));

/** Whether the middle of the selected box can be seen: on the screen, and not under the panel. */
const isSelectionVisible = (page: Page) =>
  page.locator(".node.chosen").evaluate((node) => {
    const { x, y, width, height } = node.getBoundingClientRect();
    return node.contains(document.elementFromPoint(x + width / 2, y + height / 2));
  });

/**
 * A pixel of the window at which By worker names an item. The bar of a quick item is one pixel wide, so only this very pixel
 * is sure to be on it. Undefined until the canvas has been drawn.
 */
const findItemBar = (page: Page) =>
  page.locator(".timeline canvas").evaluate(async (canvas) => {
    if (!canvas.style.width) return undefined;
    const { left, right, top } = canvas.getBoundingClientRect();
    const y = Math.round(top) + 30; // the first lane
    for (let x = Math.ceil(left); x < right; ++x) {
      canvas.dispatchEvent(new MouseEvent("mousemove", { clientX: x, clientY: y }));
      await new Promise<void>(queueMicrotask);
      const name = canvas.nextElementSibling?.textContent?.match(/^clean\[\d\]/)?.[0];
      if (name) return { name, x, y };
    }
  });

beforeAll(async () => {
  [system, browser] = await Promise.all([System.start(), launch()]);
  system.startWorker("anna", 3);
  await api("POST", "/definitions", { file: { name: "nightly.yaml", text: nightly } });
  await api("POST", "/schedules", {
    spec: { name: "every-night", cron: ["0 2 1 1 *"], definition: { name: "nightly-sales" } },
  });
  await api("POST", "/schedules/every-night/trigger", {});
  plan = await until(
    "the scheduled run",
    async () => (await api<{ plans: { id: string }[] }>("GET", "/plans?name_contains=nightly")).plans.at(-1)?.id,
  );
  expect((await ended(plan)).status.state).toBe("failed");
});
afterAll(async () => {
  await browser?.close();
  await system?.stop();
});

test("a step opens beside the graph with its log, result, files, attempts and resources", async () => {
  const { page, faults } = await show();
  const panel = panelOf(page);
  await expect
    .poll(() => page.getByRole("region", { name: "Parameters" }).locator("code").allTextContents())
    .toEqual(['currency = "EURO"', "days = 7"]);
  await boxOf(page, "fetch").click();
  await panel.locator(".line", { hasText: "fetched" }).waitFor();
  expect(new URL(page.url()).search).toBe("?step=fetch");
  expect(await isSelectionVisible(page)).toBe(true);
  await panel.getByRole("tab", { name: "Result" }).click();
  await panel.getByText('"exit_code": 0').waitFor();
  await panel.getByRole("tab", { name: "Files" }).click();
  await panel.getByRole("link", { name: /^rows/ }).waitFor();
  await panel.getByRole("tab", { name: "Attempts" }).click();
  await page.reload();
  await panel.locator(".attempts li").waitFor();
  expect(await panel.locator("dd").allTextContents()).toEqual([
    "cpus=0.5, memory=64MiB",
    expect.stringMatching(/^cpus=0\.5( \[\d+\])?, memory=64 MiB$/),
  ]);
  expect(await panel.locator(".attempts li").textContent()).toMatch(
    /on anna.*Peak memory [\d.]+ [KM]iB \(requested 64MiB\) · CPU time \d+ ms.*\(requested 0\.5\)/,
  );
  await checkLooks(page, "panel-attempts");
  await page.goBack();
  await panel.waitFor({ state: "detached" });
  await page.goto(`${page.url()}?step=missing`);
  await panel.getByText('this plan has no step "missing"').waitFor();
  expect(faults).toEqual([]);
});

test("the panel works by keyboard, and leaves its step in view on a phone", async () => {
  const { page } = await show("", { viewport: { width: 390, height: 800 } });
  const focused = () => page.evaluate(() => document.activeElement?.ariaLabel ?? document.activeElement?.textContent);
  await boxOf(page, "convert").focus();
  await page.keyboard.press("Tab");
  await page.keyboard.press("Shift+Tab");
  await page.keyboard.press("Enter");
  await panelOf(page).locator(".line").first().waitFor();
  expect(await focused()).toBe("Selected step");
  expect(await isSelectionVisible(page)).toBe(true);
  if (process.env.HIVE_SCREENSHOTS)
    await page.screenshot({ path: `${process.env.HIVE_SCREENSHOTS}/panel-opened-phone.png` });
  await panelOf(page).getByRole("button", { name: "Rerun from here" }).click();
  await page.getByRole("dialog").waitFor();
  await page.keyboard.press("Escape");
  await page.getByRole("dialog").waitFor({ state: "hidden" });
  expect(page.url()).toContain("step=convert");
  await page.keyboard.press("Escape");
  await expect.poll(focused).toMatch(/^convert: failed/);
  expect(await panelOf(page).count()).toBe(0);
});

test("an array shows its counts, and its items open from the panel and from By worker", async () => {
  const { page, faults } = await show();
  await page.getByRole("button", { name: "clean ×3: 3 completed" }).click();
  await panelOf(page).getByRole("link", { name: '"south"' }).waitFor();
  await checkLooks(page, "panel-array");
  await panelOf(page).getByRole("link", { name: '"south"' }).click();
  await panelOf(page).locator(".line", { hasText: "cleaned south" }).waitFor();
  expect(await page.locator(".node.chosen").textContent()).toMatch(/^clean/);
  await panelOf(page).getByRole("button", { name: "Rerun from here" }).click();
  await page
    .getByRole("dialog")
    .getByRole("row", { name: /^clean run/ })
    .waitFor();
  await page.getByRole("button", { name: "Back" }).click();
  await page.getByRole("button", { name: "Close the panel" }).click();

  await page.getByRole("tab", { name: "By worker" }).click();
  await page.getByText(/^3 steps and 3 items in/).waitFor();
  const item = await until("a bar of an item", () => findItemBar(page));
  await page.mouse.click(item.x, item.y);
  await panelOf(page)
    .getByRole("heading", { name: `${item.name} completed` })
    .waitFor();
  expect(faults).toEqual([]);
});

test("a sub-plan opens inside its step, and finally is drawn last", async () => {
  const { page, faults } = await show();
  await boxOf(page, "enrich").click();
  await boxOf(page, "score").click();
  await page.reload();
  await panelOf(page).locator(".line", { hasText: "scored" }).waitFor();
  await panelOf(page).getByRole("link", { name: "enrich" }).waitFor();
  await boxOf(page, "score").waitFor();
  expect(new URL(page.url()).pathname).toBe(`/plans/${plan}`);
  const lefts = await Promise.all(
    ["fetch", "geocode", "score", "convert", "publish", "tidy"].map(
      async (name) => (await boxOf(page, name).boundingBox())?.x ?? Number.NaN,
    ),
  );
  expect(lefts.every((left, at) => at === 0 || left > lefts[at - 1])).toBe(true);
  await checkLooks(page, "panel-sub-plan");
  await panelOf(page).getByRole("button", { name: "Rerun from here" }).click();
  await page
    .getByRole("dialog")
    .getByRole("row", { name: /^enrich run/ })
    .waitFor();
  await page.getByRole("button", { name: "Back" }).click();
  await page.getByRole("button", { name: "Sub-plan of enrich" }).click();
  await boxOf(page, "score").waitFor({ state: "detached" });
  expect(faults).toEqual([]);
});

test("the offline report draws arrays, finally, items and colored logs", async () => {
  const file = join(system.folder, "report.html");
  execFileSync(join(programs, "hivectl"), ["report", plan, "-o", file], {
    env: { ...process.env, HIVE_ENDPOINT: system.node.endpoint },
  });
  const page = await browser.newPage();
  const faults: string[] = [];
  page.on("pageerror", (fault) => faults.push(String(fault)));
  page.on("request", (request) => request.url().startsWith("file:") || faults.push(request.url()));
  await page.goto(`file://${file}`);
  await page.getByRole("img", { name: "clean ×3: 3 completed" }).waitFor();
  await page.locator(".finally").waitFor();
  await page.locator(".ansi-color", { hasText: "ERROR" }).waitFor();
  await checkLooks(page, "report");
  await page.getByRole("tab", { name: "By worker" }).click();
  await page.getByText(/^3 steps and 3 items in/).waitFor();
  await page.getByRole("tab", { name: "Work", exact: true }).click();
  await page.getByRole("row", { name: /^clean\s+3$/ }).waitFor();
  expect(faults).toEqual([]);
  await page.close();
});

test("the offline report shows warnings, and says which steps were cached", async () => {
  const [source, file] = [join(system.folder, "cached.yaml"), join(system.folder, "cached.html")];
  writeFileSync(source, `steps: [{name: read, cache: true, run: "wc ${source}"}]\n`);
  const env = { ...process.env, HIVE_ENDPOINT: system.node.endpoint };
  const ctl = (...words: string[]) => execFileSync(join(programs, "hivectl"), words, { env, stdio: "pipe" }).toString();
  ctl("plan", "submit", "--wait", source);
  ctl("report", JSON.parse(ctl("plan", "submit", "--wait", "-o", "json", source)).id, "-o", file);
  const page = await browser.newPage();
  await page.goto(`file://${file}`);
  await page.getByText(/^Warning: step "read".* the cache does not notice changes/).waitFor();
  await page.getByRole("img", { name: "read: cached" }).waitFor();
  await page.getByRole("tab", { name: "Steps" }).click();
  await page.getByRole("row", { name: /^read .*cached$/ }).waitFor();
  await page.close();
});

test("a new user finds why last night's run failed, searches its log, and reruns it from that step with a changed parameter", async () => {
  const { page, faults } = await visit(browser, system.node.http);
  await page
    .getByRole("region", { name: "Needs attention" })
    .getByRole("link", { name: "nightly-sales" })
    .first()
    .click();
  await page.getByRole("heading", { name: "1 step failed" }).waitFor();
  await page.getByRole("link", { name: "convert", exact: true }).click();
  await page.getByLabel("Search the log").fill("error");
  expect(await page.locator(".line:has(mark.current)").textContent()).toBe(
    "ERROR unknown currency EURO, expected EUR\n",
  );
  await checkLooks(page, "panel-log");
  await page.getByRole("button", { name: "Rerun from here" }).click();
  await page.getByLabel(/^currency.*The currency of the report/).fill("EUR");
  await page.getByText("A new plan runs 3 steps and reuses 3.").waitFor();
  await page.getByRole("button", { name: "Start the rerun" }).click();
  const rerun = await ended(await nextPlan(page));
  expect([rerun.status.state, rerun.spec.arguments]).toEqual(["completed", { currency: "EUR", days: 7 }]);
  await panelOf(page).getByRole("heading", { name: "convert completed" }).waitFor();
  await boxOf(page, "fetch").click();
  await panelOf(page).getByText("This step took its result from an earlier run").waitFor();
  expect(faults).toEqual([]);
});

test("Run again repeats every step with the same parameters", async () => {
  const { page } = await show("?step=publish");
  await page.getByRole("button", { name: "Run again" }).click();
  await page.getByText("A new plan runs 6 steps and reuses 0.").waitFor();
  await page.getByRole("button", { name: "Start the rerun" }).click();
  expect((await ended(await nextPlan(page))).spec.arguments).toEqual({ currency: "EURO", days: 7 });
});
