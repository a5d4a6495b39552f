// Requests to a cluster: which node gets them, and when they are repeated.
import { randomUUID } from "node:crypto";
import { setImmediate as nextTurn, setTimeout as sleep } from "node:timers/promises";
import { optionsOf } from "../base/arguments.js";
import { startTimer } from "../base/duration.js";
import { errorOf, HiveError, hasCode, invalid, ProxyError, type Refusal } from "../base/errors.js";
import { confirmHeldEnd } from "../base/held_end.js";
import { isRecord, parse, stringify } from "../base/json.js";
import { warnOnce } from "../base/logger.js";
import { awaitsRegistration, awaitsRenewal } from "./rotation.js";
import type { Incoming, RequestSignal, Send } from "./send.js";
import { type Logger, type Settings, watchedFile } from "./settings.js";
import { SlowLink } from "./slow_link.js";

const TRY_MS = 10_000;
const TRY_MS_MAX = 640_000;
const WARN_AFTER_MS = 3000;
const NOT_REACHED = /^(ECONNREFUSED|ENOTFOUND|EAI_AGAIN|EHOSTUNREACH|ENETUNREACH|ERR_PROXY_TUNNEL|ERR_OSSL_.*)$/;
const UNTRUSTED = /CERT|UNABLE_TO_VERIFY|UNKNOWN_CA/;

type Scalar = string | number | boolean | Date;
export type Query = Record<string, Scalar | readonly Scalar[] | undefined>;

/** What `client.request` sends to a route of the HTTP API, and how it retries. */
export interface RequestOptions {
  /** The parameters of the URL, under the HTTP API's names. Undefined values are left out. */
  query?: Query;
  /** A value to send as JSON, or bytes. */
  body?: unknown;
  /** Whether doing it twice is harmless, so that it is sent again after a lost response. Default: true for GET. */
  isRepeatable?: boolean;
  /** How long the node may hold its response back, on top of the usual time. */
  waitMs?: number;
  /** How long to wait for a node, in place of the client's `timeout`. */
  submitTimeoutMs?: number;
  /** Ends the call and its retries with the signal's reason. The node may have applied a change all the same. */
  signal?: AbortSignal;
}

export interface Request extends RequestOptions {
  method: string;
  /** Below `/api/v1`. */
  path: string;
  /** Shared by all tries of a change, so that the node carries out only one of them. */
  callId?: string;
  headers?: Record<string, string>;
  /** Repeats the request until its signal aborts, while the cluster is unavailable or full. Gets each failure. */
  onWait?: (error: HiveError) => void;
  /** Lets a try outlast its timeout while it makes progress. */
  allowsSlowLink?: boolean;
  /** The caller asks again after an answer without news, so a repeat may drop the `wait` of the query. */
  isPoll?: boolean;
  /** How much longer than usual the request is repeated in an outage. */
  graceMs?: number;
}

/** `client.request` passes its options on, so JavaScript programs can set those of any request. */
export const REQUEST_OPTIONS = optionsOf<Request>()(
  [
    "query", "body", "isRepeatable", "waitMs", "signal", "method", "path", "callId", "headers", "onWait",
    "allowsSlowLink", "submitTimeoutMs", "isPoll", "graceMs",
  ],
  { advice: "put the fields of the request into body" },
);

/** The request has not left this process. */
export class NotReachedError extends HiveError {}

/** No node has confirmed a request within its `submitTimeoutMs`. */
export class SubmitTimeoutError extends HiveError {
  constructor(timeoutMs: number, cause: HiveError) {
    const message = `no node confirmed the call within the submitTimeout of ${timeoutMs / 1000} s: ${cause.message}`;
    const nextStep = "it may have taken effect, so repeat it only if it has an idempotencyKey or can run twice";
    super("unavailable", message, { cause, nextStep });
  }
}

/** An id or a name as part of a path. */
export function inPath(text: string, field: string): string {
  // URLs resolve "." and "..", even when they are escaped.
  if (typeof text !== "string" || /^\.{0,2}$/.test(text) || !text.isWellFormed()) {
    throw invalid(field, `must be an id or a name, got ${JSON.stringify(text)}`);
  }
  return encodeURIComponent(text);
}

/** The pause after so many failed rounds over all nodes. */
export function backoffMs(rounds: number): number {
  return rounds < 1 ? 0 : Math.min(25 * 2 ** Math.floor(rounds), 800);
}

