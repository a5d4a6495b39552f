/**
 * A real node for tests, and replays and drills without one.
 *
 * @module
 */
// biome-ignore-all lint/complexity/noArguments: checkArguments also needs those that have no parameter
import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { closeSync, mkdtempSync, openSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { checkArguments, checkMethods, optionsOf, promises, takes } from "./base/arguments.js";
import { HiveError, invalid } from "./base/errors.js";
import { parse } from "./base/json.js";
import { type ReservedPort, reservePort } from "./base/ports.js";
import type { TaskRef } from "./base/target.js";
import { encode } from "./base/values.js";
import { Client } from "./client/client.js";
import { pageOf, type SavedJournal } from "./durable/links/saved.js";
import { withRunFields } from "./durable/old_runs.js";
import { DryRun } from "./worker/dry_run.js";

export { type DrillOptions, type DrillRun, drill } from "./worker/drill.js";
export type { SavedJournal };

const READY_MS = 60_000;
const END_MS = 10_000;

/** How {@link Server.start} runs its node. The options also apply after each `restart`. */
export interface ServerOptions {
  /** The path of `hived`. Default: the variable `HIVED`, or else the PATH. */
  program?: string;
  /** More arguments, such as `["--set", "workers.grace_ms=500"]`. */
  args?: readonly string[];
  /** More variables. Those of this process that start with `HIVE_` are left out. */
  env?: Record<string, string>;
  /** The node's clock jumps to its next timer whenever no task is queued or running. */
  skipTime?: boolean;
}

const SERVER_OPTIONS = optionsOf<ServerOptions>()(["program", "args", "env", "skipTime"]);

/**
 * A `hived` of its own, on free loopback ports and in a temporary folder.
 *
 *     await using server = await Server.start();
 *     setClient(server.client);
 */
export class Server implements AsyncDisposable {
  /** Holds `data/` and `log`. */
  readonly folder = mkdtempSync(join(tmpdir(), "hive-"));
  readonly #options: ServerOptions;
  readonly #killOnExit = () => this.#process?.kill("SIGKILL");
  #process: ChildProcess | undefined;
  #client: Client | undefined;
  #reserved: ReservedPort | undefined;
  #url = "";

  private constructor(options: ServerOptions) {
    this.#options = options;
  }

  /**
   * Starts a node, and resolves when it accepts requests. Throws `not_found` if `hived` cannot be run, and
   * `unavailable`, with the end of its log, if it exits or is not ready within 20 s.
   */
  static async start(options: ServerOptions = {}): Promise<Server> {
    checkArguments("Server.start", arguments, promises(SERVER_OPTIONS));
    const server = new Server(options);
    try {
      await server.restart();
    } catch (error) {
      await server.close();
      throw error;
    }
    return server;
  }

  /** The address of the node's HTTP API. Pass it to another process as `HIVE_URL`. */
  get url(): string {
    return this.#url;
  }

  /** A client of this node, without a token. Assign it to `app.client`, or pass it to `setClient`. */
  get client(): Client {
    this.#client ??= new Client({ url: this.#url, token: "" });
    return this.#client;
  }

  /** What the node has written, for when a test fails. */
  log(): string {
    return readFileSync(join(this.folder, "log"), "utf8");
  }

  /** Stops the node if it runs, and starts it with the same data and HTTP port. */
  async restart(): Promise<void> {
    await this.stop();
    const { program = process.env.HIVED || "hived", args = [], env, skipTime } = this.#options;
    const data = join(this.folder, "data");
    this.#reserved ??= await reservePort();
    const address = `127.0.0.1:${this.#reserved.port}`;
    const inherited = Object.entries(process.env).filter(([name]) => !name.startsWith("HIVE_"));
    const ports = { HIVE_NODE_LISTEN: "127.0.0.1:0", HIVE_NODE_METRICS_LISTEN: "127.0.0.1:0" };
    const words = [
      "--data-dir",
      data,
      "--http-listen",
      address,
      ...args,
      ...(skipTime ? ["--set", "testing.skip_time=true"] : []),
    ];
    rmSync(join(data, "ports.json"), { force: true });
    const log = openSync(join(this.folder, "log"), "a");
    const child = spawn(program, words, {
      env: { ...Object.fromEntries(inherited), ...ports, ...env },
      stdio: ["ignore", log, log],
    });
    closeSync(log);
    await once(child, "spawn").catch((cause) => {
      const nextStep =
        process.platform === "linux"
          ? "put hived on the PATH, or set HIVED to its path"
          : "hived runs only on Linux: run the node in a container or in WSL 2, and set HIVE_URL and HIVE_TOKEN";
      throw new HiveError("not_found", `cannot run ${program}`, { cause, nextStep });
    });
    this.#process = child;
    process.on("exit", this.#killOnExit);
    const { http, https } = await this.#readPorts(child, join(data, "ports.json"));
    this.#url = https ? `https://127.0.0.1:${https}` : `http://127.0.0.1:${http}`;
  }

  /** Stops the node in good order. Its data stays, and its HTTP port is reserved, until {@link close}. */
  stop(): Promise<void> {
    return this.#end("SIGTERM");
  }

  /** Ends the node at once, as a crash would. */
  kill(): Promise<void> {
    return this.#end("SIGKILL");
  }

  /** Ends the node, and removes its folder. */
  async close(): Promise<void> {
    await this.kill();
    this.#reserved?.release();
    rmSync(this.folder, { recursive: true, force: true });
  }

  /** Calls {@link close} at the end of an `await using` block. */
  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  async #readPorts(child: ChildProcess, path: string): Promise<{ http?: number; https?: number }> {
    for (const endsAt = performance.now() + READY_MS; isRunning(child) && performance.now() < endsAt; await sleep(5)) {
      try {
        return JSON.parse(readFileSync(path, "utf8"));
      } catch {
        // The node writes the file when it listens.
      }
    }
    const why = isRunning(child)
      ? `it was not ready after ${READY_MS / 1000} seconds`
      : `its exit status is ${child.exitCode ?? child.signalCode}`;
    await this.kill();
    throw new HiveError("unavailable", `${child.spawnfile} did not start: ${why}. ${this.log().slice(-2000).trim()}`);
  }

  async #end(signal: NodeJS.Signals): Promise<void> {
    const child = this.#process;
    if (child && isRunning(child)) {
      const timer = setTimeout(() => child.kill("SIGKILL"), END_MS);
      child.kill(signal);
      await once(child, "exit");
      clearTimeout(timer);
    }
    process.off("exit", this.#killOnExit);
  }
}

checkMethods("server", Server, {
  log: takes(),
  restart: promises(),
  stop: promises(),
  kill: promises(),
  close: promises(),
});

function isRunning(child: ChildProcess): boolean {
  return child.exitCode === null && child.signalCode === null;
}

/** Where a replay has ended. */
export interface Replay<Result> {
  /** Whether the function has returned or restarted. */
  isFinished: boolean;
  /** What the function has returned; undefined if the journal ends before that. */
  result: Result | undefined;
  /** If the function is unfinished, the entries that it would start or await next, such as `charge#2`. */
  next: string[];
}

/**
 * Calls a workflow against a saved journal, with the checks of `worker.rehearse()`. Needs no node, and runs no
 * step. Throws `failed_precondition` if the run would warn or meet a bug, and else what the function throws.
 */
export async function replay<Input, Result>(
  task: TaskRef<Input, Result>,
  journal: SavedJournal,
  input?: NoInfer<Input>,
): Promise<Replay<Result>> {
  checkArguments("replay", arguments, promises("task", "journal", "input"));
  if (typeof task?.handler !== "function") throw invalid("task", "must be a task function with a handler");
  const page = withRunFields({ ...pageOf(journal) });
  const { value, contentType } = encode(input, "input");
  const spec = { type: task.type, payload: value && parse(value.text), content_type: contentType };
  const { findings, thrown, awaited, ...end } = await new DryRun(task as TaskRef, { spec, journal: page }).check();
  if (findings.length > 0) {
    throw new HiveError("failed_precondition", findings.map(({ message }) => message).join("\n"), {
      cause: thrown?.error,
    });
  }
  if (thrown) throw thrown.error;
  return end as Replay<Result>;
}
