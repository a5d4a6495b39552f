// Connections that break, and a file store that cannot be reached.
import { once } from "node:events";
import { readFileSync, writeFileSync } from "node:fs";
import { createServer, type IncomingMessage, type RequestListener } from "node:http";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import { buffer } from "node:stream/consumers";
import { Client } from "hive-orchestration";
import { expect, onTestFinished, test } from "vitest";
import { Connection } from "../src/http/connection.js";
import { leanSender } from "../src/http/lean.js";
import { nodeSender } from "../src/http/send.js";
import { readSettings } from "../src/http/settings.js";
import { task, workflow } from "./declared.js";
import { gate, sharedNode, work } from "./scene.js";

const { client, server } = await sharedNode();
const logger = { warn() {} };

async function serve(listener: RequestListener) {
  const http = createServer(listener).listen(0, "127.0.0.1");
  await once(http, "listening");
  onTestFinished(() => void http.close().closeAllConnections());
  return { http, url: `http://127.0.0.1:${(http.address() as AddressInfo).port}` };
}

/** A client whose requests go to the node, unless `refuse` returns a problem for them. Calls give up after 300 ms. */
async function behindProxy(refuse: (request: string) => object | undefined): Promise<Client> {
  const { url } = await serve(async (request, response) => {
    const body = await buffer(request);
    const problem = refuse(`${request.method} ${request.url}`);
    if (problem) return response.writeHead(503).end(JSON.stringify(problem));
    const options = { method: request.method, body: body.length > 0 ? body : undefined };
    const answer = await fetch(server.url + request.url, options).catch(() => undefined);
    const content = await answer?.arrayBuffer().catch(() => undefined);
    return response.writeHead(answer?.status ?? 502).end(content && Buffer.from(content));
  });
  return new Client({ url, token: "", logger, timeout: 300 });
}

test.each([
  ["the lean client", leanSender()],
  ["node:http", nodeSender()],
])("with %s, a change that cannot be repeated avoids a connection that has just been closed", async (_, send) => {
  let requests = 0;
  const { http, url } = await serve((_request, response) => response.end(`${++requests}`));
  const connection = new Connection(readSettings({ url, token: "" }), logger, send);
  for (let number = 1; number <= 10; number++) {
    expect(await connection.json("POST", "/events", { body: {} })).toBe(number);
    if (number % 2) await new Promise(setImmediate);
    http.closeAllConnections();
  }
});

test("a pooled connection ends after 15 idle seconds, before a firewall forgets it", async () => {
  const { http, url } = await serve((_request, response) => response.end("1"));
  http.keepAliveTimeout = 0; // like a node, it announces no limit
  const { signal } = new AbortController();
  const response = await nodeSender()(url, { method: "GET", headers: {}, body: undefined, signal });
  expect((response.chunks() as IncomingMessage).socket.timeout).toBe(15_000);
  await response.bytes();
});

test("an eager sender reads bodies of any size over one connection", async () => {
  const sockets = new Set();
  const { url } = await serve((request, response) => {
    sockets.add(request.socket);
    response.end("x".repeat(Number(request.url?.split("/").at(-1))));
  });
  const connection = new Connection(readSettings({ url, token: "" }), logger, nodeSender({}, { isEager: true }));
  for (const size of [1, 1, 0, 40_000, 1_000_000, 1]) {
    expect(await connection.bytes({ method: "GET", path: `/${size}` })).toHaveLength(size);
    await new Promise(setImmediate);
  }
  expect(sockets.size).toBe(1);
});

test.each([
  ["the lean client", leanSender()],
  ["node:http", nodeSender()],
  ["an eager sender", nodeSender({}, { isEager: true })],
])("with %s, an abort ends an incomplete response and closes its connection", async (_, send) => {
  const closed = gate();
  const { url } = await serve((_request, response) => {
    response.on("close", closed.open).writeHead(200, { "content-length": 2 }).write("1");
  });
  const abort = new AbortController();
  const connection = new Connection(readSettings({ url, token: "" }), logger, async (address, request) => {
    const response = await send(address, request);
    setImmediate(() => abort.abort(new Error("enough")));
    return response;
  });
  await expect(connection.json("GET", "/tasks", { signal: abort.signal })).rejects.toThrow(/^enough$/);
  await closed.opened;
});

test("a task waits for the store beyond the client's timeout, for its inputs and its outputs", async () => {
  let down = /^GET .*\/files\//;
  const problem = () => ({ code: "unavailable", detail: down.source });
  const proxied = await behindProxy((request) => (down.test(request) ? problem() : undefined));
  const copy = task("copy", (_, { folder }) => {
    writeFileSync(join(folder, "out"), `${readFileSync(join(folder, "in"))}!`);
  });
  await work([copy], { client: proxied });
  const files = { in: await client.files.put(Buffer.from("text")) };
  const handle = await copy.submit(undefined, { files, outputs: { out: "out" } });
  for (const next of [/^PUT /, /^never/]) {
    const message = async () => (await handle.get()).status.progress_message;
    await expect.poll(message).toBe(`waiting for the file store: ${down.source}`);
    down = next;
  }
  expect(await handle.ended()).toMatchObject({
    status: { state: "completed", attempt: 1 },
    result: { files: [{ name: "out", file: { bytes: 5 } }] },
  });
});

test("a step announces its pieces again when their hold has ended", async () => {
  let refusals = 0;
  const expired = { code: "failed_precondition", field: "hash" };
  const proxied = await behindProxy((request) => (request.startsWith("PUT ") && refusals++ < 3 ? expired : undefined));
  const store = workflow("store", { maxAttempts: 1 }, (_, ctx) =>
    ctx.step("put", () => ctx.files.put(Buffer.from("late"))),
  );
  await work([store], { client: proxied });
  expect(String(await client.files.read(await store.run()))).toBe("late");
});

test("a result file that the node refuses fails the attempt, which is retried", async () => {
  const give = task("give", { backoff: "1ms" }, async (_, ctx) => {
    const file = await ctx.files.put(Buffer.from("text"));
    return ctx.attempt === 1 ? { ...file, bytes: 99 } : file;
  });
  await work([give]);
  expect((await (await give.submit()).ended()).status).toMatchObject({ state: "completed", attempt: 2 });
});
