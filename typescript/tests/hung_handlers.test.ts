// Handlers that ignore their timeout or cancel, or block the event loop.
import { spawn } from "node:child_process";
import { once } from "node:events";
import { readFileSync, writeFileSync } from "node:fs";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { text } from "node:stream/consumers";
import { setTimeout as sleep } from "node:timers/promises";
import type { Api, TaskOptions } from "hive-orchestration";
import { expect, onTestFinished } from "vitest";
import { longTest, test } from "./run_length.js";
import { childEnv, ownNode, pathOf, reaches, temporaryFolder } from "./scene.js";

const TIMED = { runTimeout: "1h", maxAttempts: 1 } as const;
const RETURNED = { state: expect.stringMatching(/scheduled|queued/), returns: 0 };

/** Forwards to the node, and returns its own URL. `see` can throw to fail a request. */
async function proxy(target: string, see: (url: string, body?: string) => unknown) {
  const http = createServer(async (request, response) => {
    const { method, url = "" } = request;
    try {
      const body = (await text(request)) || undefined;
      await see(url, body);
      const answer = await fetch(target + url, { method, body });
      response.writeHead(answer.status).end(await answer.text());
    } catch {
      response.destroy();
    }
  });
  await once(http.listen(0, "127.0.0.1"), "listening");
  onTestFinished(() => http.close().closeAllConnections());
  return `http://127.0.0.1:${(http.address() as AddressInfo).port}`;
}

async function stage() {
  const { client, url } = await ownNode({ env: { HIVE_TASKS_CANCEL_GRACE_MS: "100" } });
  const folder = temporaryFolder();
  const launch = (options: object) => {
    const args = [pathOf("programs/hanging.js"), JSON.stringify(options)];
    const child = spawn(process.execPath, args, { env: childEnv({ HIVE_URL: url }) });
    onTestFinished(() => void child.kill("SIGKILL"));
    const worker = { child, said: [] as string[], log: "", exit: once(child, "close").then(([a, b]) => a ?? b) };
    createInterface(child.stdout).on("line", (line) => worker.said.push(line));
    child.stderr.on("data", (data) => {
      worker.log += data;
    });
    return worker;
  };
  const submit = (name: string, way?: string, options?: TaskOptions, type = "job") =>
    client.submit(`hanging.${type}`, { name, way, gate: join(folder, name) }, options);
  /** Starts a job, and cancels it once it runs. */
  const hang = async ({ said }: { said: string[] }, name: string, way = "waits") => {
    const handle = await submit(name, way, TIMED);
    await expect.poll(() => said).toContain(name);
    await handle.cancel();
    return handle;
  };
  const firstWorker = async () => (await client.request<Api.ListWorkersResponse>("GET", "/workers")).workers[0];
  const hung = async () => (await firstWorker())?.hung_handlers?.map(({ keeps_slot }) => keeps_slot);
  return {
    url,
    launch,
    submit,
    hang,
    firstWorker,
    hung,
    open: (name: string) => writeFileSync(join(folder, name), ""),
  };
}

test("a hung handler gives its slot back, but not again when it ends", async () => {
  const { launch, submit, hang, hung, open } = await stage();
  const worker = launch({});
  const { id } = await hang(worker, "hung");
  await (await submit("next")).result();
  expect(await hung()).toEqual([false]);
  await expect.poll(() => worker.log).toContain(`a handler is hung task=${id} type=hanging.job attempt=1`);

  const first = await submit("first", "waits");
  await expect.poll(() => worker.said).toContain("first");
  const second = await submit("second");
  open("hung");
  await expect.poll(hung).toEqual([]);
  expect(worker.said).not.toContain("second");
  open("first");
  await Promise.all([first.result(), second.result()]);
  expect(worker.log.match(/is hung/g)).toHaveLength(1);
});

longTest("SIGTERM ends a process with a hung handler, after the program's own code", async () => {
  const { launch, hang, hung } = await stage();
  const worker = launch({ drainTimeout: "1h" });
  await hang(worker, "hung");
  await expect.poll(hung).toHaveLength(1);
  worker.child.kill("SIGTERM");
  expect(await worker.exit).toBe(0);
  expect(worker.said).toEqual(["hung", "after run"]);
});

