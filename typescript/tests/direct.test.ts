import { once } from "node:events";
import { existsSync } from "node:fs";
import type { Context, DirectOptions, TaskFailedError, TaskContext, TaskOptions, WorkflowContext } from "hive-orchestration";
import { describe, expect, onTestFinished, vi } from "vitest";
import { z } from "zod";
import { task, workflow } from "./declared.js";
import { nameOf } from "./flows.js";
import { longTest, test } from "./run_length.js";
import { newApp, ownNode, work } from "./scene.js";

const double = task("double", (value: number) => value * 2);
const odd = task("odd", { maxAttempts: 1 }, (value: number) => {
  if (value % 2 === 0) throw new RangeError("even");
});
const nap = workflow("nap", (hours: number, ctx) => ctx.sleep("nap", `${hours}h`));
const COUNTS = { result: false } as const;
const echo = workflow("echo", (_, ctx) => ctx.signal("word"));

test("a direct call converts and checks values as run() does", async () => {
  const length = task("length", { input: z.string().transform((text) => text.length) }, (size) => new Date(size));
  const result: string = await length.invoke("abc");
  expect(result).toBe("1970-01-01T00:00:00.003Z");
  // @ts-expect-error: the input must be a string
  await expect(length.invoke(1)).rejects.toMatchObject({ code: "invalid_argument", field: "payload" });
  await expect(task("map", () => new Map()).invoke()).rejects.toThrow("JSON cannot hold a Map");
  const same = task("same", (value: unknown) => value);
  for (const value of [undefined, null, 0, 2n ** 60n, Buffer.from([255]), { $file: "a".repeat(64), bytes: 1 }]) {
    expect(await same.invoke(value)).toEqual(value);
  }
});

test("the options fill the context, and the folder is removed", async () => {
  const [onProgress, onLog] = [vi.fn(), vi.fn()];
  const look = task("look", (_, ctx) => {
    ctx.progress(0.5, "half");
    ctx.log("hello");
    return { folder: ctx.folder, seen: [ctx.attempt, ctx.isLastAttempt, ctx.item, ctx.itemIndex, ctx.inputs] };
  });
  const options = { attempt: 10, item: "b", itemIndex: 1, inputs: { a: 1 }, onProgress, onLog };
  const { folder, seen } = await look.invoke(undefined, options);
  expect(seen).toEqual([10, true, "b", 1, { a: 1 }]);
  expect([onProgress.mock.calls, onLog.mock.calls]).toEqual([[[0.5, "half"]], [["hello", "stdout"]]]);
  expect(existsSync(folder)).toBe(false);
});

test("progress takes any message as text, and refuses a fraction that is no number", async () => {
  const onProgress = vi.fn();
  const report = task("report", (values: unknown[], ctx) => ctx.progress(...(values as [number, string])));
  for (const message of [null, 0, { page: 1 }, "5%%"]) await report.invoke([0.5, message], { onProgress });
  expect(onProgress.mock.calls.map(([, message]) => message)).toEqual(["", "0", "{ page: 1 }", "5%%"]);
  await expect(report.invoke([{ page: 1 }])).rejects.toMatchObject({ field: "fraction" });
});

