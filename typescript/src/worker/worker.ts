// biome-ignore-all lint/complexity/noArguments: checkArguments also needs those that have no parameter
import { spawn } from "node:child_process";
import { randomBytes, randomInt } from "node:crypto";
import { statSync } from "node:fs";
import { hostname } from "node:os";
import { isMainThread } from "node:worker_threads";
import { checkArguments, checkMethods, optionsOf, promises, takes } from "../base/arguments.js";
import { type Duration, milliseconds } from "../base/duration.js";
import { HiveError, invalid } from "../base/errors.js";
import { amountTexts } from "../base/options.js";
import { isWorkflow, type TaskRef } from "../base/target.js";
import { Client, clientOf } from "../client/client.js";
import { wrapJoins } from "../durable/event_loop/joins.js";
import { JOURNAL_LEVEL } from "../durable/rules.js";
import type * as Api from "../generated/api.js";
import { Connection } from "../http/connection.js";
import { senderFor } from "../http/senders.js";
import type { OutboxDatabase } from "../outbox/database.js";
import { Relay, SIGNALS } from "../outbox/relay.js";
import { Engine, type EngineOptions } from "./engine.js";
import type { OnFailure } from "./failure_log.js";
import { JOURNAL_CACHE_BYTES } from "./journal_cache.js";
import { type Rehearsal, rehearse, REHEARSE_OPTIONS, type RehearseOptions } from "./rehearse.js";
import type { Around } from "./services.js";
import { HUNG_EXIT_STATUS } from "./session_protocol.js";
import { RUNNING_MAX } from "./shared_memory.js";

/** The inode that Linux gives the machine's own PID namespace. */
const FIRST_PID_NAMESPACE = 0xeffffffc;
const FEATURES = ["folder_parts", "guarded_steps", "output_globs", "path_checks", "declared_workflows", "strict_calls"];
const VERSION_BYTES_MAX = 64;
const WORKFLOWS_MAX = 256;
/** The time for the code after `run()`, if a handler has outlived the worker. */
const EXIT_MS = 5000;
const IMPORT_ADVICE = "import the modules that define the app's functions before you call run() or start()";

/**
 * The command `rehearse` stores a function here, which gets each worker instead of letting it start. It is global,
 * because the command and the program can have different copies of the package.
 */
export const INTERCEPT = Symbol.for("hive-orchestration.intercept");
export type Intercepting = { [INTERCEPT]?: (worker: Worker) => Promise<never> };

/** For `Hive`. These are symbols, so that they are no part of the public API. */
export const ADD = Symbol("hive.add");
export const CLIENT = Symbol("hive.client");

/** Which tasks a worker takes, how many it runs at a time, and when it shuts down. */
export interface WorkerOptions {
  /** The task functions to run. Each needs a handler. */
  tasks: readonly TaskRef[];
  /** How many tasks run at a time, up to 4,096. Default: 1. */
  slots?: number;
  /** Unique in the cluster. Default: `HIVE_WORKER_NAME`, or else the host, the process id and, in a container, a suffix. */
  name?: string;
  /**
   * The version of the code, up to 64 bytes. A workflow that this worker begins then runs only on workers of
   * that version, until it is moved or restarts.
   */
  version?: string;
  /** Gives the nodes, the credentials and the logger. Default: that of the first task's app. */
  client?: Client;
  /** Takes tasks of these queues only. Default: of all. */
  queues?: readonly string[];
  /** Up to 256 names of what this worker offers, such as `"ffmpeg"`. Tasks ask for them in `requiredCapabilities`. */
  capabilities?: readonly string[];
  /** Up to 64 pairs, such as `{ region: "eu" }`, by which tasks choose workers with `workerSelector` and `prefer`. */
  labels?: Record<string, string>;
  /** The pools to offer: amounts or lists of items, such as `{ memory: "8GiB", gpus: [0, 1] }`. Nothing is detected. */
  resources?: Record<string, number | string | readonly (number | string)[]>;
  /** How long running tasks may take to finish in a drain. Default: 30 s. */
  drainTimeout?: Duration;
  /** Drains after this long without a task. */
  idleExit?: Duration;
  /** Drains after this long, and lets running tasks finish. The worker gets no task whose run timeout ends later. */
  lifetime?: Duration;
  /**
   * The grace period of a silent worker, up to an hour. Default: the node's `workers.grace_ms`. The worker gets it
   * twice: before its session ends, and then to register again. So by default its tasks go to others about 5 s after a
   * crash, or after up to 15 s if the process is frozen or cut off.
   */
  grace?: Duration;
  /** How many tasks of a few milliseconds it may hold beyond its slots, up to 1,000, which is the default. */
  prefetchMax?: number;
  /** How much it keeps of the journals of suspended functions, counted as JSON. 0 keeps none. Default: 64 MiB. */
  journalCacheBytes?: number;
  /** Middleware that wraps each attempt, for tracing or metrics. It must call `next`, and return its result. */
  around?: Around;
  /** Runs once when a task has failed for good, for example to tell an error tracker. */
  onFailure?: OnFailure;
  /**
   * Relays the outbox of this database while the worker runs: a `postgresql://` URL, or a `pg.Pool`. With undefined,
   * the worker runs no relay.
   */
  outbox?: OutboxDatabase;
  /** The relay's token, with the role `submitter`. Default: `HIVE_SUBMITTER_TOKEN`, or else the client's credentials. */
  submitterToken?: string;
  /** For tests: replays workflows after every entry, which exposes effects outside steps. */
  replayAlways?: boolean;
}

