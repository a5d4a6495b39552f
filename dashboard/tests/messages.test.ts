// Streams, published state, requests and successors on a task's page.
import type { Browser, Page } from "playwright-core";
import { afterAll, afterEach, beforeAll, expect, test } from "vitest";
import { costMax } from "../src/messages/transcript";
import { launch, open } from "./browser";
import { checkLooks } from "./looks";
import { System, until, workflowOffer } from "./node";

let system: System;
let browser: Browser;
let page: Page;
let faults: string[];

beforeAll(async () => {
  [system, browser] = await Promise.all([System.start(), launch()]);
  ({ page, faults } = await open(browser, `${system.node.http}/cluster`));
  const { secret } = await post<{ secret: string }>("/tokens", { name: "looker", role: "reader" });
  await page.evaluate((token) => sessionStorage.setItem("hive-token", token), secret);
});
afterEach(() => expect(faults).toEqual([]));
afterAll(async () => {
  await browser?.close();
  await system?.stop();
});

/** JSON that JavaScript would change. It replaces the value "EXACT" in reports. */
const exact = '{"b":1.50,"1":12345678901234567890}';
const post = <T>(path: string, body: unknown) => system.node.api<T>("POST", path, body);
const show = (id: string) => page.goto(`${system.node.http}/tasks/${id}`);
const key = (kind: string, name: string, count = 1) => ({ kind, name, count });
const emit = (name: string, values: unknown[], first_index = 0, try_number = 1) => ({
  emit: { step: key("step", name), values, first_index, try_number },
});
const publish = (published: Record<string, unknown>) => ({
  record: {},
  journal: { published: Object.entries(published).map(([name, value]) => ({ name, value })) },
});
const texts = () => page.locator(".stream pre").allTextContents();
const shows = (...wanted: string[]) => expect.poll(texts).toEqual(wanted);
const picture = (name: string) => process.env.HIVE_SCREENSHOTS && checkLooks(page, name);

/** Plays a worker that starts the next attempt of this type. Returns a function that sends its reports. */
async function startAttempt(type: string) {
  const { session_id } = await post<{ session_id: string }>("/sessions", {
    name: type,
    slots: 1,
    ...workflowOffer(type),
  });
  const [{ task_id, attempt }] = (
    await post<{ tasks: { task_id: string; attempt: number }[] }>(`/sessions/${session_id}/claim?wait=20s`, {
      running: [],
    })
  ).tasks;
  const report = async (...reports: object[]) => {
    const body = JSON.stringify({ reports: reports.map((one) => ({ task_id, attempt, ...one })) }).replaceAll(
      '"EXACT"',
      exact,
    );
    const answer = await (
      await fetch(`${system.node.http}/api/v1/sessions/${session_id}/reports`, { method: "POST", body })
    ).json();
    expect(
      answer.items?.filter((one: { status?: object }) => one.status),
      JSON.stringify(answer),
    ).toEqual([]);
  };
  await report({ started: {} });
  return Object.assign(report, { leave: () => system.node.api("DELETE", `/sessions/${session_id}`) });
}

async function startTask(type: string) {
  const { task_id: id } = await post<{ task_id: string }>("/tasks", { type });
  return { id, report: await startAttempt(type) };
}

/** Collects the headers and URLs of the page's reads of streams and published state. */
function watchReads() {
  const reads: { url: string; authorization?: string }[] = [];
  page.on("request", (request) => {
    if (/\/(stream|published)\b|with_payload=false/.test(request.url()))
      reads.push({ url: request.url(), authorization: request.headers().authorization });
  });
  return reads;
}