/** Waits, and throws the signal's own reason if it aborts. */
export async function pause(ms: number, signal: AbortSignal | undefined): Promise<void> {
  await sleep(ms, undefined, { signal }).catch(() => signal?.throwIfAborted());
}

function queryText(query: Query | undefined): string {
  if (!query) return "";
  const pairs = new URLSearchParams();
  for (const [key, values] of Object.entries(query)) {
    for (const one of [values ?? []].flat()) pairs.append(key, one instanceof Date ? one.toISOString() : String(one));
  }
  const text = pairs.toString();
  return text && `?${text}`;
}

async function refusalOf(response: Incoming): Promise<HiveError> {
  const text = (await response.bytes()).toString();
  let problem: unknown;
  try {
    problem = JSON.parse(text);
  } catch {
    // A proxy's error page: the status must do.
  }
  const isProblem = isRecord(problem) && typeof problem.code === "string";
  return errorOf(isProblem ? (problem as Refusal) : {}, response.status, Number(response.retryAfter) * 1000 || 0);
}

function networkError(url: string, error: unknown): HiveError {
  const { code = "", message } = error as NodeJS.ErrnoException;
  if (UNTRUSTED.test(code)) {
    const nextStep = "check HIVE_CLIENT_TLS_AUTHORITY, HIVE_CLIENT_TLS_SERVER_NAME and the client certificate";
    return new HiveError("permission_denied", `TLS with ${url} failed: ${message}`, { nextStep, cause: error });
  }
  if (NOT_REACHED.test(code)) return new NotReachedError("unavailable", `cannot reach ${url}: ${message || code}`);
  return new HiveError("unavailable", `lost the connection to ${url}: ${message || code}`, { cause: error });
}

export function jsonOf<Body>(bytes: Buffer, url: string): Body {
  try {
    return parse(bytes.toString()) as Body;
  } catch {
    const nextStep = "check that the URL points to a node's HTTP API";
    throw new HiveError("internal", `the response is not valid JSON: ${url} sent it`, { nextStep });
  }
}

/**
 * Lets the event loop poll its sockets once, so that the connection pools drop what the other side has closed while
 * the loop was busy. If the caller runs in the poll phase, the first turn ends before the next poll.
 */
async function noticeClosedConnections(): Promise<void> {
  await nextTurn();
  await nextTurn();
}

/** Never rejects, because a request may also serve other callers. A call that changes something confirms by itself. */
function afterHeldEnd(): Promise<void> | undefined {
  return confirmHeldEnd()?.catch(() => {});
}

function mayRepeat(request: Request, error: unknown): error is HiveError {
  if (request.onWait && hasCode(error, "resource_exhausted", "deadline_exceeded")) return true;
  if (request.isPoll && request.waitMs && hasCode(error, "deadline_exceeded")) return true; // a proxy's 504
  // With a field, the error is about what was asked for, such as a full queue, and not about the node.
  if (hasCode(error, "resource_exhausted")) return !error.field;
  if (error instanceof NotReachedError || hasCode(error, "not_leader")) return true;
  return hasCode(error, "unavailable") && (request.isRepeatable ?? request.method === "GET");
}

/** Aborts a request when the node is silent for too long, or when the caller aborts. */
class Watchdog implements RequestSignal {
  /** Undefined until the request is aborted. */
  reason: unknown;
  readonly #forward = () => this.#abort(this.outer?.reason);
  #onAbort = () => {};
  #clear = () => {};

  constructor(
    readonly url: string,
    readonly outer: AbortSignal | undefined,
  ) {
    outer?.throwIfAborted();
    outer?.addEventListener("abort", this.#forward);
  }

  addEventListener(_type: "abort", listener: () => void): void {
    this.#onAbort = listener;
  }

  #abort(reason: unknown): void {
    if (this.reason !== undefined) return;
    this.reason = reason;
    this.#onAbort();
  }

  /** When the time is over, `link` may extend it. `totalMs` is `ms` plus the earlier periods. */
  arm(ms: number, link?: SlowLink, totalMs = ms): void {
    const silence = () => new HiveError("unavailable", `${this.url} did not answer within ${Math.round(totalMs)} ms`);
    const expire = async () => {
      let isCleared = false;
      this.#clear = () => {
        isCleared = true;
      };
      const moreMs = link ? await link.extensionMs() : 0;
      if (isCleared) return;
      if (moreMs > 0) this.arm(moreMs, link, totalMs + moreMs);
      else this.#abort(silence());
    };
    // After a blocked event loop, timers fire before a response that has long arrived is read.
    this.#clear = startTimer(ms, () => {
      const grace = setTimeout(expire, 10);
      this.#clear = () => clearTimeout(grace);
    });
  }

  disarm(): void {
    this.#clear();
  }

  /** What to throw for an error of the request. */
  explain(error: unknown): unknown {
    if (this.reason !== undefined) return this.reason;
    return error instanceof HiveError ? error : networkError(this.url, error);
  }

  close(): void {
    this.#clear();
    this.outer?.removeEventListener("abort", this.#forward);
  }
}

