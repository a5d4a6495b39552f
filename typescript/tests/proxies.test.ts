// Outbound proxies, and load balancers that end long requests.
import { execFile } from "node:child_process";
import { once } from "node:events";
import { createServer, type IncomingMessage, type ServerResponse } from "node:http";
import { type AddressInfo, connect } from "node:net";
import { pipeline } from "node:stream";
import { text } from "node:stream/consumers";
import { promisify } from "node:util";
import { Client, type ClientOptions } from "hive-orchestration";
import { afterEach, expect, onTestFinished, test, vi } from "vitest";
import { childEnv, collect, freePorts, newApp, pathOf, sharedNode } from "./scene.js";

const { client, server } = await sharedNode();
const logger = { warn() {} };
const { bun, deno } = process.versions;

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

async function roundTrip(nodeUrl: string, proxyUrl: string, exempt = ""): Promise<string> {
  const env = childEnv({ HIVE_URL: nodeUrl, HTTP_PROXY: proxyUrl, NO_PROXY: exempt });
  const options = deno ? ["run", "--allow-all"] : bun ? [] : ["--use-env-proxy"];
  const words = [...options, pathOf("programs/round_trip.js")];
  return (await promisify(execFile)(process.execPath, words, { env, timeout: 50_000, killSignal: "SIGKILL" })).stdout;
}

test("an app's client and worker both leave out the proxy for a node in NO_PROXY", async () => {
  const proxy = await startProxy();
  expect(await roundTrip(server.url, proxy.url, "127.0.0.1")).toBe("task.completed hello Ada\n");
  expect(proxy.seen).toEqual([]);
});

test("an app's client and worker both use the proxy", async () => {
  const [proxy, [closed]] = [await startProxy(), await freePorts(1)];
  expect(await roundTrip(`http://127.0.0.1:${closed}`, proxy.url)).toBe("task.completed hello Ada\n");
});

/** A client that has read these proxy variables, and no others. They must not stay, or `forward` would use them. */
function clientWith(variables: Record<string, string>, options: ClientOptions): Client {
  for (const name of Object.keys(process.env)) if (/_proxy$/i.test(name)) vi.stubEnv(name, undefined);
  for (const [name, value] of Object.entries({ NODE_USE_ENV_PROXY: "1", ...variables })) vi.stubEnv(name, value);
  const made = new Client({ token: "", logger, ...options });
  vi.unstubAllEnvs();
  return made;
}

test("a plain client submits and reads through the proxy", async () => {
  const [proxy, [closed]] = [await startProxy(), await freePorts(1)];
  const handle = await clientWith({ http_proxy: proxy.url }, { url: `http://127.0.0.1:${closed}` }).submit("mail");
  expect((await handle.get()).spec.type).toBe("mail");
});

test.each(["HTTPS_PROXY", bun || deno ? "ALL_PROXY" : "HTTP_PROXY"])("HTTPS is tunneled through %s", async (name) => {
  const [proxy, [closed]] = [await startProxy(), await freePorts(1)];
  const proxied = clientWith({ [name]: proxy.url }, { url: `https://127.0.0.1:${closed}` });
  await expect(proxied.request("POST", "/events")).rejects.toThrow(); // the node speaks no TLS
  expect(proxy.seen).toContain("CONNECT");
});

test("an abort ends a request whose proxy never opens the tunnel", async () => {
  const abort = new AbortController();
  const silent = createServer().on("connect", (_, socket) => {
    onTestFinished(() => void socket.destroy());
    abort.abort(new Error("enough"));
  });
  await once(silent.listen(0, "127.0.0.1"), "listening");
  onTestFinished(() => void silent.close());
  const HTTPS_PROXY = `http://127.0.0.1:${(silent.address() as AddressInfo).port}`;
  const proxied = clientWith({ HTTPS_PROXY }, { url: `https://127.0.0.1:${await freePorts(1)}` });
  const began = performance.now();
  await expect(proxied.request("GET", "/whoami", { signal: abort.signal })).rejects.toThrow(/^enough$/);
  expect(performance.now() - began).toBeLessThan(10_000); // the tunnel times out after 15 s
});

test("a client with tls options connects directly, and says so if that fails", async () => {
  const [proxy, [closed]] = [await startProxy(), await freePorts(1)];
  const options = { url: `https://127.0.0.1:${closed}`, tls: { serverName: "node" }, timeout: 100 };
  const direct = clientWith({ HTTPS_PROXY: proxy.url }, options);
  await expect(direct.submit("mail")).rejects.toThrow("tried directly, as tls options bypass");
  expect(proxy.seen).toEqual([]);
});

test("an answer that is not JSON names the URL", async () => {
  const proxy = await startProxy((_, response) => Boolean(response.end("<html>")));
  const call = new Client({ url: proxy.url, token: "", logger }).findTask("key");
  await expect(call).rejects.toThrow(`the response is not valid JSON: ${proxy.url}`);
});

test("a 504 ends a call that is not a long poll with deadline_exceeded", async () => {
  const proxy = await startProxy((_, response) => Boolean(response.writeHead(504).end("<html>")));
  const call = new Client({ url: proxy.url, token: "", logger }).findTask("key");
  await expect(call).rejects.toMatchObject({ code: "deadline_exceeded" });
  expect(proxy.seen).toHaveLength(1);
});

test("a caller's own wait is kept when its request is repeated", async () => {
  const waits: unknown[] = [];
  const proxy = await startProxy(
    (url, response) => waits.push(url.searchParams.get("wait")) === 1 && Boolean(response.writeHead(502).end()),
  );
  const { id } = await client.submit("mail");
  const options = { query: { wait: "5ms" }, waitMs: 5 };
  await new Client({ url: proxy.url, token: "", logger }).request("GET", `/tasks/${id}`, options);
  expect(waits).toEqual(["5ms", "5ms"]);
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

/** Puts the clock of timeouts ahead until the end of the test. */
function skipSeconds(seconds: number): void {
  const now = performance.now.bind(performance);
  vi.spyOn(performance, "now").mockImplementation(() => now() + 1000 * seconds);
}

afterEach(() => void vi.restoreAllMocks());

test.each([
  [11, "canceled"],
  [30, "unavailable"],
])("a wait whose outage outlasts the client's timeout by %i s ends as %s", async (seconds, outcome) => {
  const handle = await client.submit("mail");
  await handle.cancel();
  const proxy = await startProxy((url, response) => {
    if (url.searchParams.get("wait") === "0ms") return false;
    skipSeconds(1 + seconds);
    return Boolean(response.writeHead(503).end());
  });
  const wait = new Client({ url: proxy.url, token: "", logger, timeout: "1s" }).waitForTask(handle.id);
  expect(await wait.then(({ status }) => status.state).catch((error) => error.code)).toBe(outcome);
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

test("the event stream warns if a proxy has held it back until its timeout", async () => {
  let requests = 0;
  const proxy = await startProxy((_, response) => {
    if (++requests > 1) return false;
    skipSeconds(15);
    return Boolean(response.writeHead(504).end());
  });
  await client.publish("tick", { subject: "1" });
  const warn = vi.fn();
  const events = new Client({ url: proxy.url, token: "", logger: { warn } }).events({ after: "e0" });
  await events.next();
  await events.return(undefined);
  expect(warn.mock.calls).toEqual([[expect.stringContaining("a proxy must not buffer it")]]);
});
