import { Worker as Thread } from "node:worker_threads";
import { errorOf, HiveError, hasCode } from "../base/errors.js";
import type * as Api from "../generated/api.js";
import type { Connection, Query } from "../http/connection.js";
import { Bell } from "../reports/bell.js";
import { TooSlowError } from "../reports/outbox.js";
import {
  clockNs,
  HUNG_EXIT_STATUS,
  type ThreadData,
  type ThreadMessage,
  type WorkerMessage,
} from "./session_protocol.js";
import type { Shared } from "./shared_memory.js";

/** session_thread.ts with all its imports. The build inserts it as text, so that a bundled worker needs no other file. */
declare const SESSION_THREAD_SOURCE: string;

const ANSWER_MS = 5000;
const ANSWER_MS_MAX = 320_000;
const TOO_SLOW_MS = 55_000; // a node stops reading a request after 60 s
/** With less idle time, a task has blocked the event loop, and that may have held up the request. */
const TOO_SLOW_IDLE_MS = 5000;

/** Bun and Deno do not measure this, so a request never counts as too slow there. */
function loopIdleMs(): number {
  return performance.nodeTiming?.idleTime ?? 0;
}

interface PostOptions {
  query?: Query;
  /** How long the node may hold the request. */
  waitMs?: number;
  /** Large requests have their own timeout, which the small ones beside them do not reset. */
  isLarge?: boolean;
}

/** One registration at one node. */
export class Session {
  readonly #abort = new AbortController();
  /** The timeouts of the kinds of request whose last request has failed. */
  readonly #answerMs = new Map<string, number>();
  #isDraining = false;
  #isDrained = false;
  #heardNs = 0n;

  constructor(
    readonly connection: Connection,
    readonly number: number,
    readonly url: string,
    readonly path: string,
    /** When the last heartbeat that the node has answered was sent, by `clockNs`. */
    readonly heartbeatNs: () => bigint = () => 0n,
    /** Called when a node answers that it does not have this session. */
    readonly onUnknown: () => void = () => {},
  ) {}

  /** Whether the node has said that no new tasks will come. */
  get isDrained(): boolean {
    return this.#isDrained;
  }

  /** When the last reports that the node has answered were sent, by `clockNs`. */
  get heardNs(): bigint {
    return this.#heardNs;
  }

  /** Waits up to `waitMs` for tasks. */
  async claim(body: unknown, waitMs: number, onClaim: (claim: Api.Claim) => void): Promise<Api.Claim> {
    const claim = await this.post<Api.Claim>("/claim", body, { query: { wait: `${waitMs}ms` }, waitMs });
    onClaim(claim); // the last tasks must be held before the session counts as drained
    this.#isDrained = claim.is_draining;
    return claim;
  }

