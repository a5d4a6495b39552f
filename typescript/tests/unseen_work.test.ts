// What the worker does about work that it does not recognize, or cannot see.
import { AsyncLocalStorage } from "node:async_hooks";
import { execFile, spawn } from "node:child_process";
import { pbkdf2 } from "node:crypto";
import { once } from "node:events";
import { connect, Socket } from "node:net";
import { setImmediate as nextTurn } from "node:timers/promises";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import { MessageChannel } from "node:worker_threads";
import { gzip } from "node:zlib";
import type { Context } from "hive-orchestration";
import { replay } from "hive-orchestration/testing";
import { expect, onTestFinished, vi } from "vitest";
import { workflow } from "./declared.js";
import { flows } from "./flows.js";
import { test } from "./run_length.js";
import { bugOf, gate, reaches, sharedNode, work } from "./scene.js";

const { server, warnings } = await sharedNode();
const start = flows();

/** Runs a workflow on a full worker, which suspends it as soon as it can. */
async function startAlone(name: string, code: (ctx: Context) => unknown) {
  const flow = workflow(name, (_, ctx) => code(ctx));
  await work([flow], { slots: 1 });
  return flow.submit();
}

/** Replaces the runtime's clock until the end of the test. */
function setClock(now: () => number): void {
  const clock = vi.spyOn(performance, "now").mockImplementation(now);
  onTestFinished(() => clock.mockRestore());
}

/** Runs a workflow up to its suspension. The clock stands still, so the runtime never gives up on outside work. */
function runWithoutTimeLimit(code: (ctx: Context) => unknown) {
  const flow = workflow("timeless", (_, ctx) => code(ctx));
  setClock(() => 1);
  return replay(flow, []);
}

/** Computations in Node.js's threads. They have no effect and always give the same result, so they need no step. */
const COMPUTATIONS = [
  ["pbkdf2", () => promisify(pbkdf2)("a", "b", 50_000, 8, "sha256")],
  ["Web Crypto", () => crypto.subtle.digest("SHA-256", new Uint8Array(8 << 20))],
  ["gzip", () => promisify(gzip)(new Uint8Array(8 << 20))],
] as const;

test("an unreferenced timer that wins against a step is a bug", async () => {
  const flow = workflow("timed", (_, ctx) => {
    const fired = once(AbortSignal.timeout(1), "abort");
    return Promise.race([ctx.step("pay", () => fired.then(() => 1)), fired]);
  });
  await expect(flow.invoke()).rejects.toThrow("a timer outside steps has fired");
});

test.each(COMPUTATIONS)("a replay awaits the job of %s that precedes a recorded call", async (_, compute) => {
  const run = await startAlone("recorded", (ctx) => {
    const ask = async () => {
      if (ctx.attempt > 1) await compute();
      return (await ctx.approval("ship")).approved;
    };
    return Promise.race([ask(), ctx.signal("never")]);
  });
  await reaches(run, "suspended");
  await run.approve("ship");
  expect(await run.result({ timeout: "20s" })).toBe(true);
});

test("neither an open resource nor a write to a connection puts off a suspension", async () => {
  const socket = connect(Number(new URL(server.url).port), "127.0.0.1").on("data", () => {});
  onTestFinished(() => void socket.destroy());
  await once(socket, "connect");
  const { next } = await runWithoutTimeLimit((ctx) => {
    const { port1 } = new MessageChannel();
    onTestFinished(() => port1.close());
    port1.on("message", () => {});
    socket.write("GET /");
    return ctx.signal("never");
  });
  expect([next, Object.hasOwn(Socket.prototype, "write")]).toEqual([["never"], false]);
});

test("console output that nobody reads does not put off a suspension", async () => {
  const program = `
    import { Hive } from "hive-orchestration";
    import { replay } from "hive-orchestration/testing";
    performance.now = () => 1;
    const flow = new Hive("shop").workflow("loud", (_, ctx) => {
      console.log("x".repeat(4 << 20));
      return ctx.signal("never");
    });
    console.error(...(await replay(flow, [])).next);`;
  const child = spawn(process.execPath, ["--input-type=module", "-e", program], { cwd: new URL(".", import.meta.url) });
  onTestFinished(() => void child.kill());
  expect(String(await once(child.stderr, "data"))).toBe("never\n");
});

test("a wait that nothing shows gives one warning if calls follow it after the suspension", async () => {
  const shared = gate();
  const run = await startAlone("unseen", (ctx) =>
    Promise.all([ctx.signal("never"), ...["one", "two"].map((name) => shared.opened.then(() => ctx.signal(name)))]),
  );
  await reaches(run, "suspended");
  shared.open();
  await nextTurn();
  const own = warnings.filter((text) => text.includes(run.id));
  expect(own).toEqual([expect.stringContaining("the signal one is put off")]);
});

test("a call that follows an open resource after the suspension gives a warning", async () => {
  const channels: MessageChannel[] = [];
  const answered = gate();
  const run = await startAlone("late", (ctx) => {
    const channel = new MessageChannel();
    channels.push(channel);
    const ask = once(channel.port1, "message").then(() => {
      channel.port1.close();
      answered.open();
      return ctx.signal("asked");
    });
    return Promise.race([ask, ctx.signal("never")]);
  });
  await reaches(run, "suspended");
  channels[0]?.port2.postMessage("done");
  await answered.opened;
  expect(warnings.filter((text) => text.includes(run.id)).join()).toContain("the signal asked is put off");
});