export const WORKER_OPTIONS = optionsOf<WorkerOptions>()(
  [
    "tasks", "slots", "name", "version", "client", "queues", "capabilities", "labels", "resources", "drainTimeout",
    "idleExit", "lifetime", "grace", "prefetchMax", "journalCacheBytes", "around", "onFailure", "outbox",
    "submitterToken", "replayAlways",
  ],
);

let workerCount = 0;
/** Ends a process whose worker has left handlers behind. */
let exitTimer: NodeJS.Timeout | undefined;

/** Two containers on the host's network can share both the host name and the process id. */
function containerSuffix(): string {
  try {
    return statSync("/proc/self/ns/pid").ino === FIRST_PID_NAMESPACE ? "" : `-${randomBytes(3).toString("hex")}`;
  } catch {
    return ""; // not Linux, or no /proc
  }
}

function defaultName(): string {
  const given = process.env.HIVE_WORKER_NAME;
  delete process.env.HIVE_WORKER_NAME; // a second worker or a child process would displace this one
  return given || `${hostname().slice(0, 64)}-${process.pid}-${++workerCount}${containerSuffix()}`;
}

function inRange(value: number, field: string, least: number, most: number): number {
  if (!Number.isInteger(value) || value < least || value > most) throw invalid(field, `must be ${least} to ${most}`);
  return value;
}

function byType(tasks: readonly TaskRef[]): Map<string, TaskRef> {
  if (!Array.isArray(tasks) || tasks.length === 0) throw invalid("tasks", "must list at least one task function");
  const found = new Map<string, TaskRef>();
  for (const [index, task] of tasks.entries()) {
    if (typeof task?.handler !== "function") {
      throw invalid(`tasks[${index}]`, "has no handler", "pass one to app.task(), or list the result of implement()");
    }
    if (found.has(task.type)) throw invalid(`tasks[${index}]`, `repeats the type ${task.type}`);
    found.set(task.type, task);
  }
  if (tasks.filter(isWorkflow).length <= WORKFLOWS_MAX) return found;
  throw invalid("tasks", `must list at most ${WORKFLOWS_MAX} workflows`);
}

function checkVersion(version: string | undefined): string | undefined {
  if (version === undefined || version === "") return undefined;
  if (typeof version === "string" && Buffer.byteLength(version) <= VERSION_BYTES_MAX) return version;
  throw invalid("version", `must be a string of at most ${VERSION_BYTES_MAX} bytes`);
}

function checkQueues({ queues }: Api.OpenSessionRequest): void {
  const odd = queues?.find((name) => /[,*]/.test(name));
  if (odd === undefined) return;
  const nextStep = 'give each queue separately, as in ["mail", "default"]';
  throw invalid("queues", `cannot be a list or a pattern, got '${odd}'`, nextStep);
}

function workflowTypes(tasks: readonly TaskRef[]): Api.WorkflowType[] | undefined {
  const types = tasks.filter(isWorkflow).map((task) => ({
    type: task.type,
    is_structured: true,
    keeps_limits: task.config.keepLimits,
    is_guarded: true,
  }));
  return types.length > 0 ? types : undefined;
}

