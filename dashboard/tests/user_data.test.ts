// What users put in comes out unchanged, and their text cannot rearrange a page.
import type { Browser } from "playwright-core";
import { afterAll, beforeAll, expect, test } from "vitest";
import { indentJson, parseResponse } from "../src/api/json";
import { findBarriers, launch, visit } from "./browser";
import { System, until } from "./node";

let system: System;
let browser: Browser;

beforeAll(async () => {
  [system, browser] = await Promise.all([System.start(), launch()]);
  system.startWorker("worker", 4);
});
afterAll(async () => {
  await browser?.close();
  await system?.stop();
});

const show = (path: string) => visit(browser, system.node.http + path);
const create = async (spec: unknown) => (await system.node.api<{ task_id: string }>("POST", "/tasks", spec)).task_id;
const read = (id: string) =>
  system.node.api<{ status: { state: string }; items?: { completed: number } }>("GET", `/tasks/${id}`);

async function submitApproval(approvers: string[]) {
  const ask = { name: "ask", task: { title: "Drop the table orders_old?" }, wait: { is_approval: true, approvers } };
  const document = { parameters: [{ name: "version" }], arguments: { version: "2.20" }, steps: [ask] };
  return (await system.node.api<{ plan_id: string }>("POST", "/plans", { document })).plan_id;
}

test("users' JSON is kept as text, and other fields of the same name are not", () => {
  const payload = '{"2":1.10,"1":[],"x":{"payload":18446744073709551617}}';
  const task = `{"item":1e400,"spec":{"payload":${payload},"labels":{"payload":"a"}}}`;
  const expected = { item: "1e400", spec: { payload, labels: { payload: "a" } } };
  expect(parseResponse(task)).toEqual(expected);
  expect(parseResponse(`{"tasks":[${task}]}`)).toEqual({ tasks: [expected] });
  expect(indentJson(payload)).toBe(
    '{\n  "2": 1.10,\n  "1": [],\n  "x": {\n    "payload": 18446744073709551617\n  }\n}',
  );
});

test("the task page shows large and long numbers digit for digit", async () => {
  const body = '{"type":"exact","payload":{"id":18446744073709551617,"price":0.10000000000000000000001}}';
  const { task_id } = await (await fetch(`${system.node.http}/api/v1/tasks`, { method: "POST", body })).json();
  const { page } = await show(`/tasks/${task_id}`);
  expect(await page.locator("pre").first().textContent()).toBe(
    '{\n  "id": 18446744073709551617,\n  "price": 0.10000000000000000000001\n}',
  );
});

test.each(["report \u202efdp.exe", "\u2069\u202ereport", "\u05d3\u05d5\u05d7 1"])(
  "the title %j leaves the state badge in its place",
  async (title) => {
    const { page } = await show(`/tasks/${await create({ type: "nobody", title })}`);
    await page.locator("h1 .queued").waitFor();
    const lefts = await page.evaluate(() => {
      const leftOf = (node: Node, from: number) => {
        const range = document.createRange();
        range.setStart(node, from);
        range.setEnd(node, from + 1);
        return range.getBoundingClientRect().left;
      };
      const [heading, badge] = ["h1", "h1 .state"].map(
        (name) =>
          document.createTreeWalker(document.querySelector(name) as Node, NodeFilter.SHOW_TEXT).nextNode() as Node,
      );
      return [leftOf(heading, 0), leftOf(badge, 0), leftOf(badge, 5)];
    });
    expect(lefts).toEqual([...lefts].sort((left, right) => left - right));
    expect(await page.locator("h1").textContent()).not.toContain("\u202e");
  },
);

test("an approval shows its question and parameters, and asks before it answers", async () => {
  const plan = await submitApproval([]);
  const { page, faults } = await show(`/plans/${plan}`);
  await page.getByRole("button", { name: "Approve" }).click();
  const dialog = page.getByRole("dialog");
  await dialog.waitFor();
  expect(await dialog.textContent()).toMatch(/Drop the table orders_old\?.*"version": "2\.20"/s);
  expect(await findBarriers(page)).toEqual([]);
  expect((await read(plan)).status.state).toBe("running");
  await dialog.getByRole("button", { name: "Approve" }).click();
  await page.locator("h1 .completed").waitFor();
  expect(faults).toEqual([]);
});

test("an approval offers no buttons to a caller who may not answer it", async () => {
  const { page } = await show(`/plans/${await submitApproval(["release"])}`);
  for (const next of [() => page.getByRole("link", { name: "ask", exact: true }).first().click(), () => {}]) {
    await page.getByText("You are not allowed to answer it.").waitFor();
    expect(await page.locator(".ask").textContent()).toContain(
      "waiting for approval by release.Drop the table orders_old?",
    );
    expect(await page.getByRole("button", { name: /Approve|Reject/ }).count()).toBe(0);
    await next();
  }
});

test("a completed array counts and links its failed items, and retries just those", async () => {
  const script = `test "$HIVE_ITEM" != 2 || ! mkdir ${system.folder}/failed-once`;
  const id = await create({
    type: "process",
    payload: { script },
    retry: { max_attempts: 1 },
    fan_out: { items: [1, 2, 3], max_failures: 1 },
  });
  await until("the array's end", async () => (await read(id)).status.state === "completed");
  const { page, faults } = await show(`/tasks/${id}`);
  await page.getByRole("img", { name: "2 completed, 1 failed", exact: true }).waitFor();
  await page.getByRole("list", { name: "Failed items" }).getByRole("link", { name: "item 2" }).waitFor();
  await page.getByRole("button", { name: "Retry failed items" }).click();
  await until("the retried item", async () => (await read(id)).items?.completed === 3);
  expect(faults).toEqual([]);
});

test("a completed plan retries its failed items", async () => {
  const task = {
    type: "process",
    payload: { script: `! mkdir ${system.folder}/item-$HIVE_ITEM` },
    retry: { max_attempts: 1 },
    fan_out: { items: [1], max_failures: 1 },
  };
  const { plan_id, first_step_task_id } = await system.node.api<Record<string, string>>("POST", "/plans", {
    document: { steps: [{ name: "each", task }] },
  });
  const { page } = await show(`/plans/${plan_id}`);
  await page.getByRole("button", { name: "Retry failed items" }).click();
  await page.getByRole("dialog").getByRole("button", { name: "Retry failed items" }).click();
  await until("the retried item", async () => (await read(first_step_task_id)).items?.completed === 1);
});

test("the task page shows the description, stage and annotations, and the list filters by stage", async () => {
  const id = await create({ type: "nobody", title: "Review", description: "Read it <b>twice</b>." });
  await system.node.api("PATCH", `/tasks/${id}`, { stage: "review_pending", annotations: { owner: "qa" } });
  const { page } = await show("/tasks?stage=review_pending");
  await page.getByText("1 task loaded").waitFor();
  await page.getByRole("link", { name: "Review" }).click();
  for (const text of ["Read it <b>twice</b>.", "review_pending", "owner=qa"])
    await page.getByText(text, { exact: true }).waitFor();
});