test.each([false, true])(
  "at the bound, the worker lets other tasks finish and ends (embedded: %s)",
  async (isEmbedded) => {
    const { launch, submit, hang, firstWorker, open } = await stage();
    const worker = launch({ slots: 4, isEmbedded, drainTimeout: "1h" });
    const innocent = await submit("innocent", "waits");
    for (const name of "abcd") await hang(worker, name);
    await expect.poll(firstWorker).toMatchObject({ state: "active", is_blocked: true });
    open("innocent");
    expect(await innocent.result()).toBe(1);
    if (isEmbedded) {
      await expect.poll(() => worker.said.at(-1)).toContain("the worker has stopped, because it cannot get rid of");
      for (const name of "abcd") open(name);
    }
    expect(await worker.exit).toBe(isEmbedded ? 0 : 75);
    expect(worker.log).toContain("hung=4: they have reached their limit");
  },
);

test("a task that outlasts the drain timeout lifts the pause", async () => {
  const { launch, submit, hang, hung, open } = await stage();
  const worker = launch({ slots: 4, drainTimeout: "4s" });
  const first = await Promise.all([..."abc"].map((name) => hang(worker, name)));
  await expect.poll(hung).toHaveLength(first.length);
  const long = await submit("long", "waits");
  await hang(worker, "d");
  await expect.poll(hung).toHaveLength(4);
  await (await submit("next")).result();
  open("long");
  expect([await long.result(), await worker.exit]).toEqual([1, 75]);
});

for (const isAskedToEnd of [false, true]) {
  longTest(`a worker that has given up waits for a node to take its results (SIGTERM: ${isAskedToEnd})`, async () => {
    const { url, launch, submit, hang, hung, open } = await stage();
    let refusalsLeft = isAskedToEnd ? Number.POSITIVE_INFINITY : 300; // these outlast the 5 s after the drain timeout
    const refuse = (_: string, body = "") => {
      if (body.includes('"completed"') && refusalsLeft-- > 0) throw new Error("the node is down");
    };
    const worker = launch({ url: await proxy(url, refuse), slots: 4, drainTimeout: "1ms" });
    const innocent = await submit("innocent", "waits");
    for (const name of "abcd") await hang(worker, name);
    await expect.poll(hung).toHaveLength(4);
    open("innocent");
    await expect.poll(() => worker.log).toContain("the worker drains");
    if (isAskedToEnd) worker.child.kill("SIGTERM");
    expect(await worker.exit).toBe(isAskedToEnd ? 0 : 75);
    expect((await innocent.get()).status.state).toBe(isAskedToEnd ? "queued" : "completed");
  });
}

test("a blocked event loop keeps no task that it has not started, and no result", async () => {
  const { launch, submit, firstWorker, open } = await stage();
  const finished = await submit("finished", undefined, { priority: 2 }, "logged");
  const blocker = await submit("blocker", "blocks", { priority: 1 });
  const others = [await submit("in line")];
  const blocked = launch({ slots: 8 });
  await expect.poll(() => blocked.said).toContain("blocker");
  others.push(await submit("unread"), await submit("at the node"));
  await expect.poll(async () => (await firstWorker())?.is_blocked).toBe(true);
  await finished.result();
  expect(await finished.logs()).toBe("finished\n");

  const second = launch({});
  await Promise.all(others.map((handle) => handle.result()));
  for (const handle of others) expect((await handle.get()).status).toMatchObject({ failures: 0, returns: 0 });
  second.child.kill("SIGTERM");
  await second.exit;
  open("blocker");
  expect(await blocker.result()).toBe(1);
  await (await submit("later")).result();
  expect(blocked.said).toEqual(["finished", "blocker", "later"]);
  expect(second.said.sort()).toEqual(["after run", "at the node", "in line", "unread"]);
});