describe("a workflow", () => {
  const call = (handler: (ctx: WorkflowContext) => unknown, options?: DirectOptions) =>
    workflow("subject", (_, ctx) => handler(ctx)).invoke(undefined, options);

  test("throws its own error after one attempt", async () => {
    const error = new RangeError("no");
    const handler = vi.fn((ctx: Context) => ctx.sleep("first", "1d").then(() => Promise.reject(error)));
    await expect(call(handler)).rejects.toBe(error);
    expect(handler).toHaveBeenCalledOnce();
  });

  test("takes the given signals and answers, and then times out", async () => {
    const handler = async (ctx: WorkflowContext) => [
      await ctx.signal("word", { timeout: "1d" }),
      await ctx.signal("word", { timeout: "1d", default: "none" }),
      await ctx.approval("go").catch(nameOf),
      (await ctx.approval("go")).by,
      await ctx.approval("go", { timeout: "1d" }).catch(nameOf),
    ];
    const options = { signals: { word: ["a"] }, approvals: { go: [false, { approved: true, by: "Ada" }] } };
    const rejected = "ApprovalRejectedError";
    expect(await call(handler, options)).toEqual(["a", "none", rejected, "Ada", rejected]);
  });

  test("carries untaken signals over a restart", async () => {
    const sum = workflow("sum", async (total: number, ctx) => {
      const next = await ctx.signal<number>("add");
      return next ? ctx.restart(total + next) : total;
    });
    expect(await sum.invoke(1, { signals: { add: [2, 3, 0] } })).toBe(6);
  });

  test("says why it cannot go on, even if it catches everything", async () => {
    await expect(call((ctx) => ctx.call(echo).catch(String))).rejects.toThrow("echo waits for the signal word");
    await expect(call((ctx) => ctx.approval("go"))).rejects.toThrow("subject waits for the approval go");
    await expect(call((ctx) => ctx.call("remote").catch(String))).rejects.toThrow("remote has no handler");
    await expect(call((ctx) => ctx.call({ definition: "etl" }))).rejects.toThrow("cannot run the plan etl");
    await expect(call((ctx) => ctx.step("a", () => ctx.sleep("b", "1ms")))).rejects.toThrow("cannot use the journal");
    const items = { first: 0, last: 1e9 };
    const counts = (ctx: Context) => ctx.call({ task: double, items }, COUNTS);
    await expect(call(counts)).rejects.toThrow("at most 10000 items");
  });

  test("runs replacements and detached children, and stops other children", async () => {
    expect(await call((ctx) => ctx.call(double, 1), { tasks: [double.implement(() => 7)] })).toBe(7);
    const ended: string[] = [];
    const late = workflow("late", (name: string, ctx) => ctx.sleep("first", "1d").then(() => ended.push(name)));
    await call(async (ctx) => {
      ctx.start(late, "detached", { detach: true });
      ctx.start(echo, undefined, { detach: true });
      await ctx.first([ctx.call(late, "attached"), ctx.sleep("short", "1h")]);
    });
    expect(ended).toEqual(["detached"]);
  });

  test("gives the same result as on a node", async () => {
    const failure = (error: TaskFailedError) => [error.name, error.reason];
    const [range, axes] = [{ first: 1, last: 3 }, { a: [1, 2], b: [1, 2, 3] }];
    let tries = 0;
    const subject = workflow("subject", async (_, ctx) => {
      const child = ctx.start(echo);
      await child.signal("word", "hello");
      const canceled = ctx.start(ctx.sleep("long", "9d"));
      canceled.cancel();
      return [
        await child.result(),
        await canceled.result().catch((error) => error.name),
        await ctx.changed("new"),
        await ctx.shield(() => ctx.step("flaky", () => (++tries % 3 ? Promise.reject(new Error("no")) : "third"))),
        await ctx.step("broken", () => JSON.parse("{"), { maxAttempts: 2 }).catch(nameOf),
        await ctx.all([ctx.call(double, 1), ctx.call(double, 2)]),
        await ctx.call(odd, 2).catch(failure),
        (await ctx.first([ctx.call(nap, 3), ctx.sleep("limit", "2h")])).index,
        (await ctx.first([ctx.call(nap, 1), ctx.sleep("limit", "2h")])).index,
        { ...(await ctx.call({ task: odd, items: range }, { ...COUNTS, maxFailures: 1 })), task_id: "" },
        (await ctx.call({ task: "odd", items: { axes } }, { ...COUNTS, maxParallel: 2 })).completed,
        await ctx.call({ task: odd, items: [1, 2] }, COUNTS).catch(failure),
      ];
    });
    const { client } = await ownNode({ skipTime: true });
    await work([subject, double, odd, nap, echo], { client, slots: 1 });
    expect(await subject.invoke()).toEqual(await (await client.submit(subject)).result());
  });
});

longTest("an endless function fails", async () => {
  const endless = workflow("endless", async (_, ctx) => {
    for (;;) await ctx.sleep("tick", "1h");
  });
  await expect(endless.invoke()).rejects.toThrow("at most 10000 timers");
});

test("a workflow may call a task directly only inside a step", async () => {
  await expect(workflow("outside", () => double.invoke(1)).invoke()).rejects.toThrow("use ctx.call");
  expect(await workflow("inside", (_, ctx) => ctx.step("double", () => double.invoke(1))).invoke()).toBe(2);
  expect(await task("plain", () => double.invoke(1)).invoke()).toBe(2);
});

test.each([
  [1, "options"],
  [{ delay: "1s" }, "delay"],
  [{ signals: { word: "a" } }, "signals"],
  [{ approvals: { go: ["yes"] } }, "approvals.go"],
  [{ tasks: [task("declared")] }, "tasks"],
  [{ attempt: 0 }, "attempt"],
  [{ onLog: true }, "onLog"],
])("the options %j are refused", async (options, field) => {
  await expect(double.invoke(1, options as DirectOptions)).rejects.toMatchObject({ code: "invalid_argument", field });
});

