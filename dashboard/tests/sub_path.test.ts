import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { launch, open } from "./browser";
import { Node } from "./node";

test("under the path of a public URL, every link and request keeps that path", async () => {
  const node = new Node(mkdtempSync(join(tmpdir(), "hive-dashboard-")), [
    "--listen",
    "127.0.0.1:0",
    "--set",
    "http.public_url=http://127.0.0.1/ops/hive",
  ]);
  const [browser] = await Promise.all([launch(), node.start()]);
  onTestFinished(async () => {
    await Promise.all([browser.close(), node.stop("SIGKILL")]);
    rmSync(node.folder, { recursive: true });
  });
  const { task_id } = await node.api<{ task_id: string }>("POST", "/tasks", {
    type: "nobody",
    title: "Nested",
    limits: [{ name: "a b" }],
  });
  const { page, faults } = await open(browser, `${node.http}/tasks`);
  await page.getByRole("link", { name: "Nested" }).waitFor();
  const requested: string[] = [];
  page.on("request", (one) => requested.push(one.url()));
  await page.getByRole("link", { name: "Nested" }).click();
  expect(page.url()).toBe(`${node.http}/ops/hive/tasks/${task_id}`);
  await page.reload();
  await page.getByRole("link", { name: "a b" }).click();
  await page.getByRole("heading", { name: "a b" }).waitFor();
  await page.getByRole("link", { name: "Overview" }).click();
  await page.getByText("Needs attention").waitFor();
  expect(requested.length).toBeGreaterThan(3);
  expect(requested.filter((url) => !url.startsWith(`${node.http}/ops/hive/`))).toEqual([]);
  expect(faults).toEqual([]);
});
