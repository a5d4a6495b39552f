import { execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import { cpSync, existsSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { dirname, join } from "node:path";
import { text } from "node:stream/consumers";
import { fileURLToPath } from "node:url";
import { type Api, Client, Worker } from "hive-orchestration";
import { Server } from "hive-orchestration/testing";
import { expect, onTestFinished, test } from "vitest";
import type { Connection } from "../src/http/connection.js";
import { Session } from "../src/worker/registration.js";
import { newPlan, task, workflow } from "./declared.js";
import { collect, gate, ownCluster, ownNode, reaches, temporaryFolder, work } from "./scene.js";

const logger = { warn() {} };
const echo = task("echo", (value: number) => value);

/** Forwards requests to a node, but loses the first response to each POST of a path. */
async function lossyProxy(node: Server, callIds: unknown[] = []): Promise<string> {
  const lost = new Set<string>();
  const proxy = createServer(async (request, response) => {
    const { method, url = "" } = request;
    callIds.push(request.headers["hive-call-id"]);
    const body = (await text(request)) || undefined;
    const answer = await fetch(node.url + url, { method, body }).catch(() => undefined);
    const isLost = method === "POST" && !lost.has(url) && lost.add(url);
    if (isLost || !answer) response.destroy();
    else response.writeHead(answer.status).end(await answer.text());
  });
  await new Promise<void>((resolve) => proxy.listen(0, "127.0.0.1", resolve));
  onTestFinished(() => void proxy.close().closeAllConnections());
  return `http://127.0.0.1:${(proxy.address() as AddressInfo).port}`;
}

test("all tries of a change carry one call id, and the next call has another", async () => {
  const callIds: unknown[] = [];
  const client = new Client({ url: await lossyProxy(await ownNode(), callIds), token: "", logger });
  await client.pauseQueue("payments");
  await client.pauseQueue("payments");
  expect(callIds).toEqual([expect.stringMatching(/^[\w-]{16,64}$/), callIds[0], expect.any(String)]);
  expect(callIds[2]).not.toBe(callIds[0]);
});

test("a plan is paused and resumed although the first responses are lost", async () => {
  const client = new Client({ url: await lossyProxy(await ownNode()), token: "", logger });
  const plan = newPlan("waiting");
  plan.add({ name: "ask", wait: { is_approval: true } });
  const run = await client.submitPlan(plan);
  await run.pause();
  expect(await client.request("GET", `/plans/${run.id}`)).toMatchObject({ plan: { status: { state: "paused" } } });
  await run.resume();
  expect(await client.request("GET", `/plans/${run.id}`)).toMatchObject({ plan: { status: { state: "running" } } });
});

test("after a lost response a create is repeated once, and an unsafe call is not", async () => {
  const node = await ownNode();
  const client = new Client({ url: await lossyProxy(node), token: "", logger });
  const handle = await client.submit("once");
  await handle.signal("go");
  expect(await collect(node.client.listTasks())).toMatchObject([
    { id: handle.id, status: { journal: { entries: 1 } } },
  ]);
  await expect(client.publish("mine", { subject: "a" })).rejects.toMatchObject({ code: "unavailable" });
  expect(await client.request("GET", "/events", { query: { names: "mine" } })).toMatchObject({ events: [{}] });
});

test("a worker that loses responses runs each task and step once", async () => {
  const node = await ownNode();
  const runs: string[] = [];
  const logged = workflow("logged", async (_, ctx) => {
    ctx.log("once");
    await ctx.step("only", () => runs.push(ctx.taskId));
  });
  const handles = await Promise.all([1, 2, 3].map(() => node.client.submit(logged)));
  await work([logged], { client: new Client({ url: await lossyProxy(node), token: "", logger }), slots: 1 });
  for (const handle of handles) expect(await handle.result().then(() => handle.logs())).toBe("once\n");
  expect(runs.sort()).toEqual(handles.map(({ id }) => id));
});

test("a worker gives a slow request more time whenever it repeats it", async () => {
  const timeouts: number[] = [];
  const needsTwelveSeconds = async (_url: string, _request: unknown, timeoutMs: number) => {
    timeouts.push(timeoutMs);
    if (timeoutMs < 12_000) throw new Error("timed out");
  };
  const session = new Session({ once: needsTwelveSeconds } as unknown as Connection, 1, "", "");
  for (let round = 0; round < 4; round++) await session.post("/reports", {}).catch(() => {});
  expect(timeouts).toEqual([5000, 10_000, 20_000, 5000]);
});

test("a small request does not reset the timeout of a large one", async () => {
  const timeouts: number[] = [];
  const failsIfLarge = async (_url: string, { body }: { body: unknown }, timeoutMs: number) => {
    if (body !== "large") return;
    timeouts.push(timeoutMs);
    throw new Error("timed out");
  };
  const session = new Session({ once: failsIfLarge } as unknown as Connection, 1, "", "");
  for (const body of ["large", "small", "large"]) {
    await session.post("/reports", body, { isLarge: body === "large" }).catch(() => {});
  }
  expect(timeouts).toEqual([5000, 10_000]);
});

test("a client gives up on a node that stays down, and says where it tried", async () => {
  const node = await ownNode();
  await node.kill();
  const client = new Client({ url: node.url, timeout: 200 });
  await expect(client.submit("a")).rejects.toMatchObject({
    code: "unavailable",
    message: expect.stringContaining(node.url),
  });
});

test("the test helper says why a node did not start", async () => {
  await expect(Server.start({ program: join(temporaryFolder(), "hived") })).rejects.toThrow("set HIVED");
  await expect(Server.start({ args: ["--no-such-option"] })).rejects.toThrow(/exit status is 2.*no-such-option/s);
});

test("the client, its event stream and a blocked worker all follow a failover", async () => {
  const { leader, url } = await ownCluster();
  const client = new Client({ url, token: "", logger });

  const folder = temporaryFolder();
  const [begun, released] = [join(folder, "begun"), join(folder, "released")];
  const program = fileURLToPath(new URL("programs/blocking.js", import.meta.url));
  const worker = spawn(process.execPath, [program], { env: { HIVE_URL: url.join(",") }, stdio: "inherit" });
  onTestFinished(() => void worker.kill("SIGKILL"));
  const after = await client.lastCursor();
  const blocked = await client.submit("blocking.block", { begun, released });
  await expect.poll(() => existsSync(begun)).toBe(true);
  const session = async () => (await client.request<Api.ListWorkersResponse>("GET", "/workers")).workers[0]?.session;
  const firstSession = await session();
  const events = client.events({ after, names: ["task.created"] });
  expect((await events.next()).value.task.task_id).toBe(blocked.id);
  const result = blocked.result();

  await leader.kill();
  const handles = await Promise.all([client.submit("later"), client.submit("later")]);
  await expect.poll(session).toBeGreaterThan(firstSession as number); // it has registered again while it was blocked
  writeFileSync(released, "");
  expect(await result).toBe(1); // the attempt
  for (const { id } of handles) expect((await events.next()).value.task.task_id).toBe(id);
  await events.return(undefined);
});

test("a journal error that nothing awaits yet does not end the worker, but any other rejection does", async () => {
  const { client, url } = await ownNode();
  const program = fileURLToPath(new URL("programs/branches.js", import.meta.url));
  const worker = spawn(process.execPath, [program], { env: { HIVE_URL: url } });
  onTestFinished(() => void worker.kill("SIGKILL"));
  const ended = Promise.all([once(worker, "exit"), text(worker.stderr)]);
  const listening = await client.submit("branches.listening");
  await reaches(listening, "suspended");
  await listening.cancel();
  expect((await listening.ended()).status.state).toBe("canceled");
  expect(await (await client.submit("branches.late")).result()).toBe("StepFailed");
  await client.submit("branches.stray");
  expect(await ended).toEqual([[1, null], expect.stringContaining("a fault of the program")]);
});

test("a worker says so when it has lost tasks while it was away", async () => {
  const node = await ownNode();
  const warnings: string[] = [];
  const client = new Client({ url: node.url, token: "", logger: { warn: (line) => warnings.push(line) } });
  const stopped = gate();
  const hang = task("hang", (_, ctx) => once(ctx.abortSignal, "abort").then(stopped.open));
  await work([hang], { client });
  await reaches(await client.submit(hang), "running");
  await node.kill();
  rmSync(join(node.folder, "data"), { recursive: true });
  await node.restart();
  await stopped.opened;
  expect(warnings).toContainEqual(expect.stringContaining("has lost 1 of its tasks"));
});

test("a restored node does not get the result of a run that the worker has lost", async () => {
  const node = await ownNode();
  const [data, backup] = [join(node.folder, "data"), join(node.folder, "backup")];
  const [started, stopped, released] = [gate(), gate(), gate()];
  let runs = 0;
  const stubborn = task("stubborn", async (_, ctx) => {
    if (++runs > 1) return "new";
    ctx.abortSignal.addEventListener("abort", () => stopped.open());
    started.open();
    await released.opened;
    return "old";
  });
  const handle = await node.client.submit(stubborn);
  await node.stop();
  cpSync(data, backup, { recursive: true });
  await node.restart();
  await work([stubborn], { client: new Client({ url: node.url, token: "", logger }), slots: 2 });
  await started.opened;
  await node.kill();
  rmSync(data, { recursive: true });
  renameSync(backup, data);
  await node.restart();
  await stopped.opened;
  released.open();
  expect(await handle.result()).toBe("new");
});

/**
 * Forwards requests to a node until a response brings tasks (`at` "tasks") or a request has a result ("result"). From
 * then on nothing passes until `thaw`, as if the worker's process were frozen. Heartbeats thaw last.
 */
async function freezingProxy(node: Server, at: "tasks" | "result") {
  const [frozen, thawed, heartbeats] = [gate(), gate(), gate()];
  let caught = "";
  const pass = async (url: string, message: string, isTrigger: boolean) => {
    if (isTrigger && !caught) caught = message;
    if (!caught) return;
    frozen.open();
    await (url.endsWith("/heartbeat") ? heartbeats : thawed).opened;
  };
  const proxy = createServer(async (request, response) => {
    const { method, url = "" } = request;
    const body = await text(request);
    await pass(url, body, at === "result" && body.includes('"completed"'));
    // A short wait, because an open claim keeps the session alive.
    const address = node.url + url.replace(/wait=\w+/, "wait=50ms");
    const answer = await fetch(address, { method, body: body || undefined }).catch(() => undefined);
    const content = (await answer?.text()) ?? "";
    await pass(url, content, at === "tasks" && content.includes('"spec":{"type"'));
    if (url.includes("/reports") && caught) heartbeats.open();
    response.writeHead(answer?.status ?? 502).end(content);
  });
  await new Promise<void>((resolve) => proxy.listen(0, "127.0.0.1", resolve));
  onTestFinished(() => void proxy.close().closeAllConnections());
  const url = `http://127.0.0.1:${(proxy.address() as AddressInfo).port}`;
  /** Resolves with the number of the attempt that was caught. */
  const attempt = frozen.opened.then(() => Number(/"attempt":(\d+)/.exec(caught)?.[1]));
  return { url, attempt, thaw: thawed.open };
}

test("a last try that runs out of time does not hide the cause", async () => {
  const proxy = createServer().once("request", (_, response) => response.writeHead(503).end());
  await new Promise<void>((resolve) => proxy.listen(0, "127.0.0.1", resolve));
  onTestFinished(() => void proxy.close().closeAllConnections());
  const url = `http://127.0.0.1:${(proxy.address() as AddressInfo).port}`;
  const client = new Client({ url, token: "", timeout: "3s", logger });
  await expect(client.request("GET", "/whoami")).rejects.toThrow(/did not answer .*\(the try before: .*503/);
});

/** Freezes a worker with one task until the node has queued that task again. */
async function loseTask(at: "tasks" | "result") {
  const node = await ownNode();
  const proxy = await freezingProxy(node, at);
  const [attempts, warnings]: [number[], string[]] = [[], []];
  const noted = task("noted", (_, ctx) => void attempts.push(ctx.attempt));
  const client = new Client({ url: proxy.url, token: "", logger: { warn: (line) => warnings.push(line) } });
  await work([noted], { client, grace: "2s" });
  const handle = await node.client.submit(noted);
  const lost = await proxy.attempt;
  await reaches(handle, "queued");
  proxy.thaw();
  await handle.result();
  return { lost, attempts, warnings };
}

test("a worker does not start a task that reaches it after its grace has passed", async () => {
  const { lost, attempts } = await loseTask("tasks");
  expect(Math.min(...attempts)).toBeGreaterThan(lost);
});

test("a worker says so when a result came too late, and the task ran again", async () => {
  const { lost, attempts, warnings } = await loseTask("result");
  expect(attempts[0]).toBe(lost);
  expect(attempts.at(-1)).toBeGreaterThan(lost);
  await expect.poll(() => warnings).toContainEqual(expect.stringContaining("has lost 1 of its finished tasks"));
});

test("a blocked event loop does not stop the heartbeat", async () => {
  const { client } = await ownNode();
  const block = task("block", (ms: number, ctx) => {
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, ms);
    return ctx.attempt;
  });
  await work([block], { client, grace: "2s" });
  expect(await (await client.submit(block, 5000)).result()).toBe(1);
});

test("TLS works with a client certificate or a token, and an unknown CA fails at once", async () => {
  const folder = temporaryFolder();
  const hivectl = join(dirname(process.env.HIVED ?? ""), "hivectl");
  for (const words of ["init tests", "issue node node", "issue admin me"]) {
    execFileSync(hivectl, ["tls", ...words.split(" "), "--dir", folder], { stdio: "pipe" });
  }
  const [authority, tokenFile] = [join(folder, "authority.crt"), join(folder, "token")];
  const env = {
    HIVE_TLS_AUTHORITY: authority,
    HIVE_TLS_CERTIFICATE: join(folder, "node.crt"),
    HIVE_TLS_KEY: join(folder, "node.key"),
  };
  const { url } = await ownNode({ env });
  const admin = new Client({
    url,
    token: "",
    tls: { authority, certificate: join(folder, "me.crt"), key: join(folder, "me.key") },
  });
  const renew = async (name: string, role: string) => {
    const { secret } = await admin.request<Api.CreateTokenResponse>("POST", "/tokens", { body: { name, role } });
    writeFileSync(tokenFile, `${secret}\n`);
  };
  await work([echo], { client: admin });
  await renew("first", "reader");
  const client = new Client({ url, tokenFile, tls: { authority } });
  await expect(client.submit(echo, 1)).rejects.toMatchObject({ code: "permission_denied" });
  await expect(new Worker({ tasks: [echo], client }).start()).rejects.toMatchObject({ code: "permission_denied" });
  const warnings: string[] = [];
  const logger = { ...console, warn: (line: string) => void warnings.push(line) };
  const files = { authority, certificate: join(folder, "me.crt"), key: join(folder, "me.key") };
  const both = new Client({ url, tokenFile, tls: files, logger });
  expect(await both.request("GET", "/whoami")).toMatchObject({ name: "certificate me" });
  expect(warnings).toEqual([expect.stringContaining("ignores the token")]);
  await renew("second", "submitter");
  expect(await (await client.submit(echo, 2)).result()).toBe(2);
  expect((await client.events({ after: "e0", names: ["task.completed"] }).next()).value.name).toBe("task.completed");
  for (const tls of [undefined, { authority, serverName: "other.test" }]) {
    await expect(new Client({ url, tokenFile, tls }).submit(echo, 3)).rejects.toThrow("HIVE_CLIENT_TLS_AUTHORITY");
  }
});