test.each([
  ["blocksLater", 75, "at Object.blocks"],
  ["callsNativeLater", 75, ""],
  ["readsInput", "SIGKILL", ""],
])("a hung handler that %s ends the process, and its neighbor runs again uncounted", async (way, status, stack) => {
  const { launch, submit, hang, firstWorker } = await stage();
  const worker = launch({ slots: 2 });
  const neighbor = await submit("neighbor", "waits", TIMED);
  await reaches(neighbor, "running");
  const { id } = await hang(worker, "blocker", way);
  expect(await worker.exit).toBe(status);
  expect(worker.log).toContain(`killing the worker's process, which a hung handler blocks task=${id}`);
  expect(worker.log).toContain(stack);
  expect((await firstWorker())?.state).toBe("gone");
  expect((await neighbor.get()).status).toMatchObject({ attempt: 1, failures: 0, returns: 0 });
});

test("a hung blocker does not end the host of an embedded worker", async () => {
  const { launch, submit, hang, hung, open } = await stage();
  const worker = launch({ isEmbedded: true });
  await hang(worker, "blocker", "blocksLater");
  await expect.poll(hung).toEqual([true]);
  await expect.poll(() => worker.log).toContain("a hung handler blocks the event loop");
  open("blocker");
  await (await submit("next")).result();
});

longTest("a long computation without a timeout is named, and not killed for a neighbor's cancel", async () => {
  const { launch, submit, open } = await stage();
  const worker = launch({ slots: 2 });
  const neighbor = await submit("neighbor", "waits");
  await reaches(neighbor, "running");
  const blocker = await submit("blocker", "blocksLater");
  await expect.poll(() => worker.said).toContain("blocker");
  await neighbor.cancel();
  const named = new RegExp(`a task blocks the event loop task=${blocker.id}.*at Object.blocks`, "s");
  await expect.poll(() => worker.log).toMatch(named);
  open("blocker");
  expect(await blocker.result()).toBe(1);
});

for (const way of ["blocksInQueue", "callsNativeInQueue"]) {
  longTest(`a task that ${way} is not killed for the hung handler in whose async context it runs`, async () => {
    const { launch, submit, hang, hung, open } = await stage();
    const worker = launch({ slots: 2 });
    await hang(worker, "hung", "startsQueue");
    await expect.poll(hung).toHaveLength(1);
    const long = await submit("long", way);
    await expect.poll(() => worker.log).toContain("blocks");
    open("long");
    expect(worker.log).toContain("a task blocks the event loop");
    expect(await long.result()).toBe(1);
  });
}

function isRunning(pid: string | undefined): boolean {
  try {
    return !readFileSync(`/proc/${pid}/stat`, "utf8").includes(") Z ");
  } catch {
    return false;
  }
}

for (const way of process.platform === "linux" ? ["startsChildren", "startsChildrenAndBlocks"] : []) {
  test(`a hung handler that ${way} leaves only detached processes behind`, async () => {
    const { launch, hang, hung } = await stage();
    const worker = launch({});
    await hang(worker, "hung", way);
    await expect.poll(() => worker.said).toHaveLength(3);
    const exit = once(worker.child, "exit");
    if (way === "startsChildren") {
      await expect.poll(hung).toHaveLength(1);
      worker.child.kill("SIGTERM");
    }
    await exit;
    const pids = Object.fromEntries(worker.said.map((line) => line.split(" ")));
    expect([isRunning(pids.child), isRunning(pids.detached)]).toEqual([false, true]);
  });
}

for (const way of ["charges", "chargesNatively"]) {
  longTest(`a hung step that ${way} cannot run on once the node has its run back`, async () => {
    const { url, launch, submit, open } = await stage();
    const run = await submit("charge", way, {}, "order");
    // The step could finish as soon as the worker gives the run up, and the answer takes its time.
    const see = async (path: string, body = "") => {
      if (!/\/sessions\/[^/]+$/.test(path) && !body.includes('"returned"')) return;
      open("charge");
      await sleep(500);
    };
    const worker = launch({ url: await proxy(url, see), slots: 1 });
    expect([await worker.exit, worker.said]).toEqual([75, way === "charges" ? ["charge", "charge"] : ["charge"]]);
    expect((await run.get()).status).toMatchObject({ ...RETURNED, workers_lost: 0 });
  });
}

const namedWaiters = ({ log }: { log: string }) => log.match(/(?<=may be waiting for a hung handler task=)\S+/g) ?? [];

