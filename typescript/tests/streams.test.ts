import { AsyncResource } from "node:async_hooks";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { Client, type Context, type StreamItem, StreamView } from "hive-orchestration";
import { describe, expect, onTestFinished } from "vitest";
import { StreamBudget } from "../src/durable/drivers/streaming.js";
import { workflow } from "./declared.js";
import { flows, hang } from "./flows.js";
import { longTest, shortOnlyIf, test } from "./run_length.js";
import { childEnv, collect, gate, ownCluster, sharedNode, temporaryFolder } from "./scene.js";

await sharedNode();

const shown = (items: StreamItem[]) => items.map(({ kind, value }) => (kind === "value" ? value : "discard"));

function applied(items: StreamItem[]): unknown[] {
  const view = new StreamView();
  for (const item of items) view.add(item);
  return view.values;
}

/** Two steps, of which the second fails once. */
function flaky(): (ctx: Context) => Promise<void> {
  let tries = 0;
  return async (ctx) => {
    await ctx.step("greet", () => ctx.emit("hello"));
    await ctx.step("answer", () => {
      const word = { try: ++tries };
      ctx.emit(word);
      word.try = 0;
      if (tries === 1) throw new Error("cut off");
      ctx.emit(null);
    });
  };
}

describe.each([false, true])("with replayAlways %s, a stream", (replayAlways) => {
  const test = shortOnlyIf(replayAlways);
  const start = flows(replayAlways);

  test("retracts a failed try, and resumes", async () => {
    const run = await start(flaky());
    const items = await collect(run.stream());
    expect(shown(items)).toEqual(["hello", { try: 1 }, "discard", { try: 2 }, null]);
    expect([applied(items), items[2]?.step]).toEqual([["hello", { try: 2 }, null], "answer"]);
    expect(await collect(run.stream({ after: items[2]?.id }))).toEqual(items.slice(3));
  });

  test("retracts a canceled step, and keeps a shielded one", async () => {
    const run = await start(async (ctx) => {
      const body = hang(ctx, () => ctx.emit("lost"));
      await ctx.step("long", body).finally(() => ctx.shield(() => ctx.step("undo", () => ctx.emit("kept"))));
    });
    await run.stream().next();
    await run.cancel();
    expect(shown(await collect(run.stream()))).toEqual(["lost", "discard", "kept"]);
  });
});