/** Exits beside hung handlers. Node.js then waits for its pool of threads, where one may be stuck in a system call. */
function exitForcibly(engine: Engine, status?: number): never {
  engine.prepareExit(); // first, because it would end the shell too
  // The shell kills this process, unless the end of its input first shows that it has exited.
  const script = `(sleep ${EXIT_MS / 1000}; kill -KILL ${process.pid}) & read line; kill $!`;
  spawn("sh", ["-c", script], { stdio: ["pipe", "ignore", "ignore"] }).on("error", () => {});
  process.exit(status ?? process.exitCode);
}

/** Ends the process after {@link EXIT_MS}, if a handler's socket or timer may be what keeps it alive. */
function exitIfHeldUp(engine: Engine): void {
  if (!engine.hasRunningHandlers || !isMainThread) return;
  const exit = () => {
    if (!engine.hasRunningHandlers) return;
    engine.connection.logger.warn("the process exits, although handlers are still running");
    exitForcibly(engine);
  };
  exitTimer = setTimeout(exit, EXIT_MS).unref();
}

/** Runs task functions. It survives restarts and failovers of nodes, and handlers that block the event loop. */
export class Worker implements AsyncDisposable {
  /** The name under which the worker registers, as `hivectl worker list` shows it. It is unique in the cluster. */
  readonly name: string;
  readonly #client: Client | undefined;
  readonly #tasks: TaskRef[];
  readonly #options: Omit<EngineOptions, "connection" | "tasks" | "ownsProcess">;
  readonly #newRelay: (client?: Client) => Relay | undefined;
  #isRunning = false;
  #engine: Engine | undefined;
  /** Settles like the engine's `done`, once the relay has stopped too. */
  #done: Promise<void> | undefined;

