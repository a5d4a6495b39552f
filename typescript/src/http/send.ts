// Two ways to send one HTTP request.
import http from "node:http";
import https from "node:https";
import type { Socket } from "node:net";
import { routeTo } from "./route.js";
import { type TlsOptions, watchedFile } from "./settings.js";

/** Less than nodes (75 s) and common proxies (60 s) allow, so that no request crosses their close on its way. */
const IDLE_MS = 30_000;
const CONNECT_MS = 10_000;

export interface Outgoing {
  method: string;
  headers: Record<string, string>;
  body: string | Uint8Array | undefined;
  signal: AbortSignal;
}

export interface Incoming {
  status: number;
  retryAfter: string | null | undefined;
  /** The whole body. `onData` is called whenever a part of it has arrived. */
  bytes(onData?: () => void): Promise<Buffer>;
  /** The body as it arrives. */
  chunks(): AsyncIterable<Uint8Array> | Iterable<Uint8Array>;
}

export type Send = (url: string, request: Outgoing) => Promise<Incoming>;

export const sendWithFetch: Send = async (url, request) => {
  // Refusing redirects keeps the token at its node, and saves fetch a copy of the body.
  const response = await fetch(url, { ...request, redirect: "error" });
  return {
    status: response.status,
    retryAfter: response.headers.get("retry-after"),
    bytes: async (onData) => {
      if (!onData) return Buffer.from(await response.arrayBuffer());
      const chunks: Uint8Array[] = [];
      for await (const chunk of response.body ?? []) {
        chunks.push(chunk);
        onData();
      }
      return Buffer.concat(chunks);
    },
    chunks: () => response.body ?? [],
  };
};

function incoming(response: http.IncomingMessage): Incoming {
  const bytes = (onData?: () => void) =>
    new Promise<Buffer>((resolve, reject) => {
      const chunks: Buffer[] = [];
      response.on("data", (chunk) => {
        chunks.push(chunk);
        onData?.();
      });
      response.on("end", () => resolve(Buffer.concat(chunks)));
      response.on("error", reject);
    });
  return {
    status: response.statusCode ?? 0,
    retryAfter: response.headers["retry-after"],
    bytes,
    chunks: () => response,
  };
}

/** Gives up on a dead machine while it is still certain that the request has not left. */
function limitConnect(request: http.ClientRequest, socket: Socket): void {
  if (!socket.connecting) return;
  const expire = () => {
    const error = Object.assign(new Error(`no connection within ${CONNECT_MS} ms`), { code: "EHOSTUNREACH" });
    if (socket.connecting) request.destroy(error);
  };
  const timer = setTimeout(expire, CONNECT_MS);
  socket.once("connect", () => clearTimeout(timer));
  for (const event of ["response", "error", "close"]) request.once(event, () => clearTimeout(timer));
}

/** Unlike fetch, `node:http` takes a CA and a client certificate. It also needs less time for a request. */
function directSender(tls: TlsOptions = {}): Send {
  const pool = { keepAlive: true, timeout: IDLE_MS };
  const plain = new http.Agent(pool);
  const secure = new https.Agent(pool); // a renewed certificate gets connections of its own
  const authority = watchedFile(tls.authority, "tls.authority");
  const certificate = watchedFile(tls.certificate, "tls.certificate");
  const key = watchedFile(tls.key, "tls.key");
  const secured = () => ({
    agent: secure,
    ca: authority(),
    cert: certificate(),
    key: key(),
    servername: tls.serverName,
  });
  return (url, { method, headers, body, signal }) =>
    new Promise((resolve, reject) => {
      const request = url.startsWith("https:")
        ? https.request(url, { method, headers, ...secured() })
        : http.request(url, { method, headers, agent: plain });
      signal.addEventListener("abort", () => {
        request.destroy(signal.reason);
        reject(signal.reason); // Deno 2.5 emits no event for a request whose connection was cut
      });
      request.on("socket", (socket) => limitConnect(request, socket));
      request.on("error", reject);
      request.on("response", (response) => resolve(incoming(response)));
      request.end(body);
    });
}

function unlessAborted<Value>(promise: Promise<Value>, signal: AbortSignal): Promise<Value> {
  return new Promise((resolve, reject) => {
    signal.addEventListener("abort", () => reject(signal.reason));
    promise.then(resolve, reject);
  });
}

/** How clients, workers and relays all reach their nodes. With TLS files, that is never through a proxy. */
export function nodeSender(tls?: TlsOptions): Send {
  const sendDirectly = directSender(tls);
  if (tls) return sendDirectly;
  return async (url, request) => {
    const found = routeTo(url.slice(0, url.lastIndexOf("/api/v1/")));
    const route = typeof found === "string" ? found : await unlessAborted(found, request.signal);
    request.signal.throwIfAborted();
    return route === "fetch" ? sendWithFetch(url, request) : sendDirectly(url, request);
  };
}
