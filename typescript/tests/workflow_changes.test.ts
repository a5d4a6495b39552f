import { spawn } from "node:child_process";
import { pbkdf2, randomBytes } from "node:crypto";
import { once } from "node:events";
import { readFile } from "node:fs/promises";
import { createServer, get } from "node:http";
import type { AddressInfo } from "node:net";
import { setTimeout as nap } from "node:timers/promises";
import { promisify } from "node:util";
import { gzip, gzipSync } from "node:zlib";
import { type Context, type Handle, TaskError } from "hive-orchestration";
import { describe, expect, onTestFinished, test } from "vitest";
import { z } from "zod";
import { workflow } from "./declared.js";
import { echo, flows, outcomes, type Run, refuse } from "./flows.js";
import { collect, reaches, sharedNode, work } from "./scene.js";

const { client, warnings } = await sharedNode();
const start = flows();
type Code = (ctx: Context) => Promise<unknown>;

/** Runs `before` up to a signal, and wakes the run with `after` in its place. */
async function change(before: Code, after: Code, type?: Parameters<typeof start>[1]): Promise<Run> {
  const untilGo = (code: Code) => async (ctx: Context) => {
    const result = await code(ctx);
    await ctx.signal("go");
    return result;
  };
  const run = await start(untilGo(before), type);
  await run.waitUntilAsked("go");
  run.deploy(untilGo(after));
  await run.signal("go");
  return run;
}

async function bugOf(run: Handle): Promise<string | undefined> {
  await reaches(run, "parked");
  return (await run.get()).status.journal?.parking?.message;
}

const calling =
  (...values: string[]): Code =>
  async (ctx) => {
    const results = [];
    for (const value of values) results.push(await ctx.call(echo, value));
    return results;
  };

describe("changed code", () => {
  test("a changed argument parks a workflow before any new work, and the old code frees it", async () => {
    const run = await change(calling("customer"), calling("tax", "customer"));
    expect(await bugOf(run)).toMatch(/^the call echo was recorded with other arguments/);
    expect((await collect(client.listParked())).map(({ id }) => id)).toContain(run.id);
    run.deploy(calling("customer"));
    expect([await run.result(), await outcomes(run)]).toEqual([["customer"], ["echo completed", "go completed"]]);
  });

  test('under "fail" a changed argument only warns, but swapped results are a bug', async () => {
    const changed = await change(calling("a"), calling("b"), "lenient");
    expect([await changed.result(), await changed.logs()]).toEqual([["a"], expect.stringContaining("other arguments")]);
    expect(await changed.logs()).toContain('with onChange: "strict"');
    const swapped = await change(calling("a"), calling("b", "a"), "lenient");
    expect(await bugOf(swapped)).toContain("a call with other arguments has taken the result of the call echo");
  });

  test("a named call can be added before a recorded one", async () => {
    const both: Code = (ctx) => ctx.all([ctx.call(echo, "tax", { name: "tax" }), ctx.call(echo, "customer")]);
    expect(await (await change(calling("customer"), both)).result()).toEqual(["tax", "customer"]);
  });

  test("a workflow that returns without a recorded step is parked", async () => {
    const run = await change(calling("a", "b"), calling("a"));
    expect(await bugOf(run)).toContain("it returns, but has not asked for echo#2");
  });

  test("a new check that fails a run before its recorded calls parks a workflow", async () => {
    const checking: Code = () => Promise.reject(new TaskError("no address", { isRetryable: false }));
    const run = await change(calling("a"), checking);
    expect(await bugOf(run)).toContain("it throws no address, but has not asked for echo");
    run.deploy(calling("a"));
    expect(await run.result()).toEqual(["a"]);
  });

  test("no call takes the entry behind a new guard", async () => {
    const code = (isGuarded: boolean) => async (ctx: Context) => {
      const early = async () => (isGuarded && (await ctx.changed("v2")) ? "new" : ctx.call(echo, "early"));
      return await Promise.all([early(), ctx.signal("go").then(() => ctx.call(echo, "late"))]);
    };
    const run = await start(code(false));
    await run.waitUntilAsked("go");
    run.deploy(code(true));
    await run.signal("go");
    expect([await run.result({ timeout: "30s" }), await run.logs()]).toEqual([["early", "late"], ""]);
  });

  test.each(["signal", "cancel"])("after a %s, a listener does not overtake false guards", async (waking) => {
    const amounts: number[] = [];
    const code = (guards: string[]) => async (ctx: Context) => {
      let price = 100;
      const amended = ctx.signal<number>("amend").then((value) => {
        price = value;
      });
      await ctx.step("quote", () => 1);
      for (const name of guards) if (await ctx.changed(name)) return;
      await ctx.all(guards.map((name) => ctx.changed(name)));
      const amount = price;
      await ctx.step("charge", () => amounts.push(amount));
      await amended;
      await ctx.signal("go").catch(() => {});
      await ctx.shield(async () => {
        await ctx.step("refund", () => amounts.push(amount));
        await ctx.signal("end");
        await ctx.step("receipt", () => amounts.push(amount));
      });
    };
    const run = await start(code([]));
    await run.waitUntilAsked("amend");
    await run.signal("amend", 50);
    await run.waitUntilAsked("go");
    run.deploy(code(["v2", "v3"]));
    await (waking === "cancel" ? run.cancel() : run.signal("go"));
    await run.waitUntilAsked("end");
    await run.signal("end");
    await run.ended();
    expect([amounts, await run.logs()]).toEqual([[100, 100, 100], ""]);
  });

  test("old code that meets a run of newer code is parked", async () => {
    const run = await change(
      async (ctx) => ctx.step((await ctx.changed("v2")) ? "new" : "old", () => 1),
      (ctx) => ctx.step("old", () => 1),
    );
    expect(await bugOf(run)).toContain("newer code has passed ctx.changed as true at v2");
  });

  test("a rerun may take another way after an approval that is asked again", async () => {
    const run = await start(async (ctx) => {
      if (!(await ctx.approval("release").catch(() => false))) return "rejected";
      await ctx.step("build", () => 1);
      return await ctx.step("ship", () => "shipped");
    });
    await run.waitUntilAsked();
    await run.approve("release");
    await run.result();
    const again = await run.rerun({ from: "ship" });
    await again.waitUntilAsked();
    await again.approve("release", { reject: true });
    expect(await again.result()).toBe("rejected");
  });
});

