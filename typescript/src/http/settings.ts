import { readFileSync, statSync } from "node:fs";
import http from "node:http";
import { optionsOf } from "../base/arguments.js";
import { type Duration, milliseconds } from "../base/duration.js";
import { invalid } from "../base/errors.js";
import { consoleLogger, type Logger } from "../base/logger.js";
import { decodeText } from "../base/text.js";

/** Paths of PEM files. They are read again when they change. */
export interface TlsOptions {
  /** The cluster's CA certificate. Default: `HIVE_CLIENT_TLS_AUTHORITY`. */
  authority?: string;
  /** A client certificate. Default: `HIVE_CLIENT_TLS_CERTIFICATE`. */
  certificate?: string;
  /** Its key. Default: `HIVE_CLIENT_TLS_KEY`. */
  key?: string;
  /** The name in the node's certificate, if it is not the URL's host. Default: `HIVE_CLIENT_TLS_SERVER_NAME`. */
  serverName?: string;
}

export { consoleLogger, type Logger };

/** How a client reaches a cluster and authenticates. Most options default to environment variables. */
export interface ClientOptions {
  /** The nodes of one cluster. Default: `HIVE_URL`, separated by commas, or `http://127.0.0.1:7119`. */
  url?: string | readonly string[];
  /** An API token, which a node ignores beside a client certificate. Default: `HIVE_TOKEN`. */
  token?: string;
  /** A file with the token, which is read again when it changes. Default: `HIVE_CLIENT_TOKEN_FILE`. */
  tokenFile?: string;
  /** The CA and the client certificate for `https://` URLs. Default: the variables `HIVE_CLIENT_TLS_*`. */
  tls?: TlsOptions;
  /** How long a call is retried. Default: 1 minute. */
  timeout?: Duration;
  /** Where the client and its workers report outages, warnings and failed tasks. Default: standard error. */
  logger?: Logger;
}

const TLS_OPTIONS = optionsOf<TlsOptions>()(["authority", "certificate", "key", "serverName"]);
export const CLIENT_OPTIONS = optionsOf<ClientOptions>()(
  ["url", "token", "tokenFile", "tls", "timeout", "logger"],
  { nested: { tls: TLS_OPTIONS } },
);

/** Checked options. They are plain data, so that another thread can have a copy. */
export interface Settings {
  urls: string[];
  token: string | undefined;
  tokenFile: string | undefined;
  tls: TlsOptions | undefined;
  timeoutMs: number;
  /** Undefined without an outbound proxy. */
  proxyEnv: http.ProxyEnv | undefined;
}

export const IS_NODE_JS = !process.versions.bun && !process.versions.deno;

/** The proxy variables, as the runtime's `fetch` reads them. Node.js does so only on request. */
function readProxyEnv(): http.ProxyEnv | undefined {
  const isRequested = !IS_NODE_JS || process.env.NODE_USE_ENV_PROXY === "1";
  const env = Reflect.get(http.globalAgent, "options")?.proxyEnv ?? (isRequested ? process.env : {});
  const read = (name: string): string | undefined => env[name.toLowerCase()] || env[name];
  const fallback = read(IS_NODE_JS ? "HTTP_PROXY" : "ALL_PROXY");
  const [HTTP_PROXY, HTTPS_PROXY] = [read("HTTP_PROXY") || fallback, read("HTTPS_PROXY") || fallback];
  return HTTP_PROXY || HTTPS_PROXY ? { HTTP_PROXY, HTTPS_PROXY, NO_PROXY: read("NO_PROXY") } : undefined;
}

function checkedUrl(given: string): string {
  const text = given.trim().replace(/\/+$/, "");
  const url = URL.canParse(text) ? new URL(text) : undefined;
  const hasExtras = url && (url.search || url.hash || url.username || /\/api(\/v1)?$/.test(url.pathname));
  if (!url || !/^https?:$/.test(url.protocol) || hasExtras) {
    throw invalid("url", `${JSON.stringify(given)} is not a valid node URL`, "write http://HOST:PORT");
  }
  return url.href.replace(/\/$/, "");
}

export function readSettings({ url, token, tokenFile, tls, timeout }: ClientOptions): Settings {
  const { env } = process;
  const named = url ?? (env.HIVE_URL || "http://127.0.0.1:7119");
  const urls = (typeof named === "string" ? named.split(",") : named).filter((one) => one.trim()).map(checkedUrl);
  if (urls.length === 0) throw invalid("url", "must contain at least one node URL");
  const files: TlsOptions = {
    authority: tls?.authority ?? env.HIVE_CLIENT_TLS_AUTHORITY,
    certificate: tls?.certificate ?? env.HIVE_CLIENT_TLS_CERTIFICATE,
    key: tls?.key ?? env.HIVE_CLIENT_TLS_KEY,
    serverName: tls?.serverName ?? env.HIVE_CLIENT_TLS_SERVER_NAME,
  };
  const hasTls = urls.some((one) => one.startsWith("https:")) && Object.values(files).some(Boolean);
  if (hasTls && !files.certificate !== !files.key) throw invalid("tls", "needs both a certificate and its key");
  const timeoutMs = milliseconds(timeout ?? "1m", "timeout");
  if (timeoutMs === 0) throw invalid("timeout", "must be more than 0");
  const isGiven = token !== undefined || tokenFile !== undefined;
  return {
    urls,
    token: isGiven ? token : env.HIVE_TOKEN || undefined,
    tokenFile: isGiven ? tokenFile : env.HIVE_CLIENT_TOKEN_FILE,
    tls: hasTls ? files : undefined,
    timeoutMs,
    proxyEnv: readProxyEnv(),
  };
}

/** Reads a file now, and returns a function that gives its current text, or the last one while it is replaced. */
export function watchedFile(path: string | undefined, field: string): () => string | undefined {
  if (!path) return () => undefined;
  let version = "";
  let text = "";
  const current = () => {
    try {
      const { ino, mtimeMs, size } = statSync(path);
      if (`${ino} ${mtimeMs} ${size}` !== version) text = decodeText(readFileSync(path)).trim() || text;
      version = `${ino} ${mtimeMs} ${size}`;
    } catch (error) {
      if (!text) throw invalid(field, `cannot be read: ${(error as Error).message}`);
    }
    if (!text) throw invalid(field, `${path} is empty`);
    return text;
  };
  current();
  return current;
}