export class Connection {
  readonly #send: Send;
  readonly #tokenOfFile: () => string | undefined;
  /** Follows the URL in the message of a network error. */
  readonly #routeNote: string;
  #current = 0;
  /** Once a request has succeeded, a proxy's refusal counts as an outage. */
  #wasAccepted = false;

  constructor(
    readonly settings: Settings,
    readonly logger: Logger,
    send: Send,
    /** Gets each JSON body before its first try, which waits for the promise, if there is one. */
    readonly prepare?: (body: string, connection: Connection) => Promise<void> | undefined,
  ) {
    this.#send = send;
    this.#routeNote = settings.tls && settings.proxyEnv ? " (tried directly, as tls options bypass the proxy)" : "";
    this.#tokenOfFile = watchedFile(settings.token ? undefined : settings.tokenFile, "tokenFile");
    this.#token();
  }

  /** The node to ask. */
  get url(): string {
    return this.settings.urls[this.#current] as string;
  }

  /** The settings, with the token that its file has now. */
  get caller(): Settings {
    return this.settings.tokenFile ? { ...this.settings, token: this.#token() } : this.settings;
  }

  /** Moves on to the next node, unless another request has left this one already. */
  leave(url: string): void {
    if (this.url === url) this.#current = (this.#current + 1) % this.settings.urls.length;
  }

  /** Sends a request to any node, repeats it while that is safe, and parses the response. */
  async json<Body>(method: string, path: string, options: Partial<Request> = {}): Promise<Body> {
    return jsonOf(await this.bytes({ method, path, ...options }), this.url);
  }

  async bytes(asked: Request): Promise<Buffer> {
    const { waitMs = 0, graceMs = 0, isRepeatable = asked.method === "GET", onWait, submitTimeoutMs } = asked;
    // In Node.js 20, a spread that is followed by a new property is several times slower.
    let request = isRepeatable && asked.method !== "GET" ? Object.assign({}, asked, { callId: randomUUID() }) : asked;
    const body = this.#bodyOf(request);
    const held = afterHeldEnd();
    if (held) await held;
    const prepared = typeof body === "string" && this.prepare?.(body, this);
    if (prepared) await prepared;
    const limitMs = submitTimeoutMs ?? this.settings.timeoutMs;
    const endsAt = onWait ? Number.POSITIVE_INFINITY : performance.now() + limitMs + waitMs + graceMs;
    // A silent node must leave time to ask another.
    const firstTryMs = submitTimeoutMs && this.settings.urls.length > 1 ? Math.min(limitMs / 2, TRY_MS) : TRY_MS;
    let warnsAt = performance.now() + WARN_AFTER_MS + waitMs;
    let lastMessage = "";
    for (let failures = 1, tryMs = firstTryMs; ; failures++) {
      // A request on a closed connection looks like one whose response was lost, and this one cannot be sent again.
      if (!isRepeatable) await noticeClosedConnections();
      const { url } = this;
      const sentAt = performance.now();
      const leftMs = endsAt - sentAt;
      try {
        const timeoutMs = isRepeatable ? Math.min(leftMs, tryMs + waitMs) : leftMs;
        return await this.#exchange(url, request, body, timeoutMs, endsAt);
      } catch (error) {
        request.signal?.throwIfAborted();
        if (hasCode(error, "unavailable", "not_leader")) this.leave(url);
        if (!mayRepeat(request, error)) throw error;
        const pauseMs = Math.max(backoffMs(failures / this.settings.urls.length), error.retryAfter);
        const now = performance.now();
        // The last try may have had too little time to show the cause.
        if (now >= endsAt && !error.message.includes(lastMessage)) error.message += ` (the try before: ${lastMessage})`;
        if (now + pauseMs >= endsAt) throw submitTimeoutMs ? new SubmitTimeoutError(submitTimeoutMs, error) : error;
        lastMessage = error.message;
        // The request or its response may be large for a slow link.
        if (now - sentAt >= tryMs + waitMs) tryMs = Math.min(2 * tryMs, TRY_MS_MAX);
        // A proxy may end every long poll. A quick answer tells that from an outage.
        if (request.isPoll && request.query?.wait) request = { ...request, query: { ...request.query, wait: "0ms" } };
        if (onWait) onWait(error);
        else if (now >= warnsAt) {
          warnsAt = endsAt;
          this.logger.warn(`${error.message}; retrying for up to ${Math.round((endsAt - now) / 1000)} s`);
        }
        await pause(pauseMs, request.signal);
      }
    }
  }

  /** Sends a request to one node, once. */
  async once<Body>(url: string, request: Request, timeoutMs: number): Promise<Body> {
    return jsonOf(await this.#exchange(url, request, this.#bodyOf(request), timeoutMs), url);
  }

  /** The pieces of a stream of server-sent events from one node. Fails when the node is silent for `silenceMs`. */
  async *stream(url: string, request: Request, silenceMs: number): AsyncGenerator<Uint8Array> {
    await afterHeldEnd();
    const watchdog = new Watchdog(url, request.signal);
    try {
      watchdog.arm(silenceMs);
      const response = await this.#open(url, request, undefined, watchdog, "text/event-stream");
      for await (const chunk of response.chunks()) {
        watchdog.disarm(); // a slow reader is not a silent node
        yield chunk;
        watchdog.arm(silenceMs);
      }
    } catch (error) {
      throw watchdog.explain(error);
    } finally {
      watchdog.close();
    }
  }

  #token(): string | undefined {
    const token = this.settings.token || this.#tokenOfFile();
    if (token && !/^[!-~]+$/.test(token)) throw invalid("token", "must be printable ASCII without spaces");
    return token;
  }

  #bodyOf({ body }: Request): string | Uint8Array | undefined {
    return body === undefined || body instanceof Uint8Array ? body : stringify(body, "body");
  }

  /** Whether the node answers a small request, even if with a refusal. */
  async #isAlive(url: string, signal: AbortSignal | undefined, timeoutMs: number): Promise<boolean> {
    try {
      await this.#exchange(url, { method: "GET", path: "/whoami", signal }, undefined, timeoutMs);
      return true;
    } catch (error) {
      return hasCode(error, "not_found", "permission_denied", "resource_exhausted");
    }
  }

