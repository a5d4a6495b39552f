import { once } from "node:events";
import { type Context, type StepFailed, TaskError } from "hive-orchestration";
import { describe, expect } from "vitest";
import { echo, flows, hang, listener, nameOf, outcomes, skipLateMinute } from "./flows.js";
import { shortOnlyIf, test } from "./run_length.js";
import { bugOf, gate, reaches, sharedNode } from "./scene.js";

const { client } = await sharedNode();

/** Like a query builder, it does nothing until it is awaited. */
function lazy(begin: () => Promise<unknown>, base: object = {}) {
  const then: Promise<unknown>["then"] = (onValue, onError) => begin().then(onValue, onError);
  return Object.assign(base, { then, describe: () => "lazy" });
}

describe.each([false, true])("with replayAlways %s", (replayAlways) => {
  const test = shortOnlyIf(replayAlways);
  const start = flows(replayAlways);

  test("a timeout aborts only its own step, and each try has its own signal", async () => {
    const timedOut = gate();
    const reasons: string[] = [];
    const run = await start(async (ctx) => {
      const slow = async () => {
        await once(ctx.abortSignal, "abort");
        if (reasons.push(nameOf(ctx.abortSignal.reason)) === 2) timedOut.open();
      };
      const beside = async () => {
        const signal = ctx.abortSignal;
        await timedOut.opened;
        return signal.aborted;
      };
      const limited = ctx.step("slow", slow, { timeout: "20ms", maxAttempts: 2 });
      return await Promise.all([limited.catch((error: StepFailed) => error.errorType), ctx.step("beside", beside)]);
    });
    expect([await run.result(), reasons]).toEqual([
      ["StepTimeout", false],
      ["StepTimeout", "StepTimeout"],
    ]);
  });

  test("a step that returns a value after it has noticed its timeout runs again", async () => {
    let runs = 0;
    const late = (ctx: Context) => (++runs > 1 ? "whole" : once(ctx.abortSignal, "abort").then(() => "partial"));
    const run = await start((ctx) => ctx.step("late", () => late(ctx), { timeout: "1ms" }));
    expect([await run.result(), runs]).toEqual(["whole", 2]);
  });

  test("a step that overruns its timeout without reading its signal keeps its result, with a warning", async () => {
    const outlast = () => once(AbortSignal.timeout(1), "abort").then(() => "whole"); // equal timers fire in order
    const run = await start((ctx) => ctx.step("deaf", outlast, { timeout: "1ms" }));
    expect([await run.result(), await run.logs()]).toEqual(["whole", expect.stringContaining("exceeded its timeout")]);
  });

  test("a call that is canceled at once never starts, and an uncaught withdrawal fails the task", async () => {
    let runs = 0;
    const run = await start((ctx) => {
      const handles = [ctx.start(ctx.step("count", () => ++runs)), ctx.start(echo, 1)];
      for (const handle of handles) handle.cancel();
      return ctx.all(handles);
    });
    const { status } = await run.ended();
    expect([status.state, status.reason_text, runs]).toEqual(["failed", expect.stringContaining("was canceled"), 0]);
    expect(await run.journal()).toMatchObject(Array(2).fill({ outcome: "withdrawn" }));
  });

  test("a handle gives its child's id and signals it once, under the call's name", async () => {
    const run = await start(async (ctx) => {
      const child = ctx.start(listener, undefined, { name: "é".repeat(60) });
      const sent = await child.signal("word", { a: 1 });
      const late = child.result().then(() => child.signal("word", 2).catch(nameOf));
      return [await child.id(), sent === undefined, await child.result(), await late];
    });
    const result = await run.result();
    const call = (await run.journal()).find(({ key }) => key.kind === "call");
    expect(result).toEqual([call?.child_task_id, true, { a: 1 }, "StepFailed"]);
  });

  test("canceling a branch reaches its later calls, but not its shield", async () => {
    const done: string[] = [];
    const run = await start(async (ctx) => {
      const branch = ctx.start(async () => {
        try {
          await ctx.sleep("long", "1d");
        } finally {
          await ctx.step("plain", () => done.push("plain")).catch(() => {});
          await ctx.shield(() => ctx.step("shielded", () => done.push("shielded")));
        }
      });
      await ctx.step("first", () => 1);
      branch.cancel();
      return await branch.result().catch(nameOf);
    });
    expect([await run.result(), done]).toEqual(["TaskCanceledError", ["shielded"]]);
    expect(await run.logs()).toContain("the step plain does not start, because its branch was canceled");
  });

  test("only a cancel() inside a shield reaches its calls", async () => {
    const run = await start(async (ctx) => {
      const kept = ctx.shield(() => ctx.start(echo, "kept"));
      kept.cancel();
      const inner = await ctx.shield(() => {
        const nap = ctx.start(ctx.sleep("nap", "1d"));
        nap.cancel();
        return nap.result().catch(nameOf);
      });
      return [await kept.result(), inner];
    });
    expect(await run.result()).toEqual(["kept", "TaskCanceledError"]);
  });

  test("a cancel passes a shield by, and reaches the workflow after it", async () => {
    const [begun, canceled] = [gate(), gate()];
    const done: unknown[] = [];
    const run = await start(async (ctx) => {
      await ctx.shield(async () => {
        await ctx.step("refund", async () => {
          begun.open();
          await canceled.opened;
          if (done.push(ctx.abortSignal.aborted) === 1) throw new Error("busy");
        });
        const word = await ctx.signal("word");
        await ctx.step("tell", () => done.push(word));
      });
      await ctx.step("after", () => done.push("after"));
    });
    await begun.opened;
    await run.cancel();
    canceled.open();
    await run.waitUntilAsked("word");
    await run.signal("word", "told");
    expect([(await run.ended()).status.state, done]).toEqual(["canceled", [false, false, "told"]]);
  });

  test.each<[string, (undo: () => Promise<unknown>) => PromiseLike<unknown>]>([
    ["thenable of an async function", async (undo) => lazy(undo)],
    ["promise", (undo) => lazy(undo, Promise.resolve())],
  ])("a lazy %s runs in the shield that returns it, and the code after it does not", async (_, defer) => {
    const run = await start(async (ctx) => {
      await ctx.sleep("nap", "1d").catch(nameOf);
      await ctx.shield(() => defer(() => ctx.step("undo", () => 1))).then(() => ctx.step("after", () => 1));
    });
    await reaches(run, "suspended");
    await run.cancel();
    await run.ended();
    expect(await outcomes(run)).toEqual(["nap canceled", "undo completed"]);
  });

  test("a thenable that a shield returns without a call is a mistake, and stays lazy", async () => {
    const run = await start((ctx) => ctx.shield(() => Object.freeze(lazy(() => ctx.step("undo", () => 1)))).describe());
    await expect(run.result()).rejects.toThrow("await it inside the shield");
    expect(await outcomes(run)).toEqual([]);
  });

  test("ctx.first starts a lazy thenable without journal calls only once", async () => {
    let starts = 0;
    const run = await start((ctx) => ctx.first([lazy(async () => ++starts)]));
    expect([await run.result(), starts]).toEqual([{ index: 0, value: 1 }, 1]);
  });

  test("a run parks that has recorded both starts of a lazy thenable, as release 1.2.0 does", async () => {
    let payments = 0;
    const pay = (ctx: Context) => ctx.step("pay", () => ++payments);
    const run = await start(async (ctx) => [await pay(ctx), await pay(ctx), await ctx.signal("go")]);
    await run.waitUntilAsked("go");
    await reaches(run, "suspended");
    run.deploy(async (ctx) => [await ctx.first([lazy(() => pay(ctx))]), await ctx.signal("go")]);
    await run.signal("go", "on");
    expect([await bugOf(run), payments]).toEqual([expect.stringContaining("has not asked for pay#2"), 2]);
  });

  test.each([
    ["a bare", (thenable: unknown) => thenable],
    ["a wrapped", (thenable: unknown) => Promise.resolve(thenable)],
  ])("ctx.first makes the call of %s lazy thenable once", async (_, wrap) => {
    const run = await start((ctx) => ctx.first([wrap(lazy(() => ctx.step("pay", () => 1)))]));
    await run.result();
    expect(await outcomes(run)).toEqual(["pay completed"]);
  });

  test("a function in the list of ctx.all is a mistake", async () => {
    const run = await start(async (ctx) => (await ctx.all([() => ctx.step("pay", () => 1)])).length);
    await expect(run.result()).rejects.toThrow("do not call a function");
  });

  test("a workflow that swallows its cancel starts nothing more, and ends as canceled", async () => {
    let runs = 0;
    const run = await start(async (ctx) => {
      for (;;) await Promise.allSettled([ctx.signal("next").catch(() => ctx.step("count", () => ++runs))]);
    });
    await run.waitUntilAsked();
    await run.cancel();
    expect([(await run.ended()).status.state, runs]).toEqual(["canceled", 0]);
    expect((await run.logs()).match(/cleanup needs ctx.undo or ctx.shield/g)).toHaveLength(1);
  });

  test("a bug in the cleanup parks the workflow, and the fix completes the cancel", async () => {
    const code = (refund: () => unknown) => async (ctx: Context) => {
      await ctx.signal("never").finally(refund);
    };
    const run = await start(code(() => JSON.parse("{")));
    await run.waitUntilAsked();
    await run.cancel();
    await reaches(run, "parked");
    run.deploy(code(() => {}));
    expect((await run.ended()).status.state).toBe("canceled");
  });

  test("the end waits for a shield in a background branch, but starts nothing after it", async () => {
    const done: string[] = [];
    const run = await start((ctx) => {
      const steps = async () => {
        await ctx.call(echo, 1);
        await ctx.sleep("pause", "1ms");
        await ctx.step("second", () => done.push("second"));
      };
      void ctx.shield(steps).then(() => ctx.step("after", () => done.push("after")));
      return "returned";
    });
    expect([await run.result(), done]).toEqual(["returned", ["second"]]);
  });

  test("a return awaits the retries of an unawaited step, and cancels one that a branch awaits", async () => {
    let tries = 0;
    const run = await start((ctx) => {
      ctx.step("save", () => (++tries < 3 ? Promise.reject(new Error("busy")) : tries));
      ctx.start(() => ctx.step("hang", hang(ctx)).catch(() => {}));
    });
    await run.result();
    expect((await outcomes(run)).sort()).toEqual(["hang withdrawn", "save completed"]);
    expect(await run.logs()).toContain("the step hang is canceled, because the function has ended before it");
  });

  test("the failure of an unawaited step replaces a restart", async () => {
    const run = await start((ctx) => {
      ctx.step("save", () => Promise.reject(new TaskError("full", { isRetryable: false })));
      return ctx.restart(-1);
    });
    await expect(run.result()).rejects.toMatchObject({ errorType: "StepFailed" });
  });

  test("the error of a branch that nobody has awaited fails a workflow", async () => {
    const code = async (ctx: Context) => {
      ctx.start(() => Promise.reject(new TaskError("declined", { isRetryable: false })));
      await ctx.step("other", () => 1);
    };
    await expect((await start(code)).result()).rejects.toThrow("declined");
  });

  test("a signal that loses against a promise is left for the next wait", async () => {
    const run = await start(async (ctx) => {
      const branch = async () => await ctx.call(echo, "branch");
      const first = await ctx.first([ctx.signal("word"), branch()]);
      return [first, await ctx.first([new Promise(() => {}), ctx.signal("word")])];
    });
    await expect.poll(() => outcomes(run)).toEqual(["echo completed", "word open"]);
    await run.signal("word", "once");
    expect(await run.result()).toEqual([
      { index: 1, value: "branch" },
      { index: 1, value: "once" },
    ]);
  });
});