  async report(body: unknown, options: PostOptions): Promise<Api.ReportTasksResponse> {
    const sentNs = clockNs();
    const response = await this.post<Api.ReportTasksResponse>("/reports", body, options);
    if (sentNs > this.#heardNs) this.#heardNs = sentNs;
    return response;
  }

  /** Asks the node for no new tasks, unless that request has succeeded or is under way. */
  drain(): void {
    if (this.#isDraining) return;
    this.#isDraining = true;
    this.post("/drain", {}).catch(() => {
      this.#isDraining = false;
    });
  }

  /**
   * A failure doubles the next timeout, or a request that is large for its link would be repeated for ever. Throws
   * {@link TooSlowError} if the request has used up the node's time limit.
   */
  async post<Body>(path: string, body: unknown, { query, waitMs = 0, isLarge }: PostOptions = {}): Promise<Body> {
    const { signal } = this.#abort;
    const request = { method: "POST", path: this.path + path, body, query, signal, allowsSlowLink: true };
    const kind = isLarge ? "large" : path;
    const answerMs = this.#answerMs.get(kind) ?? ANSWER_MS;
    this.#answerMs.set(kind, Math.min(2 * answerMs, ANSWER_MS_MAX));
    const sentNs = clockNs();
    const idleMs = loopIdleMs();
    try {
      const answer = await this.connection.once<Body>(this.url, request, waitMs + answerMs);
      this.#answerMs.delete(kind);
      return answer;
    } catch (error) {
      if (hasCode(error, "not_found") && error.field === "session_id") this.onUnknown();
      // If the node has answered heartbeats all the while, then it is the link that is too slow.
      const lastedMs = Number(this.heartbeatNs() - sentNs) / 1e6;
      const wasIdle = loopIdleMs() - idleMs >= TOO_SLOW_IDLE_MS;
      if (lastedMs < TOO_SLOW_MS || !wasIdle || !(error instanceof HiveError)) throw error;
      const text = `a request has failed after ${Math.round(lastedMs / 1000)} s, although the node answers heartbeats`;
      this.connection.logger.warn(`${text}; the worker's link may be too slow for it: ${error.message}`);
      throw new TooSlowError(error.code, error.message, { field: error.field, cause: error });
    }
  }

  /** Fails the open requests and all later ones. The node keeps the worker's tasks for the grace period. */
  abandon(): void {
    this.#abort.abort(new HiveError("unavailable", "the worker has left its session"));
  }

  /** Unregisters. The node queues the worker's tasks again. */
  async end(): Promise<void> {
    await this.connection.once(this.url, { method: "DELETE", path: this.path }, ANSWER_MS);
  }
}

export interface SessionListener {
  onOpened(kept: Api.TaskAttempt[]): void;
  onCancel(attempts: Api.TaskAttempt[]): void;
  onHung(names: string[]): void;
  onTaken(names: string[]): void;
  /** The worker cannot go on. */
  onFailure(error: unknown): void;
}

/** The worker's view of the session that its session thread keeps open. */
export class Registration {
  readonly #connection: Connection;
  readonly #listener: SessionListener;
  readonly #shared: Shared;
  readonly #changed = new Bell();
  readonly #thread: Thread;
  #session: Session | undefined;
  #graceNs = 0n;
  #isClosed = false;
  /** Whether the session outlasts {@link close}. */
  #isKept = false;

  constructor(
    connection: Connection,
    worker: Pick<ThreadData, "spec" | "retiresAt" | "endsProcess" | "probeKey">,
    shared: Shared,
    listener: SessionListener,
  ) {
    this.#connection = connection;
    this.#shared = shared;
    this.#listener = listener;
    const started = { ns: clockNs(), wallMs: Date.now() };
    const workerData: ThreadData = { ...worker, settings: connection.settings, memory: this.#shared.memory, started };
    // The thread needs none of the program's loaders and preloaded modules.
    const options = { workerData, execArgv: [], env: { ...process.env, NODE_OPTIONS: "" } };
    this.#thread = new Thread(SESSION_THREAD_SOURCE, { ...options, eval: true });
    this.#thread.on("message", (message: ThreadMessage) => this.#heed(message));
    this.#thread.on("error", (cause: Error) => {
      listener.onFailure(new HiveError("internal", `the session thread failed: ${cause.message}`, { cause }));
    });
  }

  /** The session, if there is one at the moment. */
  get session(): Session | undefined {
    return this.#session?.number === this.#shared.session ? this.#session : undefined;
  }

  /**
   * Whether the node has heard from the worker within the grace period. If not, it may have given the worker's tasks
   * to others. A response counts from when its request was sent, because it may have waited in a frozen process.
   */
  get holdsLeases(): boolean {
    const { session } = this;
    const since = clockNs() - this.#graceNs;
    return session !== undefined && (session.heardNs > since || this.#shared.heardNs > since);
  }

  /** Waits for a session. Returns undefined once this is closed. */
  async opened(): Promise<Session | undefined> {
    while (!this.session && !this.#isClosed) await this.#changed.wait();
    return this.session;
  }

  /** Has the thread send a heartbeat now, which also checks the session. */
  wakeThread(message: WorkerMessage = {}): void {
    this.#thread.postMessage(message);
  }

  /** Ends the heartbeats, and unregisters. With `keepsSession`, only {@link leave} does that. */
  async close(keepsSession: boolean): Promise<void> {
    const { session } = this;
    this.#isClosed = true;
    this.#isKept = keepsSession;
    this.#replace(undefined);
    if (keepsSession) {
      this.wakeThread({ hasEnded: true });
      return this.#thread.unref();
    }
    await this.#thread.terminate();
    await session?.end().catch((error: Error) => {
      this.#connection.logger.warn(`the worker has stopped, but could not unregister: ${error.message}`);
    });
  }

  /** Ends a session that {@link close} has kept. Blocks until the thread has left, also if it leaves unasked. */
  leave(): void {
    if (this.#isKept) {
      this.#shared.beginLeaving();
      this.wakeThread({ leaves: true });
    }
    this.#shared.awaitLeaving();
    if (this.#isKept) void this.#thread.terminate();
    this.#isKept = false;
  }

  #replace(session: Session | undefined): void {
    this.#session?.abandon();
    this.#session = session;
    this.#changed.ring();
  }

  #heed(message: ThreadMessage): void {
    if (this.#isClosed) return;
    if (message.kind === "opened") {
      this.#graceNs = BigInt(message.graceMs) * 1_000_000n;
      const heartbeatNs = () => this.#shared.heardNs;
      const onUnknown = () => this.wakeThread({ unknownSession: message.number });
      this.#replace(new Session(this.#connection, message.number, message.url, message.path, heartbeatNs, onUnknown));
      this.#listener.onOpened(message.kept);
    } else if (message.kind === "left") this.#replace(undefined);
    else if (message.kind === "cancel") this.#listener.onCancel(message.attempts);
    else if (message.kind === "hung") this.#listener.onHung(message.names);
    else if (message.kind === "taken") this.#listener.onTaken(message.names);
    else if (message.kind === "exit") process.exit(HUNG_EXIT_STATUS);
    else if (message.kind === "warning") this.#connection.logger.warn(message.text);
    else this.#listener.onFailure(errorOf(message.refusal));
  }
}