  /**
   * Checks the options, and connects only at {@link run} or {@link start}. Throws `invalid_argument` if `tasks` is
   * empty, repeats a type, or has a function without a handler.
   */
  constructor(options: WorkerOptions) {
    checkArguments("new Worker", arguments, takes(WORKER_OPTIONS));
    const { tasks, slots = 1, name, client, queues = [], capabilities = [], labels, resources } = options;
    const { drainTimeout, idleExit, lifetime, grace, prefetchMax = 1000, journalCacheBytes } = options;
    const { around, onFailure, replayAlways, version } = options;
    const { outbox, submitterToken = process.env.HIVE_SUBMITTER_TOKEN } = options;
    if (onFailure && typeof onFailure !== "function") throw invalid("onFailure", "must be a function");
    if (new.target === Worker || tasks.length !== 0) byType(tasks); // an app gets its functions later
    this.#tasks = tasks.slice();
    this.#newRelay = (client) => (outbox === undefined ? undefined : new Relay(outbox, { client, submitterToken }));
    this.#newRelay(); // checks its options
    this.name = name ?? defaultName();
    this.#client = client;
    this.#options = {
      spec: {
        name: this.name,
        slots: inRange(slots, "slots", 1, RUNNING_MAX),
        queues: queues.slice(),
        capabilities: capabilities.slice(),
        labels,
        resources: resources && amountTexts(resources),
        grace_ms: milliseconds(grace, "grace"),
        supports_files: true,
        features: FEATURES,
        journal_level: JOURNAL_LEVEL,
        version: checkVersion(version),
      },
      around,
      onFailure,
      replaysAlways: replayAlways ?? false,
      prefetchMax: Math.min(inRange(prefetchMax, "prefetchMax", 0, 1000), RUNNING_MAX - slots),
      journalCacheBytes: inRange(journalCacheBytes ?? JOURNAL_CACHE_BYTES, "journalCacheBytes", 0, 2 ** 40),
      drainTimeoutMs: milliseconds(drainTimeout ?? "30s", "drainTimeout"),
      idleExitMs: milliseconds(idleExit ?? 0, "idleExit"),
      lifetimeMs: milliseconds(lifetime ?? 0, "lifetime"),
    };
  }

  protected get [CLIENT](): Client {
    return this.#client ?? clientOf(this.#tasks[0]);
  }

  protected [ADD](task: TaskRef): void {
    if (this.#isRunning) {
      const message = `${task?.type} is defined while the worker is running`;
      throw new HiveError("failed_precondition", message, { nextStep: IMPORT_ADVICE });
    }
    this.#tasks.push(task);
  }

  #functions(): Map<string, TaskRef> {
    if (this.#tasks.length > 0) return byType(this.#tasks);
    throw new HiveError("failed_precondition", "the app has no function with a handler", { nextStep: IMPORT_ADVICE });
  }

  /**
   * Works until SIGTERM, SIGINT or SIGHUP, and then drains. A second signal stops the running tasks at once.
   * Rejects if the nodes refuse the worker.
   *
   * It ends the process with status 75 if it cannot get rid of handlers that ignore their timeout or cancel. Run it
   * under a supervisor that restarts it. After any other end of the worker, a handler that still runs keeps the
   * process alive for only 5 s, which is then the time for the code after this call.
   */
  async run(): Promise<void> {
    const intercept = (globalThis as Intercepting)[INTERCEPT];
    if (intercept) return intercept(this);
    const engine = this.#launch(isMainThread);
    let signals = 0;
    const onSignal = () => engine.endWithin(signals++ === 0 ? this.#options.drainTimeoutMs : 0);
    for (const signal of SIGNALS) process.on(signal, onSignal);
    try {
      await this.#done;
    } catch (error) {
      if (error !== engine.hungError || !isMainThread) throw error;
      if (signals === 0) exitForcibly(engine, HUNG_EXIT_STATUS);
    } finally {
      for (const signal of SIGNALS) process.off(signal, onSignal);
    }
    exitIfHeldUp(engine);
  }

  /**
   * Works in the background, and leaves signals to the program. Resolves once the worker has registered.
   *
   * It never ends the process. A worker that cannot get rid of its hung handlers drains instead, and {@link wait}
   * rejects with `failed_precondition`.
   */
  async start(): Promise<this> {
    const intercept = (globalThis as Intercepting)[INTERCEPT];
    if (intercept) return intercept(this);
    const engine = this.#launch(false);
    await Promise.race([engine.registered, this.#done]);
    engine.done.catch((error: Error) => engine.connection.logger.warn(`the worker has failed: ${error.message}`));
    return this;
  }

  /**
   * Replays the journals of all unfinished runs of this worker's types with its code, and returns those that would warn
   * or meet a bug. It runs no step, records nothing, and needs only the role `reader`.
   */
  async rehearse(options: RehearseOptions = {}): Promise<Rehearsal> {
    const tasks = [...this.#functions().values()];
    return rehearse({ client: this[CLIENT], tasks, around: this.#options.around }, options);
  }

  /** Resolves when the started worker has ended, for example after `idleExit`. Rejects if it could not go on. */
  async wait(): Promise<void> {
    await this.#done;
  }

  /** Takes no new tasks, and gives the running ones `drainTimeout` to finish. Resolves when the worker has ended. */
  drain(): Promise<void> {
    this.#engine?.endWithin(this.#options.drainTimeoutMs);
    return this.wait();
  }

  /** Like {@link drain}, but aborts the running tasks at once. They are queued again. */
  stop(): Promise<void> {
    this.#engine?.endWithin(0);
    return this.wait();
  }

  /** Calls {@link stop} at the end of an `await using` block, so running tasks are aborted and not drained. */
  [Symbol.asyncDispose](): Promise<void> {
    return this.stop();
  }

  #launch(ownsProcess: boolean): Engine {
    if (this.#isRunning) throw new HiveError("failed_precondition", "the worker is already running");
    const tasks = this.#functions();
    if (this.#tasks.some(isWorkflow)) wrapJoins();
    const spec = {
      ...this.#options.spec,
      task_types: [...tasks.keys()],
      incarnation: randomInt(1, 2 ** 48),
      workflows: workflowTypes(this.#tasks),
    };
    checkQueues(spec);
    const { settings, logger } = Client.connectionOf(this[CLIENT]);
    const connection = new Connection(settings, logger, senderFor(settings, { isEager: true }));
    clearTimeout(exitTimer);
    this.#engine = new Engine({ ...this.#options, spec, tasks, connection, ownsProcess });
    const relay = this.#newRelay(this[CLIENT])?.start();
    this.#isRunning = true;
    this.#done = this.#engine.done.finally(() => {
      this.#isRunning = false;
      return relay?.stop();
    });
    return this.#engine;
  }
}

checkMethods("worker", Worker, {
  run: promises(),
  start: promises(),
  rehearse: promises(REHEARSE_OPTIONS),
  wait: promises(),
  drain: promises(),
  stop: promises(),
});
