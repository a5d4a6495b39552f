// Two ways to send one HTTP request.
import http from "node:http";
import https from "node:https";
import { type Settings, type TlsOptions, watchedFile } from "./settings.js";

/** Less than nodes (75 s) and common proxies (60 s) allow, so that no request crosses their close on its way. */
const IDLE_MS = 30_000;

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

/** Unlike fetch, `node:http` takes a CA and a client certificate. It also needs less time for a request. */
export function nodeSender(tls: TlsOptions = {}): Send {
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
      request.on("error", reject);
      request.on("response", (response) => resolve(incoming(response)));
      request.end(body);
    });
}

/** For submits, messages, workers and relays, which avoid the cost of fetch unless they need its proxy. */
export function senderFor({ tls, followsProxy }: Settings): Send {
  return followsProxy ? sendWithFetch : nodeSender(tls);
}

/** Whether a proxy variable is set, and fetch reads it. Node.js does so only on request. */
export function hasProxy(): boolean {
  const { env, versions } = process;
  const isRequested = env.NODE_USE_ENV_PROXY === "1" || Reflect.get(http.globalAgent, "options")?.proxyEnv;
  if (!isRequested && !versions.bun && !versions.deno) return false;
  return ["HTTPS_PROXY", "HTTP_PROXY", "ALL_PROXY"].some((name) => env[name] || env[name.toLowerCase()]);
}
