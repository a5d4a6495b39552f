// Requests that are large for their link, in simulated time.
import { afterEach, beforeEach, expect, onTestFinished, test, vi } from "vitest";
import { HiveError } from "../src/base/errors.js";
import { Files } from "../src/files/transfer.js";
import { Connection } from "../src/http/connection.js";
import type { Incoming, Send } from "../src/http/send.js";
import { readSettings } from "../src/http/settings.js";
import type { Answer } from "../src/reports/advice.js";
import { Outbox, TooSlowError } from "../src/reports/outbox.js";
import { Session } from "../src/worker/registration.js";
import { clockNs } from "../src/worker/session_protocol.js";

const url = "http://127.0.0.1:1";
const large = "x".repeat(1_000_000);

beforeEach(() => void vi.useFakeTimers({ toFake: ["setTimeout", "clearTimeout", "hrtime"] }));
afterEach(() => {
  vi.useRealTimers();
  vi.restoreAllMocks();
});

interface Link {
  /** How long a large request takes to arrive. */
  uploadMs?: number;
  /** The response arrives in so many parts, one a second. */
  parts?: number;
  /** When the node stops responding. */
  freezesAtMs?: number;
  status?: number;
  isLoopBlocked?: boolean;
}

/** A connection and a session on a simulated link. */
function simulate({ uploadMs = 0, parts = 0, freezesAtMs = 1e9, status = 200, isLoopBlocked = false }: Link) {
  const beganNs = clockNs();
  const now = () => Number(clockNs() - beganNs) / 1e6;
  vi.spyOn(performance, "now").mockImplementation(now);
  const timing = () => ({ idleTime: isLoopBlocked ? 0 : now() }) as never;
  vi.spyOn(performance, "nodeTiming", "get").mockImplementation(timing);
  const [requests, warnings]: [string[], string[]] = [[], []];
  const send: Send = async (address, { method, body, signal }): Promise<Incoming> => {
    const aborted = new Promise((_, reject) => signal.addEventListener("abort", () => reject(signal.reason)));
    const wait = (ms: number) =>
      Promise.race([aborted, new Promise((resolve) => now() + ms < freezesAtMs && setTimeout(resolve, ms))]);
    const isProbe = address.endsWith("/whoami");
    if (!isProbe) requests.push(method);
    await wait((body?.length ?? 0) >= large.length ? uploadMs : 1);
    const bytes = async (onData?: () => void) => {
      for (let part = 0; part < parts; part++) await wait(1000).then(onData);
      return Buffer.from(JSON.stringify({ missing: [...String(body).matchAll(/\w{64}/g)].slice(0, 1).flat() }));
    };
    return { status: isProbe ? 200 : status, retryAfter: null, bytes, chunks: () => [] };
  };
  const connection = new Connection(readSettings({ url, token: "" }), { warn: (text) => warnings.push(text) }, send);
  const session = new Session(connection, 1, url, "", () => beganNs + BigInt(Math.min(now(), freezesAtMs) * 1e6));
  /** The error of the call, if any, and the second in which it ended. */
  const outcome = async (call: Promise<unknown>) => {
    const ended = call.then(
      () => undefined,
      (error: unknown) => error,
    );
    const timed = ended.then((error) => ({ error, second: Math.floor(now() / 1000) }));
    await vi.advanceTimersByTimeAsync(600_000);
    return timed;
  };
  return { connection, session, requests, warnings, outcome };
}

test("a response may take as long as its bytes keep coming", async () => {
  const { session, outcome } = simulate({ parts: 200 });
  expect(await outcome(session.post("/claim", {}))).toEqual({ error: undefined, second: 200 });
});

test("a response that stalls fails one timeout after its last bytes", async () => {
  const { session, outcome } = simulate({ parts: 200, freezesAtMs: 20_500 });
  expect(await outcome(session.post("/claim", {}))).toEqual({ error: expect.any(HiveError), second: 25 });
});

test("a slow report gets the whole of the node's time limit at its first try", async () => {
  const { session, outcome } = simulate({ uploadMs: 58_000 });
  expect(await outcome(session.post("/reports", large))).toEqual({ error: undefined, second: 58 });
});

test("an upload to a frozen node gets no extra time for its size", async () => {
  const { session, outcome } = simulate({ uploadMs: 58_000, freezesAtMs: 0 });
  expect(await outcome(session.post("/reports", large))).toEqual({ error: expect.any(HiveError), second: 15 });
});

test("a slow piece of a file is sent once", async () => {
  const { connection, requests, outcome } = simulate({ uploadMs: 40_000 });
  expect(await outcome(new Files(connection).put(Buffer.from(large)))).toEqual({ error: undefined, second: 40 });
  expect(requests).toEqual(["POST", "PUT", "POST"]);
});

test("the client's timeout ends a transfer that is still making progress", async () => {
  const { connection, outcome } = simulate({ parts: 200 });
  const download = connection.bytes({ method: "GET", path: "/files/x", allowsSlowLink: true });
  expect(await outcome(download)).toEqual({ error: expect.any(HiveError), second: 60 });
});

test.each([
  [{}, true],
  [{ freezesAtMs: 50_000 }, false],
  [{ isLoopBlocked: true }, false],
])("a request that misses the node's time limit with %j is blamed on the link: %s", async (link, isBlamed) => {
  const { session, warnings, outcome } = simulate({ uploadMs: 60_000, status: 408, ...link });
  const { error } = await outcome(session.post("/reports", large));
  expect(error).toBeInstanceOf(HiveError);
  expect(error instanceof TooSlowError).toBe(isBlamed);
  expect(warnings).toEqual(isBlamed ? [expect.stringContaining("link may be too slow")] : []);
});

test("a result that is too slow twice fails its attempt, and a small report is sent until it arrives", async () => {
  vi.useRealTimers();
  const tries = { large: 0, small: 0 };
  const outbox = new Outbox(async (batch, isLarge) => {
    if (++tries[isLarge ? "large" : "small"] < 4) throw new TooSlowError("deadline_exceeded", "too late");
    return batch.map(() => ({}));
  });
  const running = outbox.run();
  onTestFinished(() => {
    outbox.close();
    return running;
  });
  const complete = (owner: string, result: string) =>
    new Promise<Answer>((onAnswer) =>
      outbox.put({ owner, kind: "end", text: JSON.stringify({ completed: { result } }), onAnswer }),
    );
  const [small, slow] = await Promise.all([complete("a", ""), complete("b", large)]);
  expect(small).toEqual({});
  const message = expect.stringContaining("link is too slow to send 1000027 bytes");
  expect(slow.advice).toEqual({ action: "fail_attempt", is_retryable: true, message });
  expect(tries).toEqual({ large: 2, small: 4 });
});
