// A cluster that has not reached release 1.4.0. A proxy makes today's node answer as such a cluster does.
import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { text } from "node:stream/consumers";
import { expect, onTestFinished, test, vi } from "vitest";
import { collect, newApp, sharedNode } from "./scene.js";

const { client, server } = await sharedNode();
const WAITS = "the worker takes no tasks until all nodes run release 1.4.0 or later";

/** The node refuses a request that has `unknownField`, and its assignments have the level 22, until `isOld` is false. */
async function oldCluster(unknownField?: string) {
  const cluster = { url: "", isOld: true, sessionsEnded: 0 };
  const proxy = createServer(async (request, response) => {
    const { method, url } = request;
    const body = (await text(request)) || undefined;
    if (cluster.isOld && unknownField && body?.includes(`"${unknownField}"`)) {
      const problem = { code: "invalid_argument", field: unknownField, detail: "unknown field" };
      return void response.writeHead(400).end(JSON.stringify(problem));
    }
    try {
      const answer = await fetch(server.url + url, { method, body, headers: { "content-type": "application/json" } });
      const json = await answer.text();
      if (method === "DELETE") cluster.sessionsEnded++;
      response.writeHead(answer.status).end(cluster.isOld ? json.replaceAll('_level":23', '_level":22') : json);
    } catch {
      response.destroy(); // the node has stopped
    }
  });
  await once(proxy.listen(0, "127.0.0.1"), "listening");
  onTestFinished(() => proxy.close().closeAllConnections());
  cluster.url = `http://127.0.0.1:${(proxy.address() as AddressInfo).port}`;
  return cluster;
}

test("below rules level 23, a worker gives its tasks back, says why, and runs them after the upgrade", async () => {
  const [cluster, warn, handler] = [await oldCluster(), vi.fn(), vi.fn(() => "sent")];
  const app = newApp({ url: cluster.url, token: "", logger: { warn } });
  const mail = app.task("mail", { maxAttempts: 1 }, handler);
  const handle = await client.submit(mail);
  await app.start();
  await expect.poll(() => cluster.sessionsEnded).toBe(1);
  expect((await handle.get()).status.state).toBe("queued");
  expect(handler).not.toHaveBeenCalled();

  cluster.isOld = false;
  expect(await handle.result()).toBe("sent");
  expect(warn.mock.calls).toEqual([[`${WAITS}: the cluster's rules level is below 23`]]);
});

test.each(["is_guarded", "hung"])("a worker waits while a node does not know the field %s", async (field) => {
  const [cluster, warn] = [await oldCluster(field), vi.fn()];
  const app = newApp({ url: cluster.url, token: "", logger: { warn } });
  const order = app.workflow("order", (_, ctx) => ctx.step("pay", () => "paid"));
  const started = app.start();
  await expect.poll(() => warn.mock.calls).toEqual([[expect.stringContaining(`${WAITS}: ${field}`)]]);

  cluster.isOld = false;
  await started;
  expect(await order.run()).toBe("paid");
});

test("a submit that a node does not understand names the upgrade, and creates no weaker task", async () => {
  const cluster = await oldCluster("fallback_attempts");
  const mail = newApp({ url: cluster.url, token: "" }).task("mail");
  await expect(mail.submit()).rejects.toThrow("all nodes run release 1.4.0 or later");
  expect(await collect(client.listTasks({ type: mail.type }))).toEqual([]);
});