describe("bugs", () => {
  test("an exception parks a workflow that has begun, and retry() runs the fix", async () => {
    const run = await change(calling("a"), async (ctx) => JSON.parse(String(await calling("a")(ctx))));
    expect(await bugOf(run)).toMatch(/^SyntaxError/);
    await expect.poll(() => warnings).toContainEqual(expect.stringContaining(`has met a bug task=${run.id}`));
    run.deploy(calling("a"));
    await run.move({ delay: 0 }).catch(() => {}); // it may be running already
    expect(await run.result()).toEqual(["a"]);
  });

  test.each<[string, Code]>([
    ["an exception before the first record", async () => JSON.parse("{")],
    ["a TaskError", (ctx) => calling("a")(ctx).then(() => Promise.reject(new TaskError("no")))],
    ["a failed child", (ctx) => ctx.call(refuse)],
    ["an AggregateError of failed children", (ctx) => Promise.any([ctx.call(refuse), ctx.call(refuse)])],
  ])("%s fails a workflow", async (_, code) => {
    expect((await (await start(code)).ended()).status.state).toBe("failed");
  });

  test.each<[string, Code, RegExp]>([
    ["stepKey outside a step", async (ctx) => ctx.stepKey, /ctx.stepKey has no value outside a step; read it/],
    ["a sleep without a time", (ctx) => ctx.sleep("nap", undefined as never), /time: must be a duration/],
  ])("%s is a bug", async (_, mistake, message) => {
    const code: Code = (ctx) => ctx.step("first", () => 1).then(() => mistake(ctx));
    expect(await bugOf(await start(code))).toMatch(message);
  });

  test("a bug that the worker detects runs no cleanup", async () => {
    const run = await change(calling("a"), (ctx) => calling("b")(ctx).finally(() => ctx.step("undo", () => 1)));
    await bugOf(run);
    expect(await outcomes(run)).toEqual(["echo completed", "go completed"]);
  });

  test("a signal that does not fit its schema is rejected, even while a step is running", async () => {
    const run = await start(async (ctx) => {
      const [amount] = await Promise.all([
        ctx.signal("amount", { schema: z.number() }),
        ctx.step("slow", () => nap(300)),
      ]);
      return amount;
    });
    for (const value of ["five", 5]) await run.signal("amount", value);
    expect(await run.result()).toBe(5);
    expect((await run.journal()).filter(({ is_rejected }) => is_rejected)).toMatchObject([{ value: "five" }]);
    const logged = warnings.filter((line) => line.includes(run.id));
    expect(logged).toEqual([expect.stringMatching(/^.*a workflow cannot use a signal .*$/)]);
  });
});

