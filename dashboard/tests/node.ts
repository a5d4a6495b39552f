// Real nodes and workers for the tests, on free ports and in folders of their own.
import { spawn, type ChildProcess } from "node:child_process";
import { existsSync, mkdtempSync, readFileSync, rmSync } from "node:fs";
import { createServer as createHttpServer, type Server } from "node:http";
import { tmpdir } from "node:os";
import { dirname, join, resolve } from "node:path";
import { reservePort } from "../../typescript/src/base/ports";

const hived = resolve(process.env.HIVED ?? "../build/bin/hived");
export const programs = dirname(hived);

export async function until<T>(what: string, look: () => Promise<T | undefined | false | null> | T | undefined | false | null, ms = 60_000): Promise<T> {
  const end = Date.now() + ms;
  for (;;) {
    const found = await look();
    if (found) return found;
    if (Date.now() > end) throw new Error(`${what}: not within ${ms} ms`);
    await new Promise((next) => setTimeout(next, 50));
  }
}

const freePort = async () => (await reservePort()).port;

// The long timeouts keep a busy machine from losing a worker or changing the leader. Most workers that tests play send no heartbeats.
const settings = ["webhooks.allow_private_addresses=true", "workers.grace_ms=600000", "cluster.election_ms=2000"];

export const planFlags = {
  is_strict: true,
  has_guarded_steps: true,
  has_hermetic_cache: true,
  has_guarded_inputs: true,
};

/** Gives the plan in a request the flags that an app sends. */
function withPlanFlags(key: string, value: unknown): unknown {
  return key === "document" || key === "plan" ? { ...planFlags, ...(value as object) } : value;
}

/** The part of a session's request with which a worker offers these types as workflows, as an app does. */
export const workflowOffer = (...types: string[]) => ({
  task_types: types,
  journal_level: 23,
  workflows: types.map((type) => ({ type, is_structured: true, is_guarded: true, keeps_limits: true })),
});

/** The report of a workflow whose code has thrown an error for good. Without the error, the node would park the run. */
export const thrown = (message: string) => ({ failed: { message, is_retryable: false, error: { type: "TaskError" } } });

export class Node {
  process!: ChildProcess;
  http = "";
  endpoint = "";
  private log = "";

  constructor(
    readonly folder: string,
    private readonly options: string[],
  ) {}

  async start() {
    // The same port again, should it be started again.
    if (!this.options.includes("--http-listen")) this.options.push("--http-listen", `127.0.0.1:${await freePort()}`);
    const ports = join(this.folder, "ports.json");
    rmSync(ports, { force: true });
    this.process = spawn(hived, ["--data-dir", this.folder, "--metrics-listen", "127.0.0.1:0", ...settings.flatMap((one) => ["--set", one]), ...this.options], { stdio: ["ignore", "pipe", "pipe"] });
    const keep = (piece: Buffer) => (this.log = (this.log + piece).slice(-5_000));
    this.process.stdout!.on("data", keep);
    this.process.stderr!.on("data", keep);
    const read = () => {
      if (this.process.exitCode !== null) throw new Error(`hived ended: ${this.log}`);
      return existsSync(ports) && readFileSync(ports, "utf8").trim().endsWith("}") && JSON.parse(readFileSync(ports, "utf8"));
    };
    const found = await until("ports.json", read);
    this.http = `http://127.0.0.1:${found.http}`;
    this.endpoint = `127.0.0.1:${found.clients}`;
  }

  async api<T = Record<string, never>>(method: string, path: string, body?: unknown): Promise<T> {
    const response = await fetch(`${this.http}/api/v1${path}`, { method, body: body === undefined ? undefined : JSON.stringify(body, withPlanFlags) });
    const text = await response.text();
    if (!response.ok) throw new Error(`${method} ${path}: ${response.status} ${text}`);
    return (text ? JSON.parse(text) : {}) as T;
  }

  async stop(signal: NodeJS.Signals = "SIGTERM") {
    await end(this.process, signal);
  }
}

async function end(process: ChildProcess, signal: NodeJS.Signals) {
  if (process.exitCode !== null || process.signalCode !== null) return;
  const ended = new Promise((next) => process.once("exit", next));
  process.kill(signal);
  const timer = setTimeout(() => process.kill("SIGKILL"), 15_000);
  await ended;
  clearTimeout(timer);
}

export class System {
  readonly folder = mkdtempSync(join(tmpdir(), "hive-dashboard-"));
  readonly nodes: Node[] = [];
  private readonly workers: ChildProcess[] = [];
  private readonly receivers: Server[] = [];

  static async start(count: 1 | 3 = 1): Promise<System> {
    const made = new System();
    const ports = await Promise.all(Array.from({ length: count }, freePort));
    const peers = ports.map((port, at) => `${at + 1}=127.0.0.1:${port}`).join(",");
    for (let at = 0; at < count; ++at) {
      const own = ["--listen", `127.0.0.1:${ports[at]}`, ...(count === 1 ? [] : ["--set", "cluster.name=demo", "--set", `cluster.node_id=${at + 1}`, "--set", `cluster.peers=${peers}`])];
      made.nodes.push(new Node(join(made.folder, `node-${at + 1}`), own));
    }
    await Promise.all(made.nodes.map((one) => one.start()));
    return made;
  }

  get node() {
    return this.nodes[0];
  }

  /** The place of the node that leads, other than `not`. */
  leader = (not = -1) =>
    until("a leader", async () => {
      for (const [at, node] of this.nodes.entries()) {
        if (at === not || node.process.exitCode !== null || node.process.signalCode !== null) continue;
        const told = await node.api<{ role: string }>("GET", "/cluster").catch(() => null);
        if (told?.role === "leader") return { at };
      }
      return null;
    }).then((found) => found.at);

  startWorker(name: string, slots: number, options: string[] = []): ChildProcess {
    const worker = spawn(join(programs, "hive-worker"), ["--name", name, "--slots", String(slots), ...options], { stdio: "ignore", env: { ...process.env, HIVE_ENDPOINT: this.nodes.map((one) => one.endpoint).join(",") } });
    this.workers.push(worker);
    return worker;
  }

  /** Starts a webhook receiver on loopback that answers every request with `status`, and returns its URL. */
  async startReceiver(status = 204): Promise<string> {
    const receiver = createHttpServer((request, response) => request.resume().on("end", () => response.writeHead(status).end()));
    this.receivers.push(receiver);
    await new Promise<void>((listening) => receiver.listen(0, "127.0.0.1", listening));
    return `http://127.0.0.1:${(receiver.address() as { port: number }).port}/hook`;
  }

  async stop() {
    await Promise.all(this.workers.map((one) => end(one, "SIGKILL")));
    await Promise.all(this.nodes.map((one) => one.stop("SIGKILL")));
    for (const receiver of this.receivers) receiver.close();
    rmSync(this.folder, { recursive: true, force: true });
  }
}
