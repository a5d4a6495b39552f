import { AsyncLocalStorage, AsyncResource } from "node:async_hooks";
import { once } from "node:events";
import { type Context, StepFailed, TaskError, TaskFailedError } from "hive-orchestration";
import { describe, expect, expectTypeOf } from "vitest";
import { z } from "zod";
import { newPlan, task, workflow } from "./declared.js";
import { longTest, shortOnlyIf, test } from "./run_length.js";
import { bugOf, gate, ownNode, reaches, sharedNode, work } from "./scene.js";

const { client } = await sharedNode();
const square = task("square", (number: number) => {
  if (number < 0) throw new TaskError("negative", { isRetryable: false });
  return number * number;
});

const undo = (ctx: Context) => ctx.shield(() => ctx.step("undo", () => 1));

describe.each([false, true])("with replayAlways %s", (replayAlways) => {
  const test = shortOnlyIf(!replayAlways);
  /** Starts a function with a worker of its own. */
  async function start<Result>(run: (ctx: Context) => Promise<Result>) {
    const flow = workflow("flow", { backoff: "1ms" }, (_, ctx) => run(ctx));
    await work([flow, square], { replayAlways });
    return await flow.submit();
  }

  test("branches that use the same name get the same results on every replay", async () => {
    let runs = 0;
    const seen = new Map<string, Set<string>>();
    const handle = await start(async (ctx) => {
      const branch = async (name: string, ms: number) => {
        await ctx.sleep(`before ${name}`, `${ms}ms`);
        for (const round of [1, 2]) {
          const value = await ctx.step("shared", () => `${name}${round} ${++runs}`);
          seen.set(name + round, (seen.get(name + round) ?? new Set()).add(value));
          expect(value.slice(0, 2)).toBe(name + round);
        }
      };
      await Promise.all([branch("a", 30), branch("b", 0), branch("c", 10), branch("d", 0)]);
      await ctx.signal("go");
    });
    await expect.poll(() => seen.size).toBe(8);
    await reaches(handle, "suspended");
    await handle.signal("go");
    await handle.result();
    expect([runs, [...seen.values()].map(({ size }) => size)]).toEqual([8, Array(8).fill(1)]);
  });

  test("a step keeps its key over its tries, and sees the caller's async context", async () => {
    const tenant = new AsyncLocalStorage<string>();
    const keys: string[] = [];
    const handle = await start(async (ctx) => {
      const charge = () => {
        if (keys.push(`${ctx.stepKey} ${tenant.getStore()}`) < 3) throw new Error("again");
        return keys.length;
      };
      return await tenant.run("acme", () => ctx.step("charge", charge));
    });
    expect(await handle.result()).toBe(3);
    expect(keys).toEqual(Array(3).fill(keys[0]));
    expect(keys[0]).toMatch(/^[^/]{1,18}\/0\/charge#1 acme$/);
    expect(keys[0]).not.toContain(handle.id); // ids repeat after a restore
  });

  test("a suspension runs no catch or finally block, and repeats no log line", async () => {
    const passed: string[] = [];
    const handle = await start(async (ctx) => {
      ctx.log("before");
      try {
        await ctx.step("first", () => 1);
        ctx.log("between");
        return await ctx.signal("go", { schema: z.coerce.number() });
      } finally {
        passed.push("finally");
        ctx.log("after");
      }
    });
    await reaches(handle, "suspended");
    await handle.signal("go", "7");
    expect([await handle.result(), passed, await handle.logs()]).toEqual([7, ["finally"], "before\nbetween\nafter\n"]);
  });

  test("children can be arrays, plans and definitions, and their failures can be caught", async () => {
    const plan = newPlan("child", { result: "steps.square.json" });
    plan.call(square, 4);
    await client.definePlan(plan);
    const handle = await start(async (ctx) => {
      const [array, ...values] = await ctx.all([
        ctx.call({ task: square, items: [1, 2] }, { result: false }),
        ctx.call(plan),
        ctx.call({ definition: "child" }),
      ]);
      const failure = await ctx.all([ctx.call(square, 1), ctx.call(square, -1)]).catch((error) => error);
      const items = await ctx.step("read", () => client.handle(array.task_id).result());
      return [items, values, failure instanceof TaskFailedError && failure.errorType];
    });
    expect(await handle.result()).toEqual([[1, 4], [16, 16], "TaskError"]);
  });

  test("start gives handles, which all and first take", async () => {
    const handle = await start(async (ctx) => {
      const never = await ctx.start(ctx.signal("go")); // as in other SDKs, this does not wait for the end
      const [good, bad] = [ctx.start(square, 3), ctx.start(square, -1)];
      expectTypeOf(good.result).returns.resolves.toEqualTypeOf<number>();
      const winner = await ctx.first([never, bad]);
      const branch = ctx.start((async () => (await ctx.call(square, 2)) + 1)());
      const isBranch = (await ctx.first([ctx.start(ctx.sleep("long", "1d")), branch])) === branch;
      const [nine, failure] = await ctx.all([good, bad], { returnExceptions: true });
      return [winner === bad, isBranch, nine, failure instanceof TaskFailedError, await ctx.all([good, branch])];
    });
    expect(await handle.result()).toEqual([true, true, 9, true, [9, 5]]);
  });

  test("a cancel passes through first, which would return a failure", async () => {
    const handle = await start((ctx) => ctx.first([ctx.start(ctx.sleep("long", "1d"))]).then(() => "went on"));
    await reaches(handle, "suspended");
    await handle.cancel();
    expect((await handle.ended()).status.state).toBe("canceled");
  });

  test("Promise.race has the same winner on replay, after the loser has ended too", async () => {
    const winners = new Set<unknown>();
    const handle = await start(async (ctx) => {
      const slow = ctx.signal("slow");
      winners.add(await Promise.race([slow, ctx.call(square, 2)]));
      await ctx.sleep("between", "1ms");
      return [await slow, await ctx.signal("end")];
    });
    await expect.poll(() => winners.size).toBe(1);
    await handle.signal("slow", 1);
    await reaches(handle, "suspended");
    await handle.signal("end", 2);
    expect([await handle.result(), [...winners]]).toEqual([[1, 2], [4]]);
  });

  test("after a cancel every branch cleans up, with a fresh signal", async () => {
    const begun = gate();
    const undone: string[] = [];
    const handle = await start(async (ctx) => {
      const branch = async (name: string, wait: Promise<unknown>) => {
        try {
          await wait;
        } finally {
          await ctx.shield(() => ctx.step(`undo ${name}`, () => undone.push(`${name} ${ctx.abortSignal.aborted}`)));
        }
      };
      const hang = async () => {
        begun.open();
        await once(ctx.abortSignal, "abort");
      };
      await Promise.all([
        branch("a", ctx.step("hang", hang)),
        branch("b", ctx.signal("never")),
        branch("c", ctx.sleep("long", "1d")),
      ]);
    });
    await begun.opened;
    await handle.cancel();
    expect([(await handle.ended()).status.state, undone.sort()]).toEqual([
      "canceled",
      ["a false", "b false", "c false"],
    ]);
  });

  test("a cancel ends a branch whose running step completes anyway", async () => {
    const [begun, met] = [gate(), gate()];
    const handle = await start(async (ctx) => {
      const stubborn = async () => {
        await ctx.step("stubborn", async () => {
          begun.open();
          await met.opened;
          return 1;
        });
        await ctx.step("next", () => 1);
      };
      const obedient = () => ctx.step("obedient", () => once(ctx.abortSignal, "abort").then(() => {}));
      await Promise.all([stubborn().finally(() => undo(ctx)), obedient()]);
    });
    const entries = async () => (await handle.journal()).map(({ key, outcome }) => `${key?.name} ${outcome}`);
    await begun.opened;
    await handle.cancel();
    await expect.poll(entries).toContain("obedient canceled");
    met.open();
    expect((await handle.ended()).status.state).toBe("canceled");
    expect(await entries()).toEqual(["obedient canceled", "stubborn completed", "undo completed"]);
  });
});

test("a cancel closes all that the function asks for before it meets the cancel", async () => {
  const begun = gate();
  const canceled = gate();
  const flow = workflow("flow", async (_, ctx) => {
    const stubborn = async () => {
      begun.open();
      await canceled.opened;
      return 1;
    };
    await ctx.step("stubborn", stubborn);
    ctx.start("nobody");
    await ctx.all([ctx.call("nobody"), ctx.sleep("long", "1d")]).finally(() => undo(ctx));
  });
  await work([flow]);
  const handle = await flow.submit();
  await begun.opened;
  await handle.cancel();
  canceled.open();
  expect((await handle.ended()).status.state).toBe("canceled");
  const outcomes = (await handle.journal()).map(({ outcome }) => outcome);
  expect(outcomes).toEqual(["completed", "canceled", "canceled", "canceled", "completed"]);
});

longTest("a fan-out over several batches of records wakes once", async () => {
  const total = workflow("total", async (count: number, ctx) => {
    const squares = await ctx.all(Array.from({ length: count }, (_, index) => ctx.call(square, index)));
    return [squares.reduce((left, right) => left + right), ctx.attempt];
  });
  await work([total, square], { slots: 1 });
  expect(await total.run(450)).toEqual([30_273_825, 2]);
});

test("a journal of several pages is replayed, and can be rerun from a step", async () => {
  let runs = 0;
  const large = workflow("large", async (_, ctx) => {
    let size = 0;
    for (let round = 0; round < 4; round++)
      size += (await ctx.step("part", () => String(++runs).repeat(200_000))).length;
    return size;
  });
  await work([large], { replayAlways: true });
  const handle = await large.submit();
  expect([await handle.result(), runs, (await handle.journal()).length]).toEqual([800_000, 4, 4]);
  expect([await (await handle.rerun({ from: "part#4" })).result(), runs]).toEqual([800_000, 5]);
});

test("a step whose result cannot be stored fails at once", async () => {
  const unfit = workflow("unfit", async (_, ctx) => {
    const steps = [() => new Map(), () => "x".repeat(2 << 20)].map((run) => ctx.step<unknown>("give", run));
    return await Promise.all(steps.map((step) => step.catch((error) => error instanceof StepFailed && error.message)));
  });
  await work([unfit]);
  expect(await unfit.run()).toEqual([
    expect.stringContaining("cannot hold a Map"),
    expect.stringContaining("rejected the result"),
  ]);
});

test.each([
  ["has ended", [], ["a", "b"]],
  ["belongs to another attempt", ["a"], ["b"]],
])("a key that a queue reads in a step that %s parks the run", async (which, earlier, later) => {
  let queue: AsyncResource | undefined; // it runs all callbacks in the context of its first caller
  const paying = workflow("paying", async (names: string[], ctx) => {
    const pay = () => {
      queue ??= new AsyncResource("queue");
      return queue.runInAsyncScope(() => ctx.stepKey);
    };
    for (const name of names) await ctx.step(name, pay);
  });
  await work([paying]);
  await paying.run(earlier);
  const handle = await paying.submit(later);
  expect(await bugOf(handle)).toContain(`ctx.stepKey is read in the context of the step a, which ${which}`);
  await handle.cancel({ now: true });
});

test.each([
  ["the first step's context", true, [expect.stringContaining("step a, which has read it before")]],
  ["their own contexts", false, null],
])("concurrent steps that read their keys in %s: a warning is %s", async (_, isShared, warnings) => {
  const paying = workflow("paying", async (_, ctx) => {
    let queue: AsyncResource | undefined;
    const both = gate();
    const pay = async () => {
      if (queue) both.open();
      if (!queue || !isShared) queue = new AsyncResource("queue");
      await queue.runInAsyncScope(() => both.opened.then(() => ctx.stepKey));
    };
    await ctx.all([ctx.step("a", pay), ctx.step("b", pay)]);
    await ctx.step("without a key", () => 1);
  });
  await work([paying]);
  const handle = await paying.submit();
  await handle.result();
  expect((await handle.logs()).match(/ctx.stepKey[^;]*/g)).toEqual(warnings);
});

test.each([
  ["at their start", false, false],
  ["after an await, where a queue could do the same", true, true],
])("concurrent steps that read their own keys twice %s: a warning is %s", async (_, awaits, isWarned) => {
  const paying = workflow("paying", (_, ctx) => {
    const pay = async () => {
      if (awaits) await Promise.resolve();
      return [ctx.stepKey, ctx.stepKey];
    };
    return ctx.all([ctx.step("a", pay), ctx.step("b", pay)]);
  });
  await work([paying]);
  const handle = await paying.submit();
  await handle.result();
  expect((await handle.logs()).includes("has read it before")).toBe(isWarned);
});

test("a step that uses the journal parks its run", async () => {
  const nested = workflow("nested", (_, ctx) => ctx.step("outer", () => ctx.sleep("inner", "1ms")));
  await work([nested]);
  expect(await bugOf(await nested.submit())).toContain("a step cannot use the journal");
});

test("the loser of a race does not suspend a function that has returned into a slow hook", async () => {
  const racing = workflow("racing", (_, ctx) => Promise.race([ctx.step("quick", () => 1), ctx.sleep("long", "1d")]));
  await work([racing], { slots: 1, around: (_, next) => next().finally(() => client.lastCursor()) });
  expect(await racing.run()).toBe(1);
});

test("a step that nobody awaits finishes before its task", async () => {
  const hasty = workflow("hasty", (_, ctx) => void ctx.step("late", () => new Promise(setImmediate).then(() => 1)));
  await work([hasty]);
  const handle = await hasty.submit();
  await handle.result();
  expect(await handle.journal()).toMatchObject([{ outcome: "completed", value: 1 }]);
});

test("a drain lets the running step finish, and leaves the next to another worker", async () => {
  const [begun, released] = [gate(), gate()];
  const moving = workflow("moving", async (_, ctx) => {
    const hold = () => {
      begun.open();
      return released.opened.then(() => ctx.attempt);
    };
    return [await ctx.step("first", hold), await ctx.step("second", () => ctx.attempt)];
  });
  const worker = await work([moving]);
  const handle = await moving.submit();
  await begun.opened;
  const drained = worker.drain();
  released.open();
  await drained;
  await work([moving]);
  expect(await handle.result()).toEqual([1, 2]);
});

test("a test node can skip a month of sleep", async () => {
  const { client } = await ownNode({ skipTime: true });
  const monthly = workflow("monthly", (_, ctx) => ctx.sleep("month", "30d").then(() => "awake"));
  await work([monthly], { client, grace: "1h" });
  expect(await (await client.submit(monthly)).result()).toBe("awake");
});
