// A worker behind a load balancer that sends its requests to nodes without its session.
import { once } from "node:events";
import { createServer, request } from "node:http";
import type { AddressInfo } from "node:net";
import { Client } from "hive-orchestration";
import { expect, onTestFinished, test } from "vitest";
import { task } from "./declared.js";
import { ownNode, work } from "./scene.js";

/** Passes requests on to a node. Until `isSticky`, those that match `misrouted` miss their session. */
async function startBalancer(nodeUrl: string, misrouted: RegExp) {
  const balancer = { url: "", isSticky: false, sessions: 0 };
  const server = createServer((incoming, outgoing) => {
    const { method, headers, url = "" } = incoming;
    if (url.endsWith("/sessions")) balancer.sessions++;
    const path = !balancer.isSticky && misrouted.test(url) ? url.replace(/session-\w+/, "elsewhere") : url;
    const forwarded = request(nodeUrl + path, { method, headers }, (answer) => {
      answer.pipe(outgoing.writeHead(answer.statusCode ?? 502, answer.headers));
    });
    incoming.pipe(forwarded).on("error", () => outgoing.destroy());
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  onTestFinished(() => server.close().closeAllConnections());
  balancer.url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  return balancer;
}

test.each([
  ["request", /claim|heartbeat/],
  ["connection", /claim/],
])("tasks wait until routing by %s becomes sticky", async (_, misrouted) => {
  const node = await ownNode({ env: { HIVE_TASKS_RETURNS_MAX: "3" } });
  const balancer = await startBalancer(node.url, misrouted);
  const warnings: string[] = [];
  const client = new Client({ url: balancer.url, token: "", logger: { warn: (text) => warnings.push(text) } });
  const job = task("job", () => "done");
  const handle = await node.client.submit(job, undefined);
  await work([job], { client });
  await expect.poll(() => balancer.sessions, { timeout: 20_000 }).toBeGreaterThanOrEqual(6);
  balancer.isSticky = true;
  expect(await handle.result()).toBe("done");
  expect(balancer.sessions).toBeLessThan(12);
  expect(warnings.filter((text) => text.includes("sticky routing"))).toHaveLength(1);
});