describe("with steps that run for long", () => {
  const start = flows();

  test("cancel() withdraws waits, running steps and children, and the task goes on", async () => {
    const begun = gate();
    const run = await start(async (ctx) => {
      const child = ctx.start(listener);
      const waits = [ctx.sleep("nap", "1d"), ctx.approval("ask"), ctx.signal("word")];
      const calls = [...waits, ctx.step("hang", hang(ctx, begun.open))];
      const handles = [child, ...calls.map((call) => ctx.start<unknown>(call))];
      const childId = await child.id();
      await ctx.signal("go");
      for (const handle of handles) handle.cancel();
      const errors = await ctx.all(handles, { returnExceptions: true });
      return [childId, errors.map(nameOf), await ctx.signal("word")];
    });
    await begun.opened;
    for (const name of ["go", "word"]) await run.signal(name, name);
    const [childId, errors, word] = (await run.result()) as [string, string[], string];
    expect([errors, word]).toEqual([Array(5).fill("TaskCanceledError"), "word"]);
    expect((await client.handle(childId).get()).status.state).toBe("canceled");
  });

  test("a body that ignores its timeout or cancel is abandoned, and keeps its key", async () => {
    skipLateMinute();
    const [begun, ended] = [gate(), gate()];
    const keys: Promise<string>[] = [];
    const run = await start(async (ctx) => {
      const deaf = () => {
        begun.open();
        keys.push(ended.opened.then(() => ctx.stepKey));
        return ended.opened;
      };
      const loser = ctx.start(ctx.step("loser", deaf));
      const limited = ctx.step("limited", deaf, { timeout: "1ms", maxAttempts: 1 });
      await ctx.step("begun", () => begun.opened);
      loser.cancel();
      return [await loser.result().catch(nameOf), await limited.catch((error: StepFailed) => error.errorType)];
    });
    expect(await run.result()).toEqual(["TaskCanceledError", "StepTimeout"]);
    expect((await run.logs()).match(/is abandoned/g)).toHaveLength(2);
    ended.open();
    expect(await Promise.all(keys)).toEqual([expect.stringMatching(/loser#1$/), expect.stringMatching(/limited#1$/)]);
  });

  test("a cancel aborts the signal of a workflow that has made no call", async () => {
    const begun = gate();
    const run = await start((ctx) => hang(ctx, begun.open)());
    await begun.opened;
    await run.cancel();
    expect((await run.ended()).status.state).toBe("canceled");
  });

  test("mistakes with handles and options are named", async () => {
    const run = await start((ctx) => {
      const mistakes = [
        () => ctx.start(Promise.resolve()).cancel(),
        () => ctx.start(ctx.sleep("nap", "1ms")).id(),
        () => ctx.start(echo).signal("a#b"),
        () => ctx.call(echo, 1, { name: "" }),
        () => ctx.step("step", () => 1, { timeout: "-1s" }),
        () => ctx.shield(1 as never),
      ];
      return Promise.all(
        mistakes.map(async (mistake) => await mistake()).map((end) => end.catch(({ field }) => field)),
      );
    });
    expect(await run.result()).toEqual(["handle", "handle", "name", "name", "timeout", "run"]);
  });
});
