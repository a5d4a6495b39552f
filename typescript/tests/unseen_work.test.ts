// What the worker does about work that it does not recognize, or cannot see.
import { AsyncLocalStorage, AsyncResource } from "node:async_hooks";
import { execFile } from "node:child_process";
import { once } from "node:events";
import { get } from "node:http";
import { connect } from "node:net";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import { MessageChannel } from "node:worker_threads";
import { type Context, workflow } from "hive-orchestration";
import { expect, onTestFinished } from "vitest";
import { flows } from "./flows.js";
import { longTest, test } from "./run_length.js";
import { gate, reaches, sharedNode, work } from "./scene.js";

const { server } = await sharedNode();
const start = flows();

/** Runs a workflow on a full worker, which suspends it as soon as it can. */
async function startAlone(name: string, code: (ctx: Context) => unknown) {
  const flow = workflow(name, (_, ctx) => code(ctx));
  await work([flow], { slots: 1 });
  return flow.submit();
}

test("an unreferenced timer that wins against a step gives one warning, and does not park", async () => {
  const run = await start(async (ctx) => {
    const late = gate();
    const payment = ctx.step("pay", () => late.opened);
    for (const ms of [1, 2]) await Promise.race([payment, once(AbortSignal.timeout(ms), "abort")]);
    late.open();
    await payment;
    return "done";
  });
  expect(await run.result()).toBe("done");
  expect((await run.logs()).match(/a timer outside steps has fired/g)).toHaveLength(1);
});

test("a function is not suspended while a branch awaits an unknown resource", async () => {
  const run = await startAlone("unknown", async (ctx) => {
    const { port1, port2 } = new MessageChannel();
    const ask = async () => {
      for (let round = 0; round < 20; round++) {
        port2.postMessage(round);
        await once(port1, "message");
      }
      port1.close();
      return ctx.step("ask", () => "asked");
    };
    AsyncResource.bind(() => {}); // only carries a context, so it must give no warning
    return Promise.race([ask(), ctx.signal("never")]);
  });
  expect([await run.result({ timeout: "30s" }), await run.logs()]).toEqual(["asked", ""]);
});

longTest("an unknown resource that stays open gives one warning, and does not park", async () => {
  const channels: MessageChannel[] = [];
  onTestFinished(() => channels[0]?.port1.close());
  const run = await startAlone("open", (ctx) => {
    channels.push(new MessageChannel());
    channels[0]?.port1.on("message", () => {});
    return ctx.signal("never");
  });
  await reaches(run, "suspended");
  expect((await run.logs()).match(/MESSAGEPORT outside steps is still open/g)).toHaveLength(1);
});

test("a function's own connection counts after an HTTP request", async () => {
  const run = await startAlone("socket", async (ctx) => {
    await new Promise((resolve) => get(server.url, (response) => response.resume().on("end", resolve)));
    const socket = connect(Number(new URL(server.url).port), "127.0.0.1");
    const ask = async () => {
      for (let round = 0; round < 5; round++) {
        socket.write("GET /api/v1/whoami HTTP/1.1\r\nhost: 127.0.0.1\r\n\r\n");
        await once(socket, "data");
      }
      socket.destroy();
      return "answered";
    };
    return Promise.race([ask(), ctx.signal("never")]);
  });
  expect(await run.result({ timeout: "30s" })).toBe("answered");
});

test("an unreferenced timer does not put off a suspension", async () => {
  const wasAborted: boolean[] = [];
  let signal: AbortSignal;
  const flow = workflow("forgotten", (_, ctx) => {
    signal = AbortSignal.timeout(4900);
    return ctx.signal("never");
  });
  await work([flow], { slots: 1, around: (_, next) => next().finally(() => wasAborted.push(signal.aborted)) });
  await reaches(await flow.submit(), "suspended");
  expect(wasAborted).toEqual([false]);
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