describe("emit", () => {
  const start = flows();

  test("after a timeout or the try's end reaches no reader, and such a try does not complete", async () => {
    const { open, opened } = gate();
    let tries = 0;
    const run = await start(async (ctx) => {
      const body = async () => {
        ctx.emit(++tries);
        if (tries > 1) return void opened.then(() => ctx.emit("after the end"));
        await hang(ctx)().catch(() => ctx.emit("after the timeout"));
        return "cut";
      };
      await ctx.step("slow", body, { timeout: "50ms" });
      await ctx.step("last", open);
    });
    expect(shown(await collect(run.stream()))).toEqual([1, "discard", 2]);
    expect(await run.logs()).toContain("the step slow emits after its try has ended");
  });

  test("from a connection that another step has opened names AsyncResource.bind, which repairs it", async () => {
    const listeners: (() => void)[] = [];
    let timer: NodeJS.Timeout | undefined;
    onTestFinished(() => clearInterval(timer));
    const connect = () => {
      timer = setInterval(() => listeners.shift()?.(), 5);
    };
    const listen = (ctx: Context, value: string, wrap = (listener: () => void) => listener) =>
      ctx.step(value, async () => {
        const { open, opened } = gate();
        listeners.push(
          wrap(() => ctx.emit(value)),
          open,
        );
        await opened;
      });
    const run = await start(async (ctx) => {
      await ctx.step("connect", connect);
      await listen(ctx, "lost");
      await listen(ctx, "bound", (listener) => AsyncResource.bind(listener));
    });
    expect(shown(await collect(run.stream()))).toEqual(["bound"]);
    expect(await run.logs()).toContain("AsyncResource.bind");
    await expect(workflow("direct", (_, ctx) => ctx.emit(1)).invoke()).rejects.toMatchObject({
      nextStep: expect.stringContaining("AsyncResource.bind"),
    });
  });

  test("from a connection that another run has opened throws, and never reaches that run's stream", async () => {
    const [listeners, errors, connected, done] = [[] as (() => void)[], [] as unknown[], gate(), gate()];
    const opener = await start((ctx) =>
      ctx.step("answer", async () => {
        const timer = setInterval(() => listeners.shift()?.(), 5);
        ctx.emit("ada");
        connected.open();
        await done.opened.finally(() => clearInterval(timer));
      }),
    );
    await connected.opened;
    const other = await start((ctx) =>
      ctx.step("answer", async () => {
        const listener = () => {
          try {
            ctx.emit("bob");
          } catch (error) {
            errors.push(error);
          }
        };
        listeners.push(listener, AsyncResource.bind(listener), done.open);
        await done.opened;
      }),
    );
    expect([shown(await collect(opener.stream())), shown(await collect(other.stream()))]).toEqual([["ada"], ["bob"]]);
    expect(errors).toMatchObject([{ nextStep: expect.stringContaining("AsyncResource.bind") }]);
  });

  test("of a step that has lost a race is retracted", async () => {
    const run = await start(async (ctx) => {
      await ctx.first([
        ctx.step(
          "loser",
          hang(ctx, () => ctx.emit("lost")),
        ),
        ctx.signal("go"),
      ]);
    });
    await run.stream().next();
    await run.signal("go");
    expect(shown(await collect(run.stream()))).toEqual(["lost", "discard"]);
  });

  test("keeps the order of many values in concurrent steps", async () => {
    const numbers = Array.from({ length: 1500 }, (_, index) => index);
    const emitAll = (ctx: Context) => numbers.forEach(ctx.emit, ctx);
    const run = await start((ctx) => ctx.all(["a", "b"].map((name) => ctx.step(name, () => emitAll(ctx)))));
    const items = await collect(run.stream());
    for (const name of ["a", "b"]) expect(applied(items.filter(({ step }) => step === name))).toEqual(numbers);
  });

  test("goes to the hook of a direct call", async () => {
    const [items, code] = [[] as StreamItem[], flaky()];
    await workflow("direct", (_, ctx) => code(ctx)).invoke(undefined, { onStream: (item) => items.push(item) });
    expect([shown(items)[2], applied(items)]).toEqual(["discard", ["hello", { try: 2 }, null]]);
  });

  const inStep = (value: unknown) => (ctx: Context) => ctx.step("emit", () => ctx.emit(value));
  test.each<[string, (ctx: Context) => unknown]>([
    ["ctx.emit is called outside a step", (ctx) => ctx.emit(1)],
    ["JSON cannot hold NaN", inStep(Number.NaN)],
    ["has 65537 bytes, but the limit is 65536", inStep("x".repeat(65_535))],
  ])("throws: %s", async (message, code) => {
    await expect(workflow("direct", (_, ctx) => code(ctx)).invoke()).rejects.toThrow(message);
  });

  test("throws once a generation has used 64 MiB, with 64 bytes for each item", () => {
    const budget = new StreamBudget((64 << 20) - 2 * 68);
    expect([budget.admit("é"), budget.admit(1234)]).toEqual(['"é"', "1234"]);
    expect(() => budget.admit(0)).toThrow("has reached its limit of 64 MiB");
  });
});

longTest("a request and its stream survive a killed worker and then a killed leader", async () => {
  const { leader, url } = await ownCluster();
  const hold = join(temporaryFolder(), "hold");
  const startWorker = () => {
    const program = fileURLToPath(new URL("programs/speaker.js", import.meta.url));
    const worker = spawn(process.execPath, [program], { env: childEnv({ HIVE_URL: url.join(","), HOLD: hold }) });
    onTestFinished(() => void worker.kill("SIGKILL"));
    return worker;
  };
  const speaker = new Client({ url, token: "", logger: { warn() {} } }).keyed("speaker", "speaker:1", {});
  const [items, stop] = [[] as StreamItem[], new AbortController()];
  const reading = (async () => {
    for await (const item of speaker.stream({ signal: stop.signal })) items.push(item);
  })().catch((error) => error);
  writeFileSync(hold, "");
  const first = startWorker();
  const reply = speaker.request("say", ["a", "b", "c"]);
  await expect.poll(() => shown(items)).toEqual(["a", "b"]);

  first.kill("SIGKILL");
  await once(first, "exit");
  startWorker();
  await expect.poll(() => shown(items)).toEqual(["a", "b", "discard", "a", "b"]);

  await leader.kill();
  rmSync(hold);
  expect([await reply, await speaker.request("say", ["d"])]).toEqual([1, 2]);
  await expect.poll(() => applied(items)).toEqual(["a", "b", "c", "d"]);
  expect(new Set(items.map(({ id }) => id)).size).toBe(items.length);
  stop.abort("enough");
  expect(await reading).toBe("enough");
});
