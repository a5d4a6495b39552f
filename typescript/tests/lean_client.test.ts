// The lean HTTP client: against servers that send chosen bytes, a real node, and a real nginx.
import { execFile, execFileSync, spawn } from "node:child_process";
import { subscribe, unsubscribe } from "node:diagnostics_channel";
import { once } from "node:events";
import { copyFileSync, readFileSync, writeFileSync } from "node:fs";
import { type AddressInfo, createServer, type Socket } from "node:net";
import { dirname, join } from "node:path";
import { promisify } from "node:util";
import { gzipSync } from "node:zlib";
import { type Api, Client } from "hive-orchestration";
import { describe, expect, onTestFinished, test, vi } from "vitest";
import { Activity } from "../src/durable/drivers/places.js";
import { Connection } from "../src/http/connection.js";
import { leanSender, REQUEST_CHANNEL } from "../src/http/lean.js";
import { ResponseParser } from "../src/http/response_parser.js";
import { nodeSender } from "../src/http/send.js";
import { readSettings } from "../src/http/settings.js";
import { childEnv, freePorts, newApp, ownCluster, ownNode, pathOf, sharedNode, temporaryFolder } from "./scene.js";

const { server } = await sharedNode();
const logger = { warn() {} };
const OK = "HTTP/1.1 200 OK\r\n";
const CHUNKED = `${OK}Transfer-Encoding: chunked\r\n\r\n`;
const ONE = `${OK}Content-Length: 1\r\n\r\n1`;

/** A server that calls `answer` for each piece of a request, and a lean connection to it. */
async function serve(answer: (socket: Socket, number: number) => unknown, timeout = 60_000) {
  const [sockets, requests]: [Socket[], string[]] = [[], []];
  const listener = createServer((socket) => {
    sockets.push(socket.on("error", () => {}).on("data", (data) => answer(socket, requests.push(String(data)))));
  });
  await once(listener.listen(0, "127.0.0.1"), "listening");
  onTestFinished(() => {
    listener.close();
    for (const socket of sockets) socket.destroy();
  });
  const url = `http://127.0.0.1:${(listener.address() as AddressInfo).port}`;
  const connection = new Connection(readSettings({ url, token: "", timeout }), logger, leanSender());
  return { url, connection, sockets, requests };
}

/** Counts the requests that this thread sends in each way, until the end of the test. */
function countRequests() {
  const counts = { lean: 0, http: 0, fetch: 0 };
  const channels = { lean: REQUEST_CHANNEL, http: "http.client.request.start", fetch: "undici:request:create" };
  for (const [way, name] of Object.entries(channels)) {
    const count = () => counts[way as keyof typeof counts]++;
    subscribe(name, count);
    onTestFinished(() => void unsubscribe(name, count));
  }
  return counts;
}

describe("the parser", () => {
  test.each([
    [`${OK}content-LENGTH:5 \r\n\r\nhello`, "hello", true],
    [`HTTP/1.1 100 Continue\r\n\r\n${ONE}`, "1", true],
    [`${CHUNKED}2;a=b\r\nhe\r\nA\r\nllo\r\nworld\r\n0\r\nTrailer: x\r\n\r\n`, "hello\r\nworld", true],
    [`${OK}Content-Length: 9\r\nTransfer-Encoding: chunked\r\n\r\n1\r\na\r\n0\r\n\r\n`, "a", true],
    [`${OK}Content-Length: 0\r\n\r\n`, "", true],
    ["HTTP/1.1 204 No Content\r\n\r\n", "", true],
    [`${OK}Connection: Close\r\nContent-Length: 1\r\n\r\n1`, "1", false],
    ["HTTP/1.0 200 OK\r\nContent-Length: 1\r\n\r\n1", "1", false],
    [`${OK}X-Content-Length: 1\r\n\r\nall the rest`, "all the rest", false],
  ])("reads %j, however it is cut", (text, body, isKept) => {
    for (let size = 1; size <= text.length; size++) {
      const parser = new ResponseParser("GET");
      for (let at = 0; at < text.length; at += size) {
        expect(parser.isComplete).toBe(false);
        parser.feed(Buffer.from(text.slice(at, at + size)));
      }
      parser.end();
      expect([parser.isComplete, String(parser.body()), parser.keepsConnection]).toEqual([true, body, isKept]);
    }
  });

  test.each([
    ["not an HTTP response", "SSH-2.0"],
    ["not an HTTP response", "HTTP/1.1 OK\r\n\r\n"],
    ["exceeds 65536 bytes", `${OK}X: ${"x".repeat(65_536)}`],
    ["exceeds 65536 bytes", `${CHUNKED}1;${"x".repeat(65_536)}`],
    ["exceeds 1073741824 bytes", `${OK}Content-Length: 1073741825\r\n\r\n`],
    ["exceeds 1073741824 bytes", `${CHUNKED}1\r\na\r\n40000000\r\n`],
    ["invalid length", `${OK}Content-Length: -1\r\n\r\n`],
    ["invalid length", `${CHUNKED}1x\r\n`],
    ["longer than its size", `${CHUNKED}1\r\nab\r\n`],
    ["unknown transfer-encoding", `${OK}Transfer-Encoding: gzip\r\n\r\n`],
  ])("refuses: %s (%#)", (message, text) => {
    expect(() => new ResponseParser("GET").feed(Buffer.from(text))).toThrow(message);
  });

  test("unpacks a body that a proxy has compressed", () => {
    const [parser, body] = [new ResponseParser("GET"), gzipSync("hello")];
    parser.feed(Buffer.from(`${OK}Content-Encoding: gzip\r\nContent-Length: ${body.length}\r\n\r\n`));
    parser.feed(body);
    expect(String(parser.body())).toBe("hello");
  });
});

