// When a worker tells the node which attempts it holds.
import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { text } from "node:stream/consumers";
import { Client } from "hive-orchestration";
import { expect, onTestFinished, test, vi } from "vitest";
import { nameOf } from "../src/reports/reporter.js";
import { HeldList, LIST_INTERVAL_MS, type Listed } from "../src/worker/held_list.js";
import { RUNNING_MAX, Shared } from "../src/worker/shared_memory.js";
import { task } from "./declared.js";
import { gate, sharedNode, work } from "./scene.js";

const { server } = await sharedNode();

function newList() {
  const held = new Map<string, Listed>();
  const list = new HeldList(held, new Shared());
  let lastId = 0;
  const add = (count: number, phase = "running") => {
    const names = Array.from({ length: count }, () => nameOf({ task_id: `task-${++lastId}`, attempt: 1 }));
    const attempts = names.map((name) => ({ name, phase, timeLeftMs: 1000 }));
    for (const attempt of attempts) held.set(attempt.name, attempt);
    list.noteAdded(attempts);
    return attempts;
  };
  return { held, list, add, sharedNames: (): string[] => JSON.parse(list.shared.held).map(nameOf) };
}

test("a short list is always due, and a long one once a second or on request", () => {
  const clock = vi.spyOn(performance, "now").mockReturnValue(0);
  onTestFinished(() => clock.mockRestore());
  const { list, add } = newList();
  const twoClaims = () => [list.takeIfDue(), list.takeIfDue()].map((raw) => raw && JSON.parse(raw.text).length);
  expect(twoClaims()).toEqual([0, 0]);
  add(8);
  expect(twoClaims()).toEqual([8, 8]);
  add(1);
  expect(twoClaims()).toEqual([undefined, undefined]);
  clock.mockReturnValue(LIST_INTERVAL_MS);
  expect(twoClaims()).toEqual([9, undefined]);
  list.makeDue();
  expect(twoClaims()).toEqual([9, undefined]);
});

test("the list for a new session has each attempt at once, and stays within the node's limit", () => {
  const { held, add, sharedNames } = newList();
  for (const count of [1, 2, RUNNING_MAX - 3]) {
    add(count);
    expect(sharedNames()).toEqual([...held.keys()]);
  }
  held.clear();
  add(RUNNING_MAX, "ended");
  expect(sharedNames()).toEqual([...held.keys()]);
  add(2);
  expect(sharedNames()).toEqual([...held.keys()].slice(-2));
});

/** Forwards to the node. While `isArmed`, it loses the next delivery that answers a request without the list. */
async function startProxy(route: string, loss: string) {
  const proxy = { url: "", isArmed: false, waitsWithoutList: new Set<string | undefined>() };
  const http = createServer(async (request, response) => {
    const { method, url = "" } = request;
    try {
      const body = (await text(request)) || undefined;
      const hasList = body?.includes('"running"');
      if (url.includes("/claim") && !hasList) proxy.waitsWithoutList.add(url.split("?")[1]);
      const answer = await fetch(server.url + url, { method, body });
      const content = (await answer.json()) as { tasks?: unknown[] };
      if (proxy.isArmed && url.includes(route) && !hasList && content.tasks?.length) {
        proxy.isArmed = false;
        content.tasks = []; // as if a proxy had repeated the request
        if (loss === "cut off") response.destroy();
      }
      response.writeHead(answer.status).end(JSON.stringify(content));
    } catch {
      response.destroy();
    }
  });
  await once(http.listen(0, "127.0.0.1"), "listening");
  onTestFinished(() => http.close().closeAllConnections());
  proxy.url = `http://127.0.0.1:${(http.address() as AddressInfo).port}`;
  return proxy;
}

test.each([
  ["/claim", "cut off"],
  ["/claim", "emptied"],
  ["/reports", "cut off"],
  ["/reports", "emptied"],
])("a worker with many tasks runs each once although a response of %s is %s", async (route, loss) => {
  const proxy = await startProxy(route, loss);
  const end = gate();
  const started: string[] = [];
  const job = task("job", async (isLong: boolean, ctx) => {
    started.push(ctx.taskId);
    if (isLong) await end.opened;
    return ctx.attempt;
  });
  const submit = (count: number, isLong: boolean) =>
    Promise.all(Array.from({ length: count }, () => job.submit(isLong)));
  const handles = await submit(12, true);
  await work([job], { slots: 13, prefetchMax: 0, client: new Client({ url: proxy.url, token: "" }) });
  await expect.poll(() => started).toHaveLength(12);
  proxy.isArmed = true;
  while (proxy.isArmed || proxy.waitsWithoutList.size === 0) {
    // A claim brings the first task, and the report of its end brings the second.
    const pair = await submit(2, false);
    await Promise.all(pair.map((handle) => handle.result()));
    handles.push(...pair);
  }
  end.open();
  expect(await Promise.all(handles.map((handle) => handle.result()))).toEqual(handles.map(() => 1));
  expect(started.sort()).toEqual(handles.map(({ id }) => id).sort());
  expect([...proxy.waitsWithoutList]).toEqual(["wait=1000ms"]);
});
