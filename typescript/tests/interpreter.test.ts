// Fails when a release of Node.js removes or changes one of the internals that the runtime reads.
import { AsyncLocalStorage, createHook } from "node:async_hooks";
import { spawn } from "node:child_process";
import { pbkdf2, pbkdf2Sync } from "node:crypto";
import { lookup } from "node:dns/promises";
import { once } from "node:events";
import { readFile } from "node:fs/promises";
import { createServer, get, type RequestListener } from "node:http";
import type { AddressInfo } from "node:net";
import { promisify } from "node:util";
import { gzip } from "node:zlib";
import { expect, onTestFinished, test } from "vitest";
import * as internals from "../src/base/interpreter.js";
import { watchRequests } from "../src/durable/checks/http_requests.js";

/** Collects the first resource of each kind, until the end of the test. */
function watch(): (kind: string) => internals.Resource {
  const resources = new Map<string | undefined, object>();
  const init = (_id: number, type: string, _trigger: number, resource: object) => {
    if (!resources.has(internals.kindOf(type))) resources.set(internals.kindOf(type), resource);
  };
  const hook = createHook({ init }).enable();
  onTestFinished(() => void hook.disable());
  return (kind) => resources.get(kind) ?? expect.unreachable(`no resource of the kind ${kind}`);
}

async function serve(listener: RequestListener): Promise<string> {
  const server = createServer(listener);
  await once(server.listen(0, "127.0.0.1"), "listening");
  onTestFinished(() => void server.close().closeAllConnections());
  return `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
}

test.each([
  [setTimeout, 1234],
  [setInterval, Number.POSITIVE_INFINITY],
])("a timer shows its delay, and whether it is scheduled (%#)", (set, delayMs) => {
  const first = watch();
  const timer = set(() => {}, 1234);
  expect([internals.isScheduled(first("timer")), internals.delayMsOf(first("timer"))]).toEqual([true, delayMs]);
  clearTimeout(timer);
  expect(internals.isScheduled(first("timer"))).toBe(false);
});

test.each([
  ["immediate", () => new Promise(setImmediate), (immediate: internals.Resource) => immediate.hasRef?.()],
  ["zlib", () => promisify(gzip)("text"), internals.isCompressing],
] as const)("a resource of the kind %s shows whether it is pending", async (kind, start, isPending) => {
  const first = watch();
  const done = start();
  expect(isPending(first(kind))).toBe(true);
  await done;
  expect(isPending(first(kind))).toBe(false);
});

test.each([
  [() => promisify(pbkdf2)("a", "b", 1, 8, "sha256"), true],
  [() => crypto.subtle.digest("SHA-256", new Uint8Array(1)), true],
  [() => pbkdf2Sync("a", "b", 1, 8, "sha256"), false],
])("a crypto job shows whether it is asynchronous (%#)", async (start, isAsynchronous) => {
  const jobs: (() => boolean)[] = [];
  const init = (_id: number, type: string, _trigger: number, resource: object) => {
    if (internals.kindOf(type) === "crypto") jobs.push(internals.watchCryptoJob(resource));
  };
  const hook = createHook({ init }).enable();
  const done = start();
  hook.disable();
  expect(jobs.map((one) => one())).toEqual([isAsynchronous]);
  await done;
});

test.each([
  ["a file operation", "request", () => readFile(new URL(import.meta.url))],
  ["a name lookup", "request", () => lookup("localhost")],
  ["a child process", "request", () => once(spawn(process.execPath, ["--version"], { stdio: "ignore" }), "exit")],
] as const)("%s has the kind %s", async (_, kind, start) => {
  const first = watch();
  const done = start();
  expect(first(kind)).toBeDefined();
  await done;
});

// Neither reads the response's body.
const getHead = (url: string) => new Promise((resolve, reject) => get(url, resolve).on("error", reject));

test.each([
  ["fetch", "a response", fetch],
  ["fetch", "an error", fetch],
  ["node:http", "a response", getHead],
  ["node:http", "an error", getHead],
])("a request of %s is pending until %s", async (_, ending, send) => {
  const requests: (() => boolean)[] = [];
  onTestFinished(watchRequests((isPending) => requests.push(isPending)));
  const states = () => requests.map((isPending) => isPending());
  let before: boolean[] = [];
  const url = await serve((_request, response) => {
    before = states();
    if (ending === "an error") response.destroy();
    else response.end("ok");
  });
  const outcome = await send(url).then(() => "a response", () => "an error");
  expect([before, outcome]).toEqual([[true], ending]);
  await expect.poll(states).toEqual([false]);
});

test("an HTTP request is no crypto job, although its type has the same ending", async () => {
  const types: string[] = [];
  const hook = createHook({ init: (_, type) => void types.push(type) }).enable();
  await getHead(await serve((_, response) => response.end())).finally(() => hook.disable());
  expect(types.filter((type) => type.endsWith("REQUEST")).map(internals.kindOf)).toEqual([undefined]);
});

test("an empty context has none of its creator's values, which the creator keeps", () => {
  const user = new AsyncLocalStorage<string>();
  onTestFinished(() => user.disable());
  const read = () => user.getStore();
  expect(user.run("Ada", () => [internals.emptyContext().runInAsyncScope(read), read()])).toEqual([undefined, "Ada"]);
});