describe("a connection", () => {
  test("is kept, and takes each request in one piece", async () => {
    const { connection, sockets, requests } = await serve((socket) => socket.write(ONE));
    for (const body of ["ü", Buffer.from('"ü"')]) await connection.json("POST", "/a b\r\nc", { body });
    expect(sockets).toHaveLength(1);
    const whole = expect.stringMatching(/^POST \/api\/v1\/a%20bc HTTP.*content-length: 4\r\n.*\r\n\r\n"ü"$/s);
    expect(requests).toEqual([whole, whole]);
  });

  test.each([
    ["the server has closed it", (socket: Socket) => socket.end(ONE)],
    ["more bytes have come", (socket: Socket) => socket.write(`${ONE}${OK}`)],
    ["its time is over", (socket: Socket) => socket.write(ONE.replace(OK, `${OK}Keep-Alive: timeout=1\r\n`))],
    ["it has ended the body", (socket: Socket) => socket.end(`${OK}\r\n1`)],
  ])("is not used again once %s", async (_, answer) => {
    const { connection, sockets, requests } = await serve(answer);
    for (let count = 1; count <= 3; count++) {
      expect(await connection.json("POST", "/events", { body: {} })).toBe(1);
      await expect.poll(() => sockets.at(-1)?.destroyed || !sockets.at(-1)?.writableEnded).toBe(true);
    }
    expect([sockets.length, requests.length]).toEqual([3, 3]);
  });

  test("is not used after 15 idle seconds, even if no timer has run", async () => {
    const { connection, sockets } = await serve((socket) => socket.write(ONE));
    await connection.json("GET", "/");
    const clock = vi.spyOn(performance, "now").mockReturnValue(performance.now() + 15_000);
    onTestFinished(() => clock.mockRestore());
    await connection.json("GET", "/");
    expect(sockets).toHaveLength(2);
  });

  test.each(["", OK, `${OK}Content-Length: 2\r\n\r\n1`, `${CHUNKED}1\r\n1\r\n`])(
    "that ends after %j repeats only a request that is safe to repeat",
    async (part) => {
      const { connection, requests } = await serve((socket, at) => (at % 2 ? socket.write(ONE) : socket.end(part)));
      await connection.json("GET", "/");
      await expect(connection.json("POST", "/events", { body: {} })).rejects.toThrow("lost the connection");
      expect(requests).toHaveLength(2);
      await connection.json("GET", "/");
      expect(await connection.json("POST", "/tasks", { body: {}, isRepeatable: true })).toBe(1);
      expect(requests.slice(3)).toEqual([expect.stringContaining("hive-call-id"), requests[3]]);
    },
  );

  test.each(["", `${OK}Content-Length: 2\r\n\r\n1`])("is closed by an abort or a timeout after %j", async (part) => {
    const abort = new AbortController();
    const abortSoon = () => setImmediate(() => abort.abort(new Error("enough")));
    const aborted = await serve((socket) => socket.write(part, abortSoon));
    await expect(aborted.connection.json("GET", "/", { signal: abort.signal })).rejects.toThrow(/^enough$/);
    const silent = await serve((socket) => socket.write(part), 50);
    await expect(silent.connection.json("GET", "/")).rejects.toThrow("did not answer within");
    await expect.poll(() => [...aborted.sockets, ...silent.sockets].every((socket) => socket.destroyed)).toBe(true);
  });

  test("sends nothing for a header or method that would add a line", async () => {
    const { connection, sockets } = await serve((socket) => socket.write(ONE));
    for (const headers of [{ a: "1\r\nb: 2" }, { a: "1\n" }, { a: "\u010d\u010a" }, { "a: 1\r\nb": "2" }] as object[]) {
      const call = connection.json("GET", "/", { headers: { ...headers } });
      await expect(call).rejects.toMatchObject({ field: "headers" });
    }
    await expect(connection.json("GET /", "/")).rejects.toMatchObject({ field: "method" });
    expect(sockets).toEqual([]);
  });

  test("is no outside work of a function, but each of its requests is", async () => {
    const activity = new Activity({} as Activity["owner"]);
    const work = () => activity.outsideWaits.pending().map(({ what }) => what);
    const seen: string[][] = [];
    const { connection } = await serve((socket) => seen.push(work()) && socket.write(ONE));
    activity.follow();
    onTestFinished(() => activity.unfollow());
    for (let count = 0; count < 2; count++) await activity.root.run(() => connection.json("GET", "/"));
    expect(seen).toEqual(Array(2).fill(["a timer", "an HTTP request"])); // the timer is the request's timeout
    expect(work()).toEqual([]);
  });

  test.each([leanSender, nodeSender])("names itself, as some firewalls demand (%#)", async (make) => {
    const { connection, requests } = await serve((socket) => socket.write(ONE));
    await new Connection(connection.settings, logger, make()).json("GET", "/");
    expect(requests[0]).toContain("\r\nuser-agent: hive-orchestration (TypeScript)\r\n");
  });

  test("follows no redirect, so a token stays at its node", async () => {
    const other = await serve((socket) => socket.write(ONE));
    const { connection, url } = await serve((socket) => socket.end(`HTTP/1.1 307 \r\nLocation: ${other.url}\r\n\r\n`));
    await expect(connection.once(url, { method: "GET", path: "/" }, 60_000)).rejects.toThrow("307");
    expect(other.sockets).toEqual([]);
  });
});

