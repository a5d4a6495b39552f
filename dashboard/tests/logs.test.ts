// The log viewer, in a browser. HIVE_LOG_MIB=256 tries the largest log that a node can keep.
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type { Browser, Page } from "playwright-core";
import { afterAll, beforeAll, expect, test } from "vitest";
import { launch, visit } from "./browser";
import { checkLooks } from "./looks";
import { Node, System, until } from "./node";

const logBytesMax = Number(process.env.HIVE_LOG_MIB ?? 3) << 20;
const system = new System();
let browser: Browser;

beforeAll(async () => {
  system.nodes.push(
    new Node(join(system.folder, "node"), ["--listen", "127.0.0.1:0", "--set", `tasks.log_bytes_max=${logBytesMax}`]),
  );
  [browser] = await Promise.all([launch(), system.node.start()]);
  system.startWorker("writer", 2);
});
afterAll(async () => {
  await browser?.close();
  await system.stop();
});

const run = async (script: string, max_attempts = 1) =>
  (
    await system.node.api<{ task_id: string }>("POST", "/tasks", {
      type: "process",
      payload: { script },
      retry: { max_attempts, backoff_initial_ms: 1 },
    })
  ).task_id;
const ended = (id: string) => system.node.api("GET", `/tasks/${id}?wait=100s`);
const show = (id: string) => visit(browser, `${system.node.http}/tasks/${id}`);
const showsLines = (page: Page, lines: string[]) =>
  expect
    .poll(async () => (await page.locator(".line").allTextContents()).map((one) => one.trimEnd()).sort())
    .toEqual(lines.toSorted());

/** Waits until the element is within the scrolled part of the log. */
const inView = (page: Page, selector: string, text: string) =>
  page.waitForFunction(
    ([name, wanted]) => {
      const log = document.querySelector(".log")?.getBoundingClientRect();
      const box = [...document.querySelectorAll(name)]
        .find((one) => one.textContent?.includes(wanted))
        ?.getBoundingClientRect();
      return log && box && box.top >= log.top && box.bottom <= log.bottom;
    },
    [selector, text],
  );

test("a log has colors, timestamps, a search, filters by attempt and stream, and a download", async () => {
  const id = await run(
    `printf '\\033[32mok\\033[0m \\033[97;41m%s\\033[0m\\n' "$HIVE_ATTEMPT"; echo "<i>Refused</i> $HIVE_ATTEMPT" >&2; exit 75`,
    2,
  );
  await ended(id);
  const { page, faults } = await show(id);
  await showsLines(page, ["ok 1", "<i>Refused</i> 1", "ok 2", "<i>Refused</i> 2"]);
  expect(await page.locator(".log .heading").allTextContents()).toEqual(["Attempt 1", "Attempt 2"]);
  const [, , hue] = (
    await page
      .locator(".ansi-color", { hasText: "ok" })
      .first()
      .evaluate((one) => getComputedStyle(one).color)
  ).split(" ");
  expect(Number.parseFloat(hue), "the hue of green").toBeCloseTo(142.5, 0);

  await page.getByLabel("Search the log").fill("refused");
  await page.getByText("1 of 2", { exact: true }).waitFor();
  await page.keyboard.press("Enter");
  await page.locator(".line", { hasText: "</i> 2" }).locator("mark.current").waitFor();
  await page.getByLabel("Timestamps").check();
  await page.locator(".line time").nth(3).waitFor();
  expect(await page.locator(".line").first().textContent()).toMatch(/^\d\d:\d\d:\d\d\.\d{3} /);
  await checkLooks(page, "log");
  await page.getByLabel("Timestamps").uncheck();

  await page.getByLabel("Attempt", { exact: true }).selectOption("1");
  await showsLines(page, ["ok 1", "<i>Refused</i> 1"]);
  await page.getByLabel("Stream").selectOption("stdout");
  await showsLines(page, ["ok 1"]);
  await page.getByText("No matches").waitFor();

  const [download] = await Promise.all([
    page.waitForEvent("download"),
    page.getByRole("link", { name: "Download" }).click(),
  ]);
  expect(download.suggestedFilename()).toBe(`${id}.log`);
  expect(readFileSync(await download.path(), "utf8")).toContain("\x1b[32mok\x1b[0m \x1b[97;41m2\x1b[0m\n");
  expect(faults).toEqual([]);
});

