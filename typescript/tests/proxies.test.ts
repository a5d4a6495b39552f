// Outbound proxies, and load balancers that end long requests.
import { execFile } from "node:child_process";
import { once } from "node:events";
import { createServer, type IncomingMessage, type ServerResponse } from "node:http";
import { type AddressInfo, connect } from "node:net";
import { pipeline } from "node:stream";
import { text } from "node:stream/consumers";
import { promisify } from "node:util";
import { Client } from "hive-orchestration";
import { expect, onTestFinished, test, vi } from "vitest";
import { childEnv, collect, freePorts, newApp, pathOf, sharedNode } from "./scene.js";

const { client, server } = await sharedNode();
const logger = { warn() {} };
const { bun, deno } = process.versions;
const readsProxyVariables = Boolean(bun || deno) || process.allowedNodeEnvironmentFlags.has("--use-env-proxy");
const NO_PROXIES = "this Node.js ignores HTTP_PROXY; scripts/dev/suites/test-runtimes runs the test";

async function forward(request: IncomingMessage, url: URL, response: ServerResponse): Promise<void> {
  const headers = { accept: request.headers.accept ?? "*/*" };
  const body = request.method === "POST" ? await text(request) : undefined;
  const answer = await fetch(server.url + url.pathname + url.search, { method: request.method, headers, body });
  response.writeHead(answer.status);
  if (headers.accept !== "text/event-stream") response.end(await answer.text());
  else for await (const chunk of answer.body ?? []) response.write(chunk);
}

/** Passes every request and tunnel to the node, whatever host it names, unless `intercept` returns true. */
async function startProxy(intercept?: (url: URL, response: ServerResponse) => boolean) {
  const open = new Set<ServerResponse>();
  const seen: string[] = [];
  const proxy = createServer((request, response) => {
    const url = new URL(request.url as string, server.url);
    seen.push(url.pathname);
    if (intercept?.(url, response)) return;
    open.add(response);
    forward(request, url, response).catch(() => response.destroy());
  });
  proxy.on("connect", (_, socket) => {
    seen.push("CONNECT");
    socket.write("HTTP/1.1 200 OK\r\n\r\n");
    pipeline(socket, connect(Number(new URL(server.url).port), "127.0.0.1"), socket, () => {});
  });
  await once(proxy.listen(0, "127.0.0.1"), "listening");
  onTestFinished(() => {
    proxy.close();
    proxy.closeAllConnections();
  });
  return { url: `http://127.0.0.1:${(proxy.address() as AddressInfo).port}`, seen, open };
}

async function roundTrip(nodeUrl: string, proxyUrl: string): Promise<string> {
  const env = childEnv({ HIVE_URL: nodeUrl, HTTP_PROXY: proxyUrl });
  const options = deno ? ["run", "--allow-all"] : !bun && readsProxyVariables ? ["--use-env-proxy"] : [];
  const words = [...options, pathOf("programs/round_trip.js")];
  return (await promisify(execFile)(process.execPath, words, { env, timeout: 50_000, killSignal: "SIGKILL" })).stdout;
}

test("a client and a worker both leave out the proxy if they can reach the node", async ({ skip }) => {
  skip(!readsProxyVariables, NO_PROXIES);
  const proxy = await startProxy();
  expect(await roundTrip(server.url, proxy.url)).toBe("task.completed hello Ada\n");
  expect(proxy.seen).toEqual([]);
});

test("a client and a worker both use the proxy if only that reaches the node", async ({ skip }) => {
  skip(!readsProxyVariables, NO_PROXIES);
  const [proxy, [closed]] = [await startProxy(), await freePorts(1)];
  expect(await roundTrip(`http://127.0.0.1:${closed}`, proxy.url)).toBe("task.completed hello Ada\n");
});

test("submits and reads use fetch only for a node that cannot be reached directly", async () => {
  const hidden = `http://127.0.0.1:${await freePorts(1)}/hidden`;
  const { fetch } = globalThis;
  const proxy = vi.spyOn(globalThis, "fetch");
  onTestFinished(() => proxy.mockRestore());
  proxy.mockImplementation((url, options) => fetch(String(url).replace(hidden, server.url), options));
  for (const url of [server.url, hidden]) {
    expect(proxy).not.toHaveBeenCalled();
    const handle = await new Client({ url, token: "", logger }).submit("mail");
    expect((await handle.get()).spec.type).toBe("mail");
  }
});

test.each([200, 403])("a proxy that answers with its own %i page gets neither a call nor the token", async (status) => {
  const url = `http://127.0.0.1:${await freePorts(1)}/behind-${status}`;
  vi.stubEnv("HTTPS_PROXY", url);
  onTestFinished(() => void vi.unstubAllEnvs());
  const proxy = vi.spyOn(globalThis, "fetch").mockImplementation(async () => new Response("<html>", { status }));
  onTestFinished(() => proxy.mockRestore());
  const call = new Client({ url, token: "secret", logger, timeout: 100 }).lastCursor();
  await expect(call).rejects.toMatchObject({ code: "unavailable" });
  await expect.poll(() => proxy.mock.calls.length).toBeGreaterThan(0);
  expect(JSON.stringify(proxy.mock.calls)).not.toMatch(/secret|events/);
});

test.each([502, 504, "a reset"] as const)("waits go on although every long poll ends with %s", async (ending) => {
  const waitsMs = new Map<string | undefined, number>();
  const proxy = await startProxy(({ pathname, searchParams }, response) => {
    const waitMs = Number.parseInt(searchParams.get("wait") ?? "0", 10);
    if (waitMs === 0) return false;
    waitsMs.set(pathname.split("/").at(-1), waitMs);
    if (ending === "a reset") response.destroy();
    else response.writeHead(ending).end("<html>");
    return true;
  });
  const app = newApp();
  const chat = app.workflow("chat", async (_, ctx) => {
    await ctx.step("speak", () => ctx.emit("hello"));
    ctx.publish("turn", 1);
    await (await ctx.request("ask")).reply("yes");
    return "done";
  });
  const run = new Client({ url: proxy.url, token: "", logger }).handle((await chat.submit()).id);
  const waits = Promise.all([run.result(), run.request("ask"), collect(run.stream()), collect(run.watch())]);
  await expect.poll(() => [...waitsMs.keys()].sort()).toEqual(["ask", "published", "replies", "stream", "wait"]);
  await app.start();
  const [result, reply, items, states] = await waits;
  expect([result, reply, items]).toMatchObject(["done", "yes", [{ value: "hello" }]]);
  expect(states.at(-1)?.values).toEqual({ turn: 1 });
  expect(Math.max(...waitsMs.values())).toBeLessThan(15_000);
});

test("the event stream goes on after a proxy has cut it", async () => {
  const proxy = await startProxy();
  const options = { names: ["tick"], after: await client.lastCursor() };
  const events = new Client({ url: proxy.url, token: "", logger }).events(options);
  for (const subject of ["1", "2", "3"]) {
    await client.publish("tick", { subject });
    expect((await events.next()).value).toMatchObject({ task: { subject } });
    for (const response of proxy.open) response.destroy();
  }
  await events.return(undefined);
  expect(proxy.seen.length).toBeGreaterThan(1);
});
