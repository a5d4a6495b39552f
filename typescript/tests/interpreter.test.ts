// Fails when a release of Node.js removes or changes one of the internals that the runtime reads.
import { AsyncLocalStorage, createHook } from "node:async_hooks";
import { spawn } from "node:child_process";
import { pbkdf2, pbkdf2Sync } from "node:crypto";
import { subscribe, unsubscribe } from "node:diagnostics_channel";
import { lookup } from "node:dns/promises";
import { once } from "node:events";
import { readFile } from "node:fs/promises";
import { createServer, get } from "node:http";
import type { AddressInfo } from "node:net";
import { promisify } from "node:util";
import { gzip } from "node:zlib";
import { expect, onTestFinished, test } from "vitest";
import * as internals from "../src/base/interpreter.js";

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

async function serve(onRequest: () => void): Promise<string> {
  const server = createServer((_, response) => {
    onRequest();
    response.end("ok");
  });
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
  ["immediate", () => new Promise(setImmediate), internals.isScheduled],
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

test("an HTTP request shows whether it awaits its response", async () => {
  const states: unknown[] = [];
  const url = await serve(() => states.push(internals.awaitsResponse(first("http"))));
  const first = watch();
  await new Promise((resolve) => get(url, (response) => response.resume().on("end", resolve)));
  expect([...states, internals.awaitsResponse(first("http"))]).toEqual([true, false]);
});

test("fetch announces its request, which shows whether it is pending", async () => {
  let request = {};
  const onFetch = (message: unknown) => {
    ({ request } = message as { request: object });
  };
  subscribe(internals.FETCH_CHANNEL, onFetch);
  onTestFinished(() => void unsubscribe(internals.FETCH_CHANNEL, onFetch));
  const states: boolean[] = [];
  await (await fetch(await serve(() => states.push(internals.isFetching(request))))).text();
  expect([...states, internals.isFetching(request)]).toEqual([true, false]);
  expect(request).toHaveProperty("aborted", false);
});

test("an empty context has none of its creator's values, which the creator keeps", () => {
  const user = new AsyncLocalStorage<string>();
  onTestFinished(() => user.disable());
  const read = () => user.getStore();
  expect(user.run("Ada", () => [internals.emptyContext().runInAsyncScope(read), read()])).toEqual([undefined, "Ada"]);
});