test("a deadline beats a step or child that does not end", async () => {
  const hang = (ctx: TaskContext) => once(ctx.abortSignal, "abort").then(() => "stopped");
  const hung = task("hung", (_, ctx) => hang(ctx));
  const race = workflow("race", (_, ctx) =>
    ctx.first([ctx.step("hang", () => hang(ctx)), ctx.call(hung), ctx.sleep("limit", "20ms")]),
  );
  expect((await race.invoke()).index).toBe(2);
});

test("a real task does not skip the waits of a direct call silently", async () => {
  const warn = vi.spyOn(console, "warn");
  onTestFinished(() => warn.mockRestore());
  const durable = workflow("durable", (_, ctx) => ctx.step("nap", () => nap.invoke(1).catch(String)));
  const plain = task("plain", () => nap.invoke(1));
  const { client } = await ownNode();
  await work([durable, plain], { client });
  expect(await (await client.submit(durable)).result()).toContain("not allowed on a worker");
  await (await client.submit(plain)).result();
  expect(warn).toHaveBeenCalledWith(expect.stringContaining("direct call of nap skips a sleep"));
});

test("empty bytes and an empty array end as on a node", async () => {
  const empty = task("empty", () => new Uint8Array());
  const parent = workflow("parent", async (_, ctx) => [
    typeof (await ctx.call(empty)),
    await ctx.call({ task: double, items: [] }, COUNTS).catch((error) => [error.name, error.reason]),
  ]);
  const { client } = await ownNode();
  await work([parent, empty], { client });
  expect(await empty.invoke()).toEqual(await (await client.submit(empty)).result());
  expect(await parent.invoke()).toEqual(await (await client.submit(parent)).result());
});

describe("a node's checks", () => {
  const large = "x".repeat(2_000_000);
  const refusalOf = ({ code, field }: { code: string; field: string }) => `${code} ${field}`;

  /** Each scenario starts two children with one unique key, and gives the outcome of the second. */
  function declare(url: string) {
    const app = newApp({ url });
    const size = app.task("size", (text: string) => text.length);
    const titled = app.task("titled", { title: "x".repeat(400) }, () => "ran");
    const wait = app.workflow("wait", async (waits: boolean, ctx) => (waits ? ctx.signal<string>("go") : "ran"));
    const parent = app.workflow("parent", async (_, ctx) => {
      const outcome = (options: Pick<TaskOptions, "title" | "unique">) =>
        ctx.call(wait, false, options).catch((error: Error) => error.name);
      const outcomes: Record<string, unknown> = { title: await outcome({ title: "x".repeat(400) }) };
      for (const lasting of ["waiting", "active", "always"] as const) {
        const options = { unique: { key: lasting, lasting } };
        await outcome(options);
        outcomes[`after ${lasting}`] = await outcome(options);
      }
      for (const on_conflict of ["return", "reject", "restart"] as const) {
        const options = { unique: { key: on_conflict, on_conflict } };
        const holder = ctx.start(wait, true, options);
        outcomes[`beside ${on_conflict}`] = await outcome(options);
        holder.cancel();
        await holder.result().catch(() => {});
      }
      const brief = { unique: { key: "brief", lasting: "always", for_ms: 50 } } as const;
      await outcome(brief);
      await ctx.sleep("expiry", "100ms");
      return { ...outcomes, expired: await outcome(brief) };
    });
    return { app, size, titled, parent };
  }

  test("apply to a direct call too", async () => {
    const { app, size, titled, parent } = declare((await ownNode()).url);
    await app.start();
    const refusals = ["invalid_argument payload", "invalid_argument title"];
    expect([await size.run(large).catch(refusalOf), await titled.run().catch(refusalOf)]).toEqual(refusals);
    expect([await size.invoke(large).catch(refusalOf), await titled.invoke().catch(refusalOf)]).toEqual(refusals);
    const outcomes = await parent.invoke();
    expect(outcomes).toEqual(await parent.run());
    const refused = Object.entries(outcomes).flatMap(([name, outcome]) => (outcome === "ran" ? [] : [name]));
    expect(refused).toEqual(["title", "after always", "beside return", "beside reject"]);
    const keyless = newApp().task("keyless", { unique: { lasting: "always" } }, () => "ran");
    expect(await keyless.invoke()).toBe("ran");
  });
});