describe("an app", () => {
  async function roundTrip(options = {}) {
    const counts = countRequests();
    const app = newApp(options);
    const trace = app.task("trace", (_, ctx) => ctx.traceParent?.split("-")[1]);
    await app.start();
    const id = "0af7651916cd43dd8448eb211c80319c";
    expect(await trace.run(undefined, { traceParent: `00-${id}-00f067aa0ba902b7-01` })).toBe(id);
    return Object.keys(counts).filter((way) => counts[way as keyof typeof counts] > 0);
  }

  test("submits, works and waits with the lean client alone", async () => {
    expect(await roundTrip()).toEqual(["lean"]);
  });

  test("uses it even if the program has replaced fetch, or a tracer listens for requests", async () => {
    const listener = () => {};
    subscribe("http.client.request.created", listener);
    onTestFinished(() => void unsubscribe("http.client.request.created", listener));
    vi.stubGlobal("fetch", listener);
    onTestFinished(() => void vi.unstubAllGlobals());
    expect(await roundTrip()).toEqual(["lean"]);
  });

  test("uses node:http beside a proxy", async () => {
    onTestFinished(() => void vi.unstubAllEnvs());
    vi.stubEnv("NODE_USE_ENV_PROXY", "1").stubEnv("https_proxy", server.url).stubEnv("no_proxy", "127.0.0.1");
    expect(await roundTrip({ url: server.url })).toEqual(["http"]);
  });

  test("ends its process while connections are idle, but not during a wait", async () => {
    const app = newApp({}, "parting");
    app.task("echo", (value: number) => value);
    await app.start();
    const program = `
      import { Hive } from "hive-orchestration";
      console.log(await new Hive("parting").task("echo").run(7));
      console.log(process.getActiveResourcesInfo().filter((name) => /TCP|Timeout/.test(name)));`;
    const options = { cwd: pathOf("."), env: childEnv({ HIVE_URL: server.url }) };
    const { stdout } = await promisify(execFile)(process.execPath, ["--input-type=module", "-e", program], options);
    expect(stdout).toBe("7\n[]\n");
  });

  test("refuses a submit without a key outside a step", async () => {
    const app = newApp();
    const mail = app.task("mail");
    await expect(app.workflow("flow", () => mail.submit()).invoke()).rejects.toThrow("outside a step");
  });

  test("goes on with another node when the leader dies", async () => {
    const { leader, url } = await ownCluster();
    const app = newApp({ url, token: "", logger });
    const echo = app.task("echo", (value: number) => value);
    await app.start();
    expect(await echo.run(1)).toBe(1);
    await leader.kill();
    expect(await echo.run(2)).toBe(2);
  });
});