test("a stream and published state appear as text, grow, lose a retracted try, and resume without doubling", async () => {
  const { id, report } = await startTask("chat");
  await report({ record: { key: key("step", "plan"), step: { outcome: "completed", value: 1 } } });
  const reads = watchReads();
  await show(id);
  await page.getByRole("table", { name: "Journal" }).waitFor();
  await report(
    emit("search", ["EXACT", { found: 2 }]),
    emit("answer", ["A wrong ", "answer"]),
    publish({ status: "<b>thinking</b>", usage: "EXACT" }),
  );
  const found = `${exact}\n{"found":2}\n`;
  await shows(found, "A wrong answer");
  const values = () => page.locator(".published pre").allTextContents();
  await expect.poll(values).toEqual(["<b>thinking</b>", '{\n  "b": 1.50,\n  "1": 12345678901234567890\n}']);

  await report(emit("answer", ["Use <b>", "bold</b>"], 0, 2));
  await shows(found, "Use <b>bold</b>");
  await page.getByText("The output of 1 try was retracted.").waitFor();

  await page.context().setOffline(true);
  await report(
    emit("answer", [" text"], 2, 2),
    publish({ status: "writing", usage: null, history: "x".repeat(30_000) }),
  );
  await page.getByText("The node is not responding.").first().waitFor();
  await page.context().setOffline(false);
  await shows(found, "Use <b>bold</b> text");
  await expect.poll(values).toEqual(["writing"]);
  await checkLooks(page, "stream");
  await page.getByRole("button", { name: "Show 30,002 characters" }).click();
  await expect.poll(values).toEqual(["x".repeat(30_000), "writing"]);

  await report(
    { record: { key: key("step", "answer"), step: { outcome: "completed", value: 1, try_number: 2 } } },
    { completed: {} },
  );
  await shows("Use <b>bold</b> text");
  expect(reads.filter((one) => !one.authorization || one.url.includes("wait="))).toEqual([]);
});

test("a reader whose place is no longer kept starts again at the oldest item", async () => {
  const { id, report: first } = await startTask("entity");
  await first(emit("say", ["one"]));
  await show(id);
  await shows("one");
  await page.route("**/stream?*", (route) => route.abort());
  let report = first;
  for (const [word, index] of [
    [" more", 1],
    ["two", 0],
    ["three", 0],
  ] as const) {
    await report(
      emit("say", [word], index),
      { record: { key: key("step", "say"), step: { outcome: "completed", value: 1 } } },
      { restarted: {} },
    );
    await report.leave();
    if (word !== "three") report = await startAttempt("entity");
  }
  await page.unroute("**/stream?*");
  await shows("two", "three");
  await page.getByText("no longer keeps the oldest 2 items").waitFor();
});

test("a long stream shows its beginning, and on request its end", async () => {
  const { id, report } = await startTask("long");
  const line = (at: number) => `line ${at} ${"word ".repeat(200)}\n`;
  await report(
    emit(
      "write",
      Array.from({ length: 700 }, (_, at) => line(at)),
    ),
  );
  await show(id);
  const skip = page.getByRole("button", { name: "Skip to the end" });
  await skip.waitFor();
  expect((await texts())[0].startsWith(line(0) + line(1))).toBe(true);
  await skip.click();
  await page.getByText("Showing only the end").waitFor();
  await report(emit("write", ["!"], 700));
  await until("the end", async () => (await texts())[0].endsWith(`${line(698)}${line(699)}!`));
  expect((await texts())[0].length).toBeLessThanOrEqual(costMax);
  await until("the view to follow", () =>
    page.locator(".stream").evaluate((box) => box.scrollHeight - box.scrollTop - box.clientHeight < 4),
  );
  expect(await page.getByLabel("Explanation").textContent()).not.toContain("hivectl");
  await picture("long-stream");
});

test("a request leads to its reply, and a task to its successor and its dropped signals", async () => {
  const send = (fields: object) => post<{ task_id: string }>("/signals", { unique_key: "cart:7", value: 1, ...fields });
  const start = { type: "cart" };
  const { task_id: id } = await send({ name: "add", is_request: true, start });
  const report = await startAttempt("cart");
  await report({ record: { key: key("step", "add.reply:1"), reply: { request: key("signal", "add"), value: 3 } } });
  await send({ name: "add", start });
  await send({ name: "typo" });
  await report({ completed: {} });
  await page.goto("about:blank"); // the previous test's page still sends requests
  const reads = watchReads();
  await show(id);
  const journal = page.getByRole("table", { name: "Journal" });
  await journal.getByRole("cell", { name: "reply", exact: true }).waitFor();
  expect(await journal.getByRole("cell", { name: "request", exact: true }).count()).toBe(1);
  await journal.getByRole("button", { name: "add", exact: true }).click();
  await page.getByLabel("Entry add", { exact: true }).getByRole("button", { name: "add.reply:1" }).click();
  await page.getByLabel("Entry add.reply:1").getByRole("button", { name: "add", exact: true }).waitFor();
  await picture("request");
  await page.getByRole("link", { name: "its successor" }).click();
  await page.getByRole("link", { name: "its predecessor" }).click();
  await page.getByRole("link", { name: "1 signal", exact: true }).click();
  await page.getByText("signals not taken (typo: 1)").waitFor();
  expect(reads).toEqual([]);
});
