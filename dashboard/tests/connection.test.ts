import { createServer, request } from "node:http";
import type { AddressInfo } from "node:net";
import type { Browser, Page } from "playwright-core";
import { afterAll, beforeAll, expect, test } from "vitest";
import { launch, open } from "./browser";
import { System, until } from "./node";
import { isShort } from "./run_length";

// HIVE_OUTAGE_SECONDS=60 for as long as the acceptance asks.
const outage = Number(process.env.HIVE_OUTAGE_SECONDS ?? (isShort ? 1 : 6)) * 1_000;
const pause = (ms: number) => new Promise((next) => setTimeout(next, ms));
let browser: Browser;

beforeAll(async () => void (browser = await launch()));
afterAll(() => browser?.close());

const banner = (page: Page, text: string | RegExp) => page.locator(".link", { hasText: text }).waitFor();

test("a page whose node is gone says so, and catches up without a gap", async () => {
  const system = await System.start();
  try {
    const { page } = await open(browser, `${system.node.http}/events?name=task.created`);
    await banner(page, "live");
    await system.node.api("POST", "/tasks", { type: "before" });
    await page.getByText("before").waitFor();
    await system.node.stop("SIGKILL");
    await banner(page, "offline since");
    await pause(outage);
    await banner(page, "offline since");
    await system.node.start();
    await system.node.api("POST", "/tasks", { type: "meanwhile" });
    await banner(page, "live");
    await page.getByText("meanwhile").waitFor();
    expect(await page.getByRole("table").getAttribute("aria-rowcount")).toBe("3"); // a head, and each event once
    await page.close();
  } finally {
    await system.stop();
  }
});

test("a page whose session at a login proxy has ended offers to sign in again, and asks for no token", async () => {
  const system = await System.start();
  try {
    const { page } = await open(browser, system.node.http);
    const refusals = [{}, { code: "permission_denied", field: "Authorization", detail: "the JWT has expired" }];
    for (const json of refusals) {
      await page.route("**/api/v1/**", (route) => route.fulfill({ status: 401, json }));
      await page.reload();
      await page.getByText(json.detail ?? "Your session has ended.").waitFor();
      expect(await page.getByLabel("Token").count()).toBe(0);
      await page.unroute("**/api/v1/**");
      await page.getByRole("button", { name: "Sign in again" }).click();
      await banner(page, "live");
    }
    await page.close();
  } finally {
    await system.stop();
  }
});

test("a page whose node is silent does not claim to be live", async () => {
  const system = await System.start();
  try {
    const { page } = await open(browser, system.node.http);
    await banner(page, "live");
    system.node.process.kill("SIGSTOP");
    await banner(page, /updated .* ago/);
    await banner(page, "offline since");
    system.node.process.kill("SIGCONT");
    await banner(page, "live");
    await page.close();
  } finally {
    system.node.process.kill("SIGCONT");
    await system.stop();
  }
});

test("after a loss, what could not be read is read, and a task's output goes on without a gap", async () => {
  const system = await System.start();
  try {
    const { page: plans } = await open(browser, system.node.http);
    await banner(plans, "live");
    await plans.context().setOffline(true);
    await plans.getByRole("link", { name: "Plans", exact: true }).click();
    await plans.getByText("The node is not responding.").waitFor();
    await plans.context().setOffline(false); // nothing happens at the node
    await plans.getByText("No plans yet.").waitFor();
    await plans.close();
    system.startWorker("writer", 1);
    const { task_id } = await system.node.api("POST", "/tasks", { type: "process", payload: { script: "for i in $(seq 600); do echo line $i; sleep 0.2; done" } });
    const { page: task } = await open(browser, `${system.node.http}/tasks/${task_id}`);
    const lines = async () => (await task.getByLabel("Output").innerText()).match(/\d+/g)?.map(Number) ?? [];
    await until("the first lines", async () => (await lines()).length > 5);
    await system.node.stop("SIGKILL");
    await banner(task, "offline since");
    const before = (await lines()).length;
    await system.node.start();
    await until("more lines", async () => (await lines()).length > before + (isShort ? 10 : 20));
    const shown = await lines();
    expect(shown).toEqual(shown.map((_, at) => at + 1));
    await task.close();
  } finally {
    await system.stop();
  }
});

