// What a sender of one HTTP request does, and the sender that uses `node:http`.
import http from "node:http";
import https from "node:https";
import { urlToHttpOptions } from "node:url";
import { type Settings, type TlsOptions, watchedFile } from "./settings.js";

/** A firewall may silently forget an idle connection. Nodes close theirs after 75 s, and common proxies after 60 s. */
export const IDLE_MS = 15_000;
/** Some web firewalls reject a request without a user agent. */
export const USER_AGENT = "hive-orchestration (TypeScript)";
const TARGETS_MAX = 100;

/** What a sender needs of an AbortSignal. A real one is slow to create. */
export interface RequestSignal {
  readonly reason: unknown;
  /** Takes one listener, which must be added before the sender's first `await`. */
  addEventListener(type: "abort", listener: () => void): void;
}

export interface Outgoing {
  method: string;
  headers: Record<string, string>;
  body: string | Uint8Array | undefined;
  signal: RequestSignal;
}

export interface Incoming {
  status: number;
  retryAfter: string | null | undefined;
  warning?: string | null | undefined;
  /** The whole body. `onData` is called whenever a part of it has arrived. */
  bytes(onData?: () => void): Promise<Buffer>;
  /** The body as it arrives. */
  chunks(): AsyncIterable<Uint8Array> | Iterable<Uint8Array>;
}

export type Send = (url: string, request: Outgoing) => Promise<Incoming>;

export interface SenderOptions {
  /**
   * Returns a small body before its connection is back in the pool. The caller can act on it sooner, but a request that
   * follows in the same turn of the event loop needs another connection.
   */
  isEager?: boolean;
}

function readToEnd(response: http.IncomingMessage, onData?: () => void): Promise<Buffer> {
  return new Promise((resolve, reject) => {
    const chunks: Buffer[] = [];
    response.on("data", (chunk) => {
      chunks.push(chunk);
      onData?.();
    });
    response.on("end", () => resolve(Buffer.concat(chunks)));
    response.on("error", reject);
  });
}

function isBuffered({ complete, readableLength, headers }: http.IncomingMessage): boolean {
  return complete && readableLength > 0 && readableLength === Number(headers["content-length"]);
}

function incoming(response: http.IncomingMessage, isEager: boolean): Incoming {
  const bytes = (onData?: () => void): Promise<Buffer> => {
    if (!isEager || !isBuffered(response)) return readToEnd(response, onData);
    const body = response.read(response.readableLength);
    response.resume(); // only the end of the stream frees the connection
    return Promise.resolve(body);
  };
  return {
    status: response.statusCode ?? 0,
    retryAfter: response.headers["retry-after"],
    warning: response.headers["hive-warning"]?.toString(),
    bytes,
    chunks: () => response,
  };
}

interface Target {
  origin: string;
  isSecure: boolean;
  /** The value of the Host header. */
  host: string;
  /** An IPv6 address has no brackets here. */
  hostname: string;
  port: number;
  path: string;
  auth: string | null | undefined;
}

/** Parsed URLs. Most requests go to the same few. */
const targets = new Map<string, Target>();

export function targetOf(url: string): Target {
  let target = targets.get(url);
  if (!target) {
    if (targets.size === TARGETS_MAX) targets.clear();
    const parsed = new URL(url);
    const { origin, host, protocol } = parsed;
    const isSecure = protocol === "https:";
    const { hostname, port = isSecure ? 443 : 80, path, auth } = urlToHttpOptions(parsed);
    target = { origin, isSecure, host, hostname: hostname ?? "", port: Number(port), path: path ?? "/", auth };
    targets.set(url, target);
  }
  return target;
}

/** Returns a function that gives the options of a TLS connection, with the current text of the files. */
export function watchedTls(tls: TlsOptions = {}) {
  const authority = watchedFile(tls.authority, "tls.authority");
  const certificate = watchedFile(tls.certificate, "tls.certificate");
  const key = watchedFile(tls.key, "tls.key");
  return () => ({ ca: authority(), cert: certificate(), key: key(), servername: tls.serverName });
}

/** Serves proxies, event streams, Bun and Deno. A connection with TLS options is always direct. */
export function nodeSender({ tls, proxyEnv }: Partial<Settings> = {}, { isEager = false }: SenderOptions = {}): Send {
  const pool = { keepAlive: true, timeout: IDLE_MS, proxyEnv: tls ? undefined : proxyEnv };
  const plain = new http.Agent(pool);
  const secure = new https.Agent(pool); // a renewed certificate gets connections of its own
  const secured = watchedTls(tls);
  return (url, { method, headers, body, signal }) =>
    new Promise((resolve, reject) => {
      // Node.js copies the options several times, so it gets no more than it needs.
      const { hostname, port, path, auth } = targetOf(url);
      const options = { hostname, port, path, auth, method, headers: { "user-agent": USER_AGENT, ...headers } };
      const request = url.startsWith("https:")
        ? https.request(Object.assign(options, secured(), { agent: secure }))
        : http.request(Object.assign(options, { agent: plain }));
      signal.addEventListener("abort", () => {
        request.destroy(signal.reason as Error);
        reject(signal.reason); // a request emits no error while it waits for a proxy's tunnel
      });
      request.on("error", reject);
      request.on("response", (response) => resolve(incoming(response, isEager)));
      request.end(body);
    });
}