  /** No slow link extends the request beyond `endsAt`. */
  async #exchange(
    url: string,
    request: Request,
    body: string | Uint8Array | undefined,
    timeoutMs: number,
    endsAt = Number.POSITIVE_INFINITY,
  ): Promise<Buffer> {
    const watchdog = new Watchdog(url + this.#routeNote, request.signal);
    const link = request.allowsSlowLink
      ? new SlowLink(body, timeoutMs, endsAt, (ms) => this.#isAlive(url, request.signal, ms))
      : undefined;
    try {
      watchdog.arm(timeoutMs, link);
      const response = await this.#open(url, request, body, watchdog, "application/json");
      return await response.bytes(link?.noteData);
    } catch (error) {
      throw watchdog.explain(error);
    } finally {
      watchdog.close();
    }
  }

  async #open(
    url: string,
    request: Request,
    body: string | Uint8Array | undefined,
    signal: RequestSignal,
    accept: string,
  ) {
    const headers: Record<string, string> = { accept, ...request.headers };
    const token = this.#token();
    if (token) headers.authorization = `Bearer ${token}`;
    if (request.callId) headers["hive-call-id"] = request.callId;
    if (body !== undefined)
      headers["content-type"] = `application/${typeof body === "string" ? "json" : "octet-stream"}`;
    const address = `${url}/api/v1${request.path}${queryText(request.query)}`;
    const response = await this.#send(address, { method: request.method, headers, body, signal });
    if (response.warning) warnOnce(this.logger, response.warning);
    if (response.status >= 200 && response.status < 300) {
      this.#wasAccepted = true;
      return response;
    }
    const refusal = await refusalOf(response);
    if (this.#wasAccepted && refusal instanceof ProxyError) throw new HiveError("unavailable", refusal.message);
    const { tokenFile } = this.settings;
    if (tokenFile && !this.settings.token && awaitsRenewal(refusal, request.path, this.#wasAccepted))
      throw new HiveError("unavailable", `${refusal.message}: ${tokenFile}`, { nextStep: "renew the file" });
    const isPassing =
      refusal.code === "permission_denied" &&
      (this.#token() !== token || awaitsRegistration(refusal, request.path, this.settings));
    throw isPassing ? new HiveError("unavailable", `the credentials have just changed: ${refusal.message}`) : refusal;
  }
}