test("rows that have gone out of a view that stays open leave nothing behind", async () => {
  const system = await System.start();
  try {
    const { page } = await open(browser, `${system.node.http}/events?name=task.created`);
    const rows = page.getByRole("table");
    for (let round = 1; round <= 15; ++round) {
      await Promise.all(Array.from({ length: 20 }, () => system.node.api("POST", "/tasks", { type: "passing" })));
      await until("the new rows", async () => (await rows.getAttribute("aria-rowcount")) === String(round * 20 + 1));
    }
    const session = await page.context().newCDPSession(page);
    await session.send("Performance.enable");
    await session.send("HeapProfiler.collectGarbage");
    const { metrics } = await session.send("Performance.getMetrics");
    const nodes = metrics.find((one) => one.name === "Nodes")!.value;
    expect(nodes).toBeGreaterThan(100);
    expect(nodes).toBeLessThan(2_000); // 300 rows have 4,800
    await page.close();
  } finally {
    await system.stop();
  }
});

test("a page at a follower goes on when the node that leads is killed", async () => {
  const system = await System.start(3);
  try {
    const leader = await system.leader();
    const follower = (leader + 1) % 3;
    const { page } = await open(browser, `${system.nodes[follower].http}/cluster`);
    await page.getByText(`Node ${leader + 1} is the leader`).waitFor();
    await system.nodes[leader].api("POST", "/tasks", { type: "before" });
    await system.nodes[leader].stop("SIGKILL");
    const next = await system.leader(leader);
    await page.getByText(`Node ${next + 1} is the leader`).waitFor();
    await system.nodes[next].api("POST", "/tasks", { type: "after", title: "after the failover" });
    await page.getByRole("link", { name: "Tasks" }).click();
    await page.getByRole("link", { name: "after the failover" }).waitFor();
    await page.goto(`${system.nodes[follower].http}/?range=24h`);
    await page.getByText("2 submissions").waitFor();
    await page.close();
  } finally {
    await system.stop();
  }
});

test("the overview and the cluster page end with the node's notices and their commands", async () => {
  const system = await System.start(3);
  try {
    const leader = await system.leader();
    const lost = (leader + 1) % 3;
    await system.nodes[lost].stop("SIGKILL");
    const { page } = await open(browser, system.nodes[leader].http);
    const notice = page.getByRole("region", { name: "Needs an operator" }).getByText(`Node ${lost + 1} is unreachable`);
    await notice.waitFor();
    await page.getByRole("link", { name: "1 notice for an operator" }).click();
    await page.getByText("Data directory").waitFor();
    expect(await notice.locator("code").textContent()).toBe("hivectl cluster status");
    await page.close();
  } finally {
    await system.stop();
  }
});

test.each(["end", "destroy"] as const)("a page stays live and misses no event when a proxy cuts its stream (%s)", async (how) => {
  const system = await System.start();
  let stream: { stall: () => void; cut: () => void } | undefined;
  const proxy = createServer((asked, answer) => {
    const upstream = request(system.node.http + asked.url, { headers: asked.headers }, (response) => {
      response.pipe(answer.writeHead(response.statusCode ?? 502, response.headers));
      if (asked.headers.accept === "text/event-stream" && asked.url?.includes("task.created")) stream = { stall: () => response.unpipe(), cut: () => answer[how]() };
    });
    upstream.on("error", () => answer.destroy()).end();
  });
  try {
    await new Promise<void>((listening) => proxy.listen(0, "127.0.0.1", listening));
    await system.node.api("POST", "/tasks", { type: "before" });
    const { page } = await open(browser, `http://127.0.0.1:${(proxy.address() as AddressInfo).port}/events?name=task.created`);
    await page.getByText("before").waitFor();
    const seen = await page.evaluateHandle(() => {
      const seen = { wasStale: false };
      new MutationObserver(() => (seen.wasStale ||= document.body.innerText.includes("This data is stale"))).observe(document.body, { childList: true, subtree: true });
      return seen;
    });
    stream!.stall();
    await system.node.api("POST", "/tasks", { type: "meanwhile" });
    stream!.cut();
    await page.getByText("meanwhile").waitFor();
    expect(await page.getByRole("table").getAttribute("aria-rowcount")).toBe("3"); // a head, and each event once
    expect(await seen.jsonValue()).toEqual({ wasStale: false });
    await page.close();
  } finally {
    proxy.close().closeAllConnections();
    await system.stop();
  }
});
