// What the tests share.
import { spawn } from "node:child_process";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { fileURLToPath } from "node:url";
import {
  type Api,
  Client,
  type Handle,
  type Hive,
  type HiveOptions,
  setClient,
  type TaskRef,
  Worker,
  type WorkerOptions,
} from "hive-orchestration";
import { Server, type ServerOptions } from "hive-orchestration/testing";
import { afterAll, expect, onTestFinished } from "vitest";
import { reservePort } from "../src/base/ports.js";
import { appNamed } from "./declared.js";

/** One node for a whole file, with the default client. */
export async function sharedNode() {
  const server = await Server.start();
  const warnings: string[] = [];
  const client = new Client({ url: server.url, token: "", logger: { warn: (text) => warnings.push(text) } });
  setClient(client);
  afterAll(() => server.close());
  return { server, client, warnings };
}

/** A node until the end of the test. */
export async function ownNode(options?: ServerOptions): Promise<Server> {
  const server = await Server.start(options);
  onTestFinished(() => server.close());
  return server;
}

/** Three nodes until the end of the test. The leader's URL comes first. */
export async function ownCluster(): Promise<{ leader: Server; url: string[] }> {
  const endpoints = (await freePorts(3)).map((port) => `127.0.0.1:${port}`);
  const peers = endpoints.map((endpoint, index) => `${index + 1}=${endpoint}`).join(",");
  const nodes = await Promise.all(
    endpoints.map((endpoint, index) => {
      const cluster = { HIVE_CLUSTER_NAME: "tests", HIVE_CLUSTER_NODE_ID: `${index + 1}`, HIVE_CLUSTER_PEERS: peers };
      return ownNode({ env: { HIVE_NODE_LISTEN: endpoint, HIVE_CLUSTER_ENDPOINT: endpoint, ...cluster } });
    }),
  );
  const anyNode = (nodes[0] as Server).client;
  await anyNode.setLimit("first", { maxRunning: 1 }); // answered once there is a leader
  const { leader_id } = await anyNode.request<Api.ClusterStatusResponse>("GET", "/cluster");
  const leader = nodes[Number(leader_id) - 1] as Server;
  return { leader, url: [leader, ...nodes.filter((node) => node !== leader)].map((node) => node.url) };
}

/** A worker until the end of the test. Its long grace keeps a busy machine from making it lose its tasks. */
export function work(tasks: TaskRef[], options: Partial<WorkerOptions> = {}): Promise<Worker> {
  const worker = new Worker({ tasks, slots: 4, grace: "1m", ...options });
  onTestFinished(() => worker.stop());
  return worker.start();
}

let appCount = 0;

/** An app with a name of its own. If the test starts its worker, that stops at the test's end. */
export function newApp(options: Partial<HiveOptions> = {}, name = `app${++appCount}`): Hive {
  const app = appNamed(name, options);
  onTestFinished(() => app.stop());
  return app;
}

/** The environment of a child process. It keeps the variables that stop Bun and Deno from using the network. */
export function childEnv(variables: Record<string, string>): NodeJS.ProcessEnv {
  const { DENO_NO_UPDATE_CHECK, DO_NOT_TRACK } = process.env;
  return { DENO_NO_UPDATE_CHECK, DO_NOT_TRACK, ...variables };
}

/** A path relative to tests/. */
export const pathOf = (path: string) => fileURLToPath(new URL(path, import.meta.url));

/** A process until the end of the test, and the lines that it prints. */
export function launch(url: string, program: string, args: string[]) {
  const env = childEnv({ HIVE_URL: url, PYTHONPATH: pathOf("../../python/src") });
  const child = spawn(program, args, { env, stdio: ["pipe", "pipe", "inherit"] });
  onTestFinished(() => void child.kill("SIGKILL"));
  const lines: string[] = [];
  createInterface(child.stdout).on("line", (line) => lines.push(line));
  return { child, lines };
}

export function temporaryFolder(): string {
  const folder = mkdtempSync(join(tmpdir(), "hive-test-"));
  onTestFinished(() => rmSync(folder, { recursive: true, force: true }));
  return folder;
}

/** Ports that stay reserved until the end of the test. */
export async function freePorts(count: number): Promise<number[]> {
  const reserved = await Promise.all(Array.from({ length: count }, reservePort));
  for (const { release } of reserved) onTestFinished(release);
  return reserved.map(({ port }) => port);
}

/** Waits until a task has this state, or this reason. */
export async function reaches(handle: Handle, stateOrReason: string): Promise<void> {
  await expect.poll(() => handle.get().then(({ status }) => [status.state, status.reason])).toContain(stateOrReason);
}

/** Waits until a workflow is parked, and returns the message of its bug. */
export async function bugOf(run: Handle): Promise<string | undefined> {
  const read = async () => (await run.get()).status.journal?.parking?.message;
  await expect.poll(read, { timeout: 20_000 }).toBeTruthy();
  return read();
}

/** A promise that the test resolves. */
export function gate() {
  let open!: () => void;
  const opened = new Promise<void>((resolve) => {
    open = resolve;
  });
  return { open, opened };
}

export async function collect<Item>(items: AsyncIterable<Item>): Promise<Item[]> {
  const list = [];
  for await (const item of items) list.push(item);
  return list;
}