test.each(["pay", "mail"])("a step %s that follows outside work is a bug only beside an equal one", async (name) => {
  const run = await start((ctx) => {
    const begun = gate();
    return Promise.all([ctx.step("pay", () => begun.open()), begun.opened.then(() => ctx.step(name, () => 1))]);
  });
  if (name === "pay") expect(await bugOf(run)).toContain("may swap their results");
  else expect(await run.result()).toEqual([null, 1]);
});

/** `pay` makes a step, and notes the order of the calls in this attempt. */
function payments(ctx: Context) {
  const order: string[] = [];
  const pay = (who: string) => () => {
    order.push(who);
    return ctx.step(who, () => {});
  };
  return { pay, order };
}

test("in a replay, a result does not overtake the outside work that it followed", async () => {
  const run = await startAlone("overtaken", (ctx) => {
    const { pay, order } = payments(ctx);
    const paused = ctx.step("first", () => 1).then(() => nextTurn());
    return Promise.all([paused.then(pay("Ann")), ctx.signal("go").then(pay("Bob"))]).then(() => order);
  });
  await reaches(run, "suspended");
  await run.signal("go");
  expect(await run.result()).toEqual(["Ann", "Bob"]);
});

test("in a replay, a result does not overtake an HTTP request", async () => {
  const run = await startAlone("fetching", (ctx) => {
    const { pay, order } = payments(ctx);
    const answered = fetch(`${server.url}/api/v1/whoami`).then((response) => response.text());
    return Promise.all([answered.then(pay("Ann")), ctx.signal("go").then(pay("Bob"))]).then(() => order);
  });
  await reaches(run, "suspended");
  await run.signal("go");
  expect(await run.result()).toEqual(["Ann", "Bob"]);
});

test("a cancel that comes while a replayed result is held back keeps the order, and reaches the cleanup", async () => {
  const [held, canceled] = [gate(), gate()];
  const run = await startAlone("held", async (ctx) => {
    const paid: string[] = [];
    const pay = (who: string) => async () => paid.push(`${who} for ${await ctx.step("pay", () => who)}`);
    const lookUp = async () => {
      const child = spawn("cat");
      if (ctx.attempt > 1) held.open();
      if (ctx.attempt > 1) await canceled.opened;
      child.stdin.end();
      await once(child, "close");
    };
    try {
      await Promise.all([lookUp().then(pay("Ann")), ctx.signal("go").then(pay("Bob")), ctx.signal("never")]);
    } finally {
      await ctx.shield(() => ctx.step("refund", () => paid));
    }
  });
  await reaches(run, "suspended");
  await run.signal("go");
  await held.opened;
  await run.cancel();
  canceled.open();
  expect((await run.ended()).status.state).toBe("canceled");
  const refund = (await run.journal()).find(({ key }) => key.name === "refund");
  expect(refund?.value).toEqual(["Ann for Ann"]);
});

test("an unreferenced timer does not put off a suspension", async () => {
  let timer: NodeJS.Timeout | undefined;
  onTestFinished(() => clearTimeout(timer));
  const { next } = await runWithoutTimeLimit((ctx) => {
    timer = setTimeout(() => timer?.refresh(), 100).unref(); // always due soon
    return ctx.signal("never");
  });
  expect(next).toEqual(["never"]);
});

test("a program's enterWith stays inside its run, branch or shield", async () => {
  const tenant = new AsyncLocalStorage<string>();
  const flow = workflow("tenant", (_, ctx) => {
    tenant.enterWith("run");
    ctx.start(() => tenant.enterWith("branch"));
    ctx.shield(() => tenant.enterWith("shield"));
    return tenant.getStore();
  });
  expect([await flow.invoke(), tenant.getStore()]).toEqual(["run", undefined]);
});

test("a suspension is never a value or an error", async () => {
  const seen: unknown[] = [];
  const run = await startAlone("settled", async (ctx) => {
    const go = ctx.signal("go");
    const ways = [
      Promise.allSettled([go]),
      Promise.any([go]),
      go.catch((error) => error),
      ctx.all([go, 0], { returnExceptions: true }),
    ];
    await Promise.all(ways.map((way) => way.finally(() => seen.push(ctx.attempt))));
  });
  await reaches(run, "suspended");
  await run.signal("go");
  await run.result();
  expect(seen).toEqual([2, 2, 2, 2]);
});

test.each(["missing", "inert"])("step keys and shields work if createHook is %s, with one warning", async (how) => {
  const program = fileURLToPath(new URL("programs/without_hooks.js", import.meta.url));
  const env = { ...process.env, HIVE_URL: server.url };
  const { stdout, stderr } = await promisify(execFile)(process.execPath, [program, how], { env });
  const { keys, is_shielded } = JSON.parse(stdout);
  expect([new Set(keys).size, keys[0], is_shielded]).toEqual([2, expect.stringMatching(/charge#1$/), true]);
  expect(stderr.match(/createHook/g)).toHaveLength(1);
});
