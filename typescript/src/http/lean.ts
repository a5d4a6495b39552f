// A lean HTTP/1.1 client. `node:http` takes more CPU time for a small request than the rest of a submit.
//
// It sends each request once, and follows no redirect. Only `Connection` knows what is safe to send again, and where.
import { channel } from "node:diagnostics_channel";
import net from "node:net";
import tls from "node:tls";
import { invalid } from "../base/errors.js";
import { emptyContext } from "../base/interpreter.js";
import { ResponseParser } from "./response_parser.js";
import { IDLE_MS, type Incoming, type Outgoing, type Send, targetOf, USER_AGENT, watchedTls } from "./send.js";
import type { TlsOptions } from "./settings.js";

/** Announces each request as `fetch` does on its own channel, for the check for outside work. */
export const REQUEST_CHANNEL = "hive-orchestration:request";

const IDLE_CONNECTIONS_MAX = 256;
const TOKEN = /^[\w!#$%&'*+.^`|~-]+$/;
const HEADER_VALUE = /^[\t -~]*$/;

const requests = channel(REQUEST_CHANNEL);
/** All sockets read into this, and each read is copied before the next. */
let readBuffer: Buffer | undefined;

type Target = ReturnType<typeof targetOf>;
type Credentials = ReturnType<ReturnType<typeof watchedTls>>;

/** The head of a request. The URL parser has escaped the path. */
function headOf({ host, path }: Target, { method, headers, body = "" }: Outgoing): string {
  if (!TOKEN.test(method)) throw invalid("method", `must be an HTTP method, got ${JSON.stringify(method)}`);
  let head = `${method} ${path} HTTP/1.1\r\nhost: ${host}\r\ncontent-length: ${Buffer.byteLength(body)}\r\n`;
  head += `user-agent: ${USER_AGENT}\r\n`;
  for (const name in headers) {
    const value = headers[name] as string;
    if (!TOKEN.test(name) || !HEADER_VALUE.test(value)) {
      throw invalid("headers", `${JSON.stringify(name)} must have a valid name, and a value of printable ASCII`);
    }
    head += `${name}: ${value}\r\n`;
  }
  return `${head}\r\n`;
}

/** One request's response, from the moment that the request is sent. */
class Exchange extends ResponseParser implements Incoming {
  completed = false;
  #failure: { error: unknown } | undefined;
  #onData: (() => void) | undefined;
  #onEnd: (() => void) | undefined;

  constructor(
    method: string,
    readonly resolve: (response: Incoming) => void,
    readonly reject: (error: unknown) => void,
  ) {
    super(method);
  }

  get retryAfter(): string | undefined {
    return this.header("retryAfter");
  }

  get warning(): string | undefined {
    return this.header("warning");
  }

  async bytes(onData?: () => void): Promise<Buffer> {
    if (!this.completed) {
      this.#onData = onData;
      await new Promise<void>((resolve) => {
        this.#onEnd = resolve;
      });
    }
    if (this.#failure) throw this.#failure.error;
    return this.body();
  }

  chunks(): never {
    throw new Error("the lean client reads only whole responses");
  }

  override feed(bytes: Buffer): void {
    const hadHead = this.status > 0;
    super.feed(bytes);
    if (hadHead) this.#onData?.();
    else if (this.status > 0) this.resolve(this);
  }

  finish(failure?: { error: unknown }): void {
    this.completed = true;
    this.#failure = failure;
    if (failure) this.reject(failure.error);
    this.#onEnd?.();
  }
}

/** A connection for one request after another. Between them it is in `idle`, and does not keep the process alive. */
class KeptSocket {
  readonly #socket: net.Socket;
  #exchange: Exchange | undefined;
  #usableUntil = 0;

  constructor(
    { hostname: host, port }: Target,
    readonly credentials: Credentials | undefined,
    readonly idle: KeptSocket[],
  ) {
    readBuffer ??= Buffer.allocUnsafe(64 << 10);
    const options = { host, port, onread: { buffer: readBuffer, callback: (size: number) => this.#read(size) } };
    const servername = credentials?.servername ?? (net.isIP(host) ? undefined : host);
    const socket = credentials ? tls.connect({ ...options, ...credentials, servername }) : net.connect(options);
    if (credentials) socket.once("secureConnect", () => socket.uncork()).cork(); // until the server is verified
    socket.setNoDelay(true).setKeepAlive(true, 1000).setTimeout(IDLE_MS);
    socket.on("timeout", () => this.#exchange || this.close());
    socket.on("error", (error) => this.close(error));
    socket.on("close", () => this.close());
    socket.on("end", () => {
      this.#exchange?.end();
      if (this.#exchange?.isComplete) this.#finish(this.#exchange);
      this.close();
    });
    this.#socket = socket;
  }

  /** Renewed credentials need a new connection. The idle timer is not enough, because a frozen process runs none. */
  isUsable(credentials: Credentials | undefined): boolean {
    const own = this.credentials;
    const isSame = own?.ca === credentials?.ca && own?.cert === credentials?.cert && own?.key === credentials?.key;
    return isSame && !this.#socket.destroyed && performance.now() < this.#usableUntil;
  }

  send(head: string, { body = "", signal }: Outgoing, exchange: Exchange): void {
    this.#exchange = exchange;
    this.#socket.ref().write(typeof body === "string" ? head + body : Buffer.concat([Buffer.from(head), body]));
    signal.addEventListener("abort", () => this.#exchange === exchange && this.close(signal.reason));
  }

  /** Ends the connection, and fails its request. */
  close(error?: unknown): void {
    const at = this.idle.indexOf(this);
    if (at >= 0) this.idle.splice(at, 1);
    this.#socket.destroy();
    this.#exchange?.finish({ error: error ?? new Error("the server closed the connection") });
    this.#exchange = undefined;
  }

  #read(size: number): boolean {
    const exchange = this.#exchange;
    try {
      if (!exchange) throw new Error("unasked bytes"); // they would pass for the next request's response
      const bytes = Buffer.allocUnsafe(size);
      readBuffer?.copy(bytes, 0, 0, size);
      exchange.feed(bytes);
      if (exchange.isComplete) this.#finish(exchange);
    } catch (error) {
      this.close(error);
    }
    return true;
  }

  #finish(exchange: Exchange): void {
    this.#exchange = undefined;
    exchange.finish();
    // A server may answer before it has read the whole request.
    if (!exchange.keepsConnection || this.#socket.writableLength > 0 || this.idle.length >= IDLE_CONNECTIONS_MAX) {
      this.close();
      return;
    }
    const seconds = /timeout=(\d+)/.exec(exchange.header("keepAlive") ?? "")?.[1];
    this.#usableUntil = performance.now() + (seconds ? Math.min(1000 * (Number(seconds) - 1), IDLE_MS) : IDLE_MS);
    this.#socket.unref();
    this.idle.push(this);
  }
}

/** A sender with its own connections. It reads no event streams. */
export function leanSender(options?: TlsOptions): Send {
  const readCredentials = watchedTls(options);
  const pools = new Map<string, KeptSocket[]>();
  const connect = (target: Target): KeptSocket => {
    const credentials = target.isSecure ? readCredentials() : undefined;
    let idle = pools.get(target.origin);
    if (!idle) {
      idle = [];
      pools.set(target.origin, idle);
    }
    for (let socket = idle.pop(); socket; socket = idle.pop()) {
      if (socket.isUsable(credentials)) return socket;
      socket.close();
    }
    // A connection outlives its first caller, so it must not inherit that caller's context.
    return emptyContext().runInAsyncScope(() => new KeptSocket(target, credentials, idle));
  };
  return (url, request) =>
    new Promise((resolve, reject) => {
      const target = targetOf(url);
      const head = headOf(target, request);
      const exchange = new Exchange(request.method, resolve, reject);
      connect(target).send(head, request, exchange);
      if (requests.hasSubscribers) requests.publish({ request: exchange });
    });
}
