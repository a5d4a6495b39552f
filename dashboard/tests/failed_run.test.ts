// A scheduled run that fails inside a sub-plan, with long names and long, colored error messages.
import type { Browser } from "playwright-core";
import { afterAll, beforeAll, expect, test } from "vitest";
import { launch, visit } from "./browser";
import { System, until } from "./node";

const name = `import_${"customer_".repeat(5)}orders`;
const text = `name: ${name}
params: {batch: 5000}
steps:
  - {name: lint, allow_failure: true, retry: {max_attempts: 1}, run: "seq -s , 200 >&2; exit 1"}
  - name: region
    needs: lint
    plan:
      steps:
        - name: load
          retry: {max_attempts: 1}
          run: printf '\\033[31mERROR\\033[0m out of memory\\n' >&2; exit 1
`;

let system: System;
let browser: Browser;
let plan: string;

const show = (path: string, width = 1280) =>
  visit(browser, `${system.node.http}/${path}`, { viewport: { width, height: 600 } });

/** Starts a plan, and returns its id when it has ended. */
async function ended(path: string, body: object) {
  const { plan_id: id } = await system.node.api<{ plan_id: string }>("POST", path, body);
  await until(
    id,
    async () => (await system.node.api<{ status: { finished_at?: string } }>("GET", `/tasks/${id}`)).status.finished_at,
  );
  return id;
}

beforeAll(async () => {
  [system, browser] = await Promise.all([System.start(), launch()]);
  const { node } = system;
  system.startWorker("anna", 1);
  await node.api("POST", "/definitions", { file: { name: "import.yaml", text } });
  await node.api("POST", "/schedules", {
    spec: { name: "nightly", cron: ["0 2 1 1 *"], definition: { name, arguments: { batch: 9000 } } },
  });
  await node.api("POST", "/schedules/nightly/trigger", {});
  plan = await until(
    "the failed run",
    async () =>
      (await node.api<{ plans: { id: string }[] }>("GET", `/plans?state=failed&name_contains=${name}`)).plans.at(-1)
        ?.id,
  );
});
afterAll(async () => {
  await browser?.close();
  await system?.stop();
});

test("errors are shown without color codes, and long names fit a phone", async () => {
  const { page } = await show("", 390);
  for (const path of ["", "tasks?view=errors", `plans/${plan}`]) {
    await page.goto(`${system.node.http}/${path}`);
    await page.getByText("exit code 1: ERROR out of memory").first().waitFor();
    expect(await page.locator("main").textContent(), path).not.toContain("\x1b");
    expect(await page.evaluate(() => document.documentElement.scrollWidth), path).toBeLessThanOrEqual(390);
  }
});

test("a failed sub-plan stays in view, and leads to the log of the step that failed in it", async () => {
  const { page, faults } = await show(`plans/${plan}?step=region`);
  const panel = page.getByRole("complementary", { name: "Selected step" });
  await page.getByRole("heading", { name: "2 steps failed" }).waitFor();
  expect(
    await page.locator(".node.chosen").evaluate((node) => node.getBoundingClientRect().bottom),
  ).toBeLessThanOrEqual(600);
  expect(await page.getByRole("img", { name: /^Steps: / }).isVisible()).toBe(true);
  await panel.getByRole("link", { name: "load", exact: true }).click();
  await panel.locator(".line", { hasText: "ERROR out of memory" }).waitFor();
  await page.locator(".node.chosen", { hasText: /^load/ }).waitFor();
  expect(faults).toEqual([]);
});

test("a run leads to its schedule, which shows its parameters and time zone", async () => {
  const { page } = await show(`plans/${plan}`);
  await page.getByRole("link", { name: "schedule nightly" }).click();
  await page.getByText("0 2 1 1 * (UTC)").waitFor();
  expect(await page.getByRole("region", { name: "Parameters" }).locator("code").allTextContents()).toEqual([
    "batch = 9000",
  ]);
});

test("the rerun form says that the definition has a newer version, and what a number field takes", async () => {
  await system.node.api("POST", "/definitions", { file: { name: "import.yaml", text: text.replace("5000", "500") } });
  const { page } = await show(`plans/${plan}?step=region`);
  await page.getByRole("button", { name: "Rerun from here" }).click();
  expect(await page.getByRole("note").textContent()).toBe(
    `A rerun uses version 1, as this run did. To use version 2, start a run of ${name}.`,
  );
  await page.getByLabel(/^batch/).fill("1,000");
  await page.getByText("batch: enter a whole number, such as 100.").waitFor();
});

test("the graph of a rerun marks the steps that it reused", async () => {
  const steps = `steps: [{name: a, run: "true"}, {name: b, needs: a, run: "true"}, {name: joined, needs: b}]`;
  const first = await ended("/plan_files", { file: { name: "again.yaml", text: `name: again\n${steps}` } });
  const { page } = await show(`plans/${await ended(`/plans/${first}/reruns`, { from_steps: ["b"] })}`);
  await page.locator(".node.completed", { hasText: "joined" }).waitFor();
  expect(await page.locator(".node.reused title").allTextContents()).toEqual(["a: reused, completed"]);
});

test("a successful rerun clears the run, its failed reruns and its error from the overview", async () => {
  const steps = `params: {code: 3}\nsteps: [{name: a, retry: {max_attempts: 1}, run: "exit \${{ params.code }}"}]`;
  const run = (code: number) =>
    ended("/plan_files", { file: { name: "billing.yaml", text: `name: billing\n${steps}` }, arguments: { code } });
  const rerun = (id: string, code: number) => ended(`/plans/${id}/reruns`, { all: true, arguments: { code } });
  const first = await run(3);
  await rerun(first, 3);
  await run(0); // another run repairs nothing
  const { page } = await show("");
  const item = (text: string) => page.getByLabel("Needs attention").locator("li", { hasText: text });
  await item("billing failed 2 times").waitFor();
  expect(await item("billing").count()).toBe(1);
  await rerun(first, 0);
  await page.reload();
  await page.locator('[aria-label="Needs attention"][aria-busy="false"]').waitFor();
  expect([await item("billing").count(), await item(`${name} failed`).count()]).toEqual([0, 1]);
  await rerun(first, 3);
  await page.reload();
  await item("billing failed.").waitFor();
});