test("a running task's log follows its end, unless the reader has scrolled up", async () => {
  const gate = (name: string) => `until [ -e ${system.folder}/${name} ]; do sleep 0.05; done`;
  const id = await run(
    `seq -f 'row %g.' 100; ${gate("second")}; seq -f 'row %g.' 101 200; ${gate("third")}; seq -f 'row %g.' 201 1000; ${gate("never")}`,
  );
  const { page, faults } = await show(id);
  await inView(page, ".line", "row 100.");
  writeFileSync(join(system.folder, "second"), "");
  await inView(page, ".line", "row 200.");
  await page.locator(".log").hover();
  await page.mouse.wheel(0, -100_000);
  await inView(page, ".line", "row 1.");
  writeFileSync(join(system.folder, "third"), "");
  await page.locator(".log-download", { hasText: "8.7 KiB" }).waitFor();
  await inView(page, ".line", "row 1.");
  await page.getByRole("button", { name: "Follow" }).click();
  await inView(page, ".line", "row 1000.");
  writeFileSync(join(system.folder, "never"), "");
  expect(faults).toEqual([]);
});

const row = (number: number) => `row ${String(number).padStart(9, "0")}`;

/** Plays a worker that logs at least `count` lines of 64 bytes. hive-worker would send only the first 8 MiB. */
async function writeRows(count: number): Promise<string> {
  const post = <T>(path: string, body: object) => system.node.api<T>("POST", path, body);
  const { task_id } = await post<{ task_id: string }>("/tasks", { type: "verbose" });
  const { session_id } = await post<{ session_id: string }>("/sessions", {
    name: "verbose",
    slots: 1,
    task_types: ["verbose"],
  });
  await post(`/sessions/${session_id}/claim?wait=20s`, { running: [] });
  const report = (one: object) =>
    post(`/sessions/${session_id}/reports`, { reports: [{ task_id, attempt: 1, ...one }] });
  await report({ started: {} });
  for (let first = 1; first <= count; first += 1_024) {
    await report({
      log: {
        stream: "stdout",
        data: Array.from({ length: 1_024 }, (_, at) => `${row(first + at).padEnd(63, " x")}\n`).join(""),
      },
    });
    if (first % 65_536 === 1) await post(`/sessions/${session_id}/heartbeat`, { running: [{ task_id, attempt: 1 }] });
  }
  await report({ completed: {} });
  return task_id;
}

test("of a large log the end comes first, the rest on request, and only a window of it is drawn", async () => {
  const kept = logBytesMax / 64;
  const id = await writeRows(kept + 1);
  const { page, faults } = await show(id);
  await inView(page, ".line", row(kept));
  await page.getByText("The node dropped a part of the output").waitFor();
  await page.getByLabel("Search the log").fill(row(5_000));
  await page.getByText("No matches").waitFor();
  await page.getByRole("button", { name: "Load the whole log" }).click();
  await page.getByText("1 of 1", { exact: true }).waitFor({ timeout: 100_000 });
  await inView(page, "mark.current", row(5_000));
  expect(await page.locator(".line", { hasText: row(5_000) }).getAttribute("data-number")).toBe("5000");

  // Scrolling by 100 lines at a time moves the window along without a jump.
  const topLine = () =>
    page
      .locator(".log")
      .evaluate((log) =>
        Number(
          [...log.querySelectorAll<HTMLElement>(".line")].find((one) => one.offsetTop >= log.scrollTop)?.dataset.number,
        ),
      );
  for (const lines of [100, 100, 100, 100, 100, -100, -100, -100, -100, -100]) {
    const before = await topLine();
    await page.locator(".log").evaluate(async (log, count) => {
      log.scrollTop += count * (log.querySelector(".line")?.getBoundingClientRect().height ?? 0);
      for (let frame = 0; frame < 2; ++frame) await new Promise(requestAnimationFrame);
    }, lines);
    await until("the scrolled lines", async () => Math.abs((await topLine()) - before - lines) <= 1);
  }
  expect(await page.locator(".line").count()).toBeLessThan(1_000);
  await page.getByRole("button", { name: "Top", exact: true }).click();
  await inView(page, ".line", row(1));
  expect(faults).toEqual([]);
});