longTest(
  "a silent task beside a hung handler runs once, and a waiter that is canceled lets the process go",
  async () => {
    const { url, launch, submit, hang, hung, open } = await stage();
    const worker = launch({ slots: 2, drainTimeout: "1s" });
    const holder = await hang(worker, "hung", "locks");
    await expect.poll(hung).toHaveLength(1);
    const [waiter, silent] = [await submit("waiter", "locks"), await submit("silent", "sleeps")];
    await submit("behind");
    await expect.poll(() => namedWaiters(worker), { timeout: 120_000 }).toEqual([waiter.id, silent.id]);
    expect(worker.log).toMatch(new RegExp(`hung_tasks=${holder.id}: .*give it a timeout, cancel it, or restart`));
    const status = async () => (await fetch(`${url}/api/v1/status`)).text();
    await expect.poll(status).toContain("Tasks are waiting for a hung or blocked worker");
    open("silent");
    expect(await silent.result()).toBe(1);
    await expect.poll(() => worker.said).toEqual(["hung", "waiter", "silent", "behind"]);
    await waiter.cancel();
    expect([await worker.exit, namedWaiters(worker).length]).toEqual([75, 2]);
    expect(worker.log).toContain("hung=2: one has not ended in time");
  },
  180_000,
);

longTest("a waiter with a timeout becomes hung itself, and the process goes", async () => {
  const { launch, submit, hang, hung } = await stage();
  const worker = launch({ slots: 4, drainTimeout: "1ms" });
  for (const name of "abc") await hang(worker, name, "locks");
  await expect.poll(hung).toHaveLength(3);
  const waiter = await submit("waiter", "locks", { runTimeout: "5s", maxAttempts: 1 });
  expect([await worker.exit, namedWaiters(worker)]).toEqual([75, []]);
  expect(worker.log).toContain(`a handler is hung task=${waiter.id}`);
});

longTest("abandoned tries of steps count toward the bound", async () => {
  const { launch, submit } = await stage();
  const worker = launch({ slots: 4 });
  await Promise.all([..."abcd"].map((name) => submit(name, "waits", {}, "flow")));
  expect(await worker.exit).toBe(75);
  expect(worker.log.match(/a handler is hung .* step=work/g)).toHaveLength(4);
});

longTest("a handler that is stuck in a system call does not keep the process alive", async () => {
  const { launch, hang, hung } = await stage();
  const worker = launch({});
  await hang(worker, "pipe", "readsPipe");
  await expect.poll(hung).toHaveLength(1);
  worker.child.kill("SIGTERM");
  expect(await worker.exit).toBe("SIGKILL");
});

longTest("a blocked process ends only when a node can take its results", async () => {
  const { url, launch, submit } = await stage();
  let isDown = false;
  const refuse = () => {
    if (isDown) throw new Error("the node is down");
  };
  const run = await submit("step", "blocksLater", {}, "flow");
  const worker = launch({ url: await proxy(url, refuse) });
  await expect.poll(() => worker.said).toContain("step");
  isDown = true;
  await expect.poll(() => worker.log).toContain("the worker ends once a node answers");
  await sleep(6000); // longer than its last requests may take
  expect(worker.log).not.toContain("killing");
  isDown = false;
  expect(await worker.exit).toBe(75);
  const next = launch({});
  expect([await run.result(), next.said]).toEqual(["StepTimeout", []]);
});

longTest("a hung step of an undo block is retried, and its last try ends the worker", async () => {
  const { launch, submit } = await stage();
  const run = await submit("charge", "waits", {}, "order");
  const first = launch({ slots: 1 });
  expect([await first.exit, first.said]).toEqual([75, ["charge", "charge"]]);
  const last = launch({ slots: 1 });
  await expect(run.result()).rejects.toThrow("StepTimeout");
  await expect.poll(() => last.said).toEqual(["refund"]);
});

for (const way of ["blocksLater", "callsNative", "callsNativeLater"]) {
  longTest(`a step that ${way} beyond its timeout fails that try, and ends the process`, async () => {
    const { launch, submit } = await stage();
    const run = await submit("step", way, {}, "flow");
    const worker = launch({});
    await worker.exit;
    expect(worker.log).toMatch(/killing the worker's process.* step=work/);
    const next = launch({});
    expect(await run.result()).toBe("StepTimeout");
    expect(next.said).toEqual([]);
  });
}