/** A CA and certificates. Returns the path of each file. */
function issueCertificates(): (name: string) => string {
  const folder = temporaryFolder();
  for (const words of ["init tests", "issue node node", "issue admin me", "issue reader other"]) {
    const hivectl = join(dirname(process.env.HIVED ?? ""), "hivectl");
    execFileSync(hivectl, ["tls", ...words.split(" "), "--dir", folder], { stdio: "pipe" });
  }
  return (name) => join(folder, name);
}

test("TLS checks the CA and the name, and shows the current client certificate", async () => {
  const path = issueCertificates();
  const authority = path("authority.crt");
  const env = { HIVE_TLS_AUTHORITY: authority, HIVE_TLS_CERTIFICATE: path("node.crt"), HIVE_TLS_KEY: path("node.key") };
  const { url } = await ownNode({ env });
  const mail = (tls?: object) => newApp({ url, token: "", tls }).task("mail");
  const counts = countRequests();
  for (const tls of [undefined, { authority, serverName: "other.test" }]) {
    await expect(mail(tls).submit()).rejects.toThrow("HIVE_CLIENT_TLS_AUTHORITY");
  }
  const own = mail({ authority, certificate: path("me.crt"), key: path("me.key") });
  await own.submit();
  for (const end of ["crt", "key"]) copyFileSync(path(`other.${end}`), path(`me.${end}`));
  await expect(own.submit()).rejects.toMatchObject({ code: "permission_denied" });
  expect(counts).toEqual({ lean: 4, http: 0, fetch: 0 });
});

test.each(["http", "https"])("an app works behind nginx over %s, with chunks and idle timeouts", async (scheme) => {
  const [path, [port]] = [issueCertificates(), await freePorts(1)];
  // A filter makes nginx drop the length, and send chunks.
  const configuration = `
    user root; daemon off; pid nginx.pid; events {}
    http {
      log_format short "$connection $connection_requests $sent_http_transfer_encoding"; access_log access.log short;
      client_body_temp_path t1; proxy_temp_path t2; fastcgi_temp_path t3; uwsgi_temp_path t4; scgi_temp_path t5;
      ssl_certificate node.crt; ssl_certificate_key node.key; keepalive_timeout 200ms; keepalive_requests 5;
      server {
        listen 127.0.0.1:${port} ${scheme === "https" ? "ssl" : ""};
        location /hive/ { proxy_pass ${server.url}/; sub_filter_types *; sub_filter never never; }
      }
    }`;
  writeFileSync(path("nginx.conf"), configuration);
  const env = { PATH: `${process.env.PATH}:/usr/sbin` };
  const nginx = spawn("nginx", ["-e", "stderr", "-p", path("."), "-c", "nginx.conf"], { env, stdio: "ignore" });
  await once(nginx, "spawn"); // scripts/bootstrap --tests installs it
  onTestFinished(async () => void (nginx.kill() && (await once(nginx, "exit"))));
  const url = `${scheme}://127.0.0.1:${port}/hive`;
  const client = new Client({ url, token: "", tls: { authority: path("authority.crt") }, logger });
  const app = newApp({ client });
  const twice = app.workflow("twice", (text: string, ctx) => ctx.step("double", () => text + text));
  await app.start();
  const counts = countRequests();
  for (const size of [1, 100_000, 1, 1, 1, 1]) expect(await twice.run("ü".repeat(size))).toBe("ü".repeat(2 * size));
  expect(counts).toMatchObject({ http: 0, fetch: 0 });
  const log = readFileSync(path("access.log"), "utf8");
  expect(log).toMatch(/ 2 chunked/);

  // A blocked process does not notice that nginx has closed the connection.
  const before = await twice.submit("a");
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 400);
  const after = await twice.submit("b");
  expect([await before.result(), await after.result()]).toEqual(["aa", "bb"]);
  const query = { type: twice.type };
  expect((await client.request<Api.ListTasksResponse>("GET", "/tasks", { query })).tasks).toHaveLength(8);
});
