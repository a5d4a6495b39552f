import type { Browser } from "playwright-core";
import { afterAll, beforeAll, expect, test } from "vitest";
import { launch, open } from "./browser";
import { System, until } from "./node";
import { isShort } from "./run_length";

const count = Number(process.env.HIVE_STEPS ?? (isShort ? 2_000 : 20_000));
let system: System;
let browser: Browser;

beforeAll(async () => void ([system, browser] = await Promise.all([System.start(), launch()])));
afterAll(async () => {
  await browser?.close();
  await system?.stop();
});

test("a plan of very many steps can be looked at while it runs", async () => {
  // Steps without a type need no worker: they complete by themselves. One in 100 waits for somebody.
  const steps = Array.from({ length: count }, (_, at) => ({ name: `part-${at}`, needs: at < 100 ? [] : [`part-${at - 100}`], ...(at % 100 === 99 ? { wait: { is_approval: true } } : {}) }));
  const { plan_id } = await system.node.api<{ plan_id: string }>("POST", "/plans", { document: { name: "large", steps } });
  const { page, faults } = await open(browser, `${system.node.http}/plans/${plan_id}`);
  await page.getByText("Similar steps are grouped").waitFor();
  const boxes = await page.locator(".node").count();
  expect(boxes).toBeGreaterThan(0);
  expect(boxes).toBeLessThanOrEqual(500);
  await until("the steps", async () => (await page.locator(".quiet", { hasText: "completed" }).first().textContent())?.includes((count * 0.99).toLocaleString("en-US")), 100_000);
  await page.locator(".node").first().click();
  await page.locator(".cells canvas").waitFor();
  await page.getByRole("tab", { name: "Steps" }).click();
  await page.getByPlaceholder("contains…").fill(`part-${count - 1}`);
  await page.getByRole("link", { name: `part-${count - 1}`, exact: true }).click();
  await page.getByRole("heading", { name: `part-${count - 1}` }).waitFor();
  // Only what is in view is in the document, however long the list is.
  await page.goto(`${system.node.http}/plans/${plan_id}?tab=steps`);
  await page.getByRole("table").waitFor();
  expect(await page.getByRole("table").getAttribute("aria-rowcount")).toBe(String(count + 1));
  expect(await page.getByRole("row").count()).toBeLessThan(100);
  expect(faults).toEqual([]);
});
