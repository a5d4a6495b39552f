import { expect, onTestFinished, test } from "vitest";
import { findBarriers, launch, open } from "./browser";
import { System } from "./node";

test("the workers' page names hung handlers and a blocked worker", async () => {
  const [browser, system] = await Promise.all([launch(), System.start()]);
  onTestFinished(async () => void (await Promise.all([browser.close(), system.stop()])));
  const { node } = system;
  const { task_id } = await node.api<{ task_id: string }>("POST", "/tasks", { type: "other" });
  const stale = { task_id, attempt: 1 };
  const spec = { name: "w", slots: 4, task_types: ["job"], running: [stale] };
  const session = await node.api<{ session_id: string; worker: { id: string } }>("POST", "/sessions", spec);
  const hung = [{ ...stale, step: "fetch" }];
  await node.api("POST", `/sessions/${session.session_id}/heartbeat`, { hung, is_blocked: true });

  const { page, faults } = await open(browser, `${node.http}/workers?open=${session.worker.id}`);
  await page.getByLabel("Workers", { exact: true }).getByText("blocked, 2 hung").waitFor();
  const handlers = await page.locator(".facts p").allTextContents();
  expect(handlers.map((text) => text.slice(text.indexOf(" (")))).toEqual([" (keeps its slot)", " (step fetch)"]);
  expect(await findBarriers(page)).toEqual([]);
  expect(faults).toEqual([]);
});

test("the overview at a follower names a blocked worker", async () => {
  const [browser, system] = await Promise.all([launch(), System.start(3)]);
  onTestFinished(async () => void (await Promise.all([browser.close(), system.stop()])));
  const node = system.nodes[((await system.leader()) + 1) % 3];
  const session = await node.api<{ session_id: string }>("POST", "/sessions", { name: "w", slots: 1 });
  await node.api("POST", `/sessions/${session.session_id}/heartbeat`, { is_blocked: true });

  const { page } = await open(browser, node.http);
  const item = page.getByLabel("Needs attention").locator("li", { hasText: "is blocked" });
  expect(await item.getByRole("link").textContent()).toBe("w");
});