test("a run outlasts a stricter schema, parks at a mistake outside retryIf, and fails at others", async () => {
  let [isStrict, error] = [false, new TypeError("x is not a function")];
  const input = z.string().refine(() => !isStrict);
  const flow = workflow("picky", { input, retryIf: () => false }, async (_, ctx) => {
    await ctx.signal("go");
    throw error;
  });
  await work([flow], { slots: 1 });
  const run = await flow.submit("order");
  await run.waitUntilAsked();
  isStrict = true;
  await run.signal("go");
  expect(await bugOf(run)).toMatch(/^TypeError/);
  error = new Error("declined");
  await expect(run.result()).rejects.toThrow("declined");
});

describe("outside work", () => {
  test("a function is not suspended while a branch awaits I/O or a thread", async () => {
    const server = createServer((_, response) => void setTimeout(() => response.end("ok"), 30));
    await once(server.listen(0, "127.0.0.1"), "listening");
    onTestFinished(() => void server.close().closeAllConnections());
    const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
    const bytes = randomBytes(1 << 20);
    const jobs: (() => Promise<unknown>)[] = [
      async () => [await (await fetch(url)).text(), await (await fetch(url)).text()],
      () => new Promise((resolve) => get(url, (response) => response.resume().on("end", resolve))),
      () => promisify(pbkdf2)("a", "b", 50_000, 8, "sha256"),
      () => crypto.subtle.digest("SHA-256", bytes),
      () => promisify(gzip)(bytes),
      () => readFile(new URL(import.meta.url)),
      () => once(spawn(process.execPath, ["--version"], { stdio: "ignore" }), "exit"),
    ];
    const flow = workflow("busy", async (index: number, ctx) => {
      await Promise.all([jobs[index]?.().then(() => ctx.approval("ask")), ctx.signal("never")]);
    });
    await work([flow], { slots: 1 }); // a full worker suspends at once
    for (const index of jobs.keys()) {
      const run = await flow.submit(index);
      await reaches(run, "suspended");
      expect([index, await outcomes(run)]).toEqual([index, expect.arrayContaining(["ask open"])]);
    }
  });

  test("finished, synchronous and unreferenced work, and work in steps, is no outside work", async () => {
    const run = await start(async (ctx) => {
      await nap(1);
      clearTimeout(setTimeout(() => {}, 60_000));
      AbortSignal.timeout(60_000);
      gzipSync(randomBytes(8));
      await ctx.step("leak", () => void setTimeout(() => {}, 2000));
      await ctx.signal("go");
    });
    await run.waitUntilAsked("go", { timeout: "20s" });
    await run.signal("go");
    expect([await run.result(), await run.logs()]).toEqual([undefined, ""]);
  });

  test("a timer beside a journal call is a bug in a workflow before the call starts", async () => {
    const run = await start(async (ctx) => {
      await ctx.step("first", () => 1);
      await Promise.race([ctx.step("pay", () => 1), nap(500)]);
    });
    expect([await bugOf(run), await outcomes(run)]).toEqual([expect.stringMatching(/^a timer/), ["first completed"]]);
  });

  test('under "fail", a replay that lets a timer lose against a signal parks before the other branch', async () => {
    const racing = (ms: number) => async (ctx: Context) => {
      await ctx.step(await Promise.race([ctx.signal("paid").then(() => "ship"), nap(ms, "remind")]), () => 1);
      await ctx.signal("never");
    };
    const run = await start(racing(1), "lenient");
    await run.waitUntilAsked("never");
    run.deploy(racing(1000));
    await run.signal("paid");
    expect(await bugOf(run)).toContain("a timer outside steps may have decided this");
  });
});
