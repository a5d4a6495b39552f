// What the context's calls do in an app, and the calls undo, send, ask, now and uuid, without a node.
import { AsyncResource } from "node:async_hooks";
import { once } from "node:events";
import type { Context, DirectMessage, DirectOptions, Schema, StepFailed, WorkflowContext } from "hive-orchestration";
import { describe, expect, expectTypeOf, test } from "vitest";
import { appNamed, task } from "./declared.js";
import { decline, echo, hang, nameOf, refuse } from "./flows.js";
import { gate } from "./scene.js";

type Code = (ctx: WorkflowContext) => unknown;

const newApp = () => appNamed("shop");

function invoke(code: Code, options?: DirectOptions): Promise<unknown> {
  return newApp().workflow("flow", (_, ctx) => code(ctx)).invoke(undefined, options);
}

describe("ctx.undo", () => {
  test("stops the block's work, and then undoes the blocks from the inside out", async () => {
    const events: string[] = [];
    const note = (event: string) => () => events.push(event);
    const begun = gate();
    const run = invoke((ctx) =>
      ctx.undo("trip", note("undo trip"), () =>
        Promise.all([
          ctx.undo("hotel", note("undo hotel"), () =>
            ctx.step("book", () => hang(ctx, begun.open)().finally(note("stopped"))),
          ),
          ctx.shield(() => ctx.sleep("pause", "1h").then(() => ctx.step("audit", note("shielded")))),
          ctx.step("pay", () => begun.opened.then(decline)),
        ]),
      ),
    );
    await expect(run).rejects.toThrow("the step pay failed");
    expect(events).toEqual(["stopped", "undo hotel", "shielded", "undo trip"]);
  });

  test("in a loop, undoes only the blocks that have failed", async () => {
    const undone: number[] = [];
    const values = await invoke(async (ctx) => {
      const results = [];
      for (const item of [1, 2, 3]) {
        const charge = () => ctx.step("charge", () => (item === 2 ? decline() : item));
        results.push(await ctx.undo("refund", (id: number) => undone.push(id), charge, { args: [item] }).catch(nameOf));
      }
      return results;
    });
    expect([values, undone]).toEqual([[1, "StepFailed", 3], [2]]);
  });

  test.each<[string, Code, string, number]>([
    ["a bug", () => JSON.parse("{"), "JSON", 0],
    ["a restart", (ctx) => ctx.restart(), "ctx.restart was called inside ctx.undo(refund)", 0],
    ["a signal's timeout", (ctx) => ctx.signal("paid", { timeout: "1d" }), "no signal 'paid' came in time", 1],
    ["a rejection", (ctx) => ctx.approval("no"), "the approval no was rejected", 1],
    ["an approval's timeout", (ctx) => ctx.approval("late", { timeout: "1d" }), "has no answer in time", 1],
    ["a step without await", (ctx) => void ctx.step("ship", decline), "the step ship failed", 1],
    ["a child without await", (ctx) => void ctx.start(refuse), "refused", 1],
    ["a failed inner undo", (ctx) => ctx.undo("inner", decline, decline), "the step inner failed", 1],
  ])("after %s", async (_, block, message, count) => {
    let undos = 0;
    const run = invoke((ctx) => ctx.undo("refund", () => ++undos, () => block(ctx)), { approvals: { no: [false] } });
    await expect(run).rejects.toThrow(message);
    expect(undos).toBe(count);
  });

  test("says why it does not run for a bug that the function catches", async () => {
    const logs: string[] = [];
    const onLog = (text: string) => logs.push(text);
    await invoke((ctx) => ctx.undo("refund", decline, () => JSON.parse("{")).catch(nameOf), { onLog });
    expect(logs).toEqual([expect.stringContaining("because SyntaxError counts as a bug")]);
  });

  test("waits for a block that a branch enters while it is being stopped", async () => {
    const undone: string[] = [];
    const run = invoke((ctx) => {
      const inner = () => ctx.undo("inner", () => undone.push("inner"), () => ctx.signal("never"));
      const branch = async () => {
        await ctx.sleep("nap", "1d").catch(nameOf);
        await inner();
      };
      return ctx.undo("outer", () => undone.push("outer"), () => Promise.all([branch(), ctx.step("pay", decline)]));
    });
    await expect(run).rejects.toThrow("declined");
    expect(undone).toEqual(["inner", "outer"]);
  });

  test("runs if the block swallows the cancel of its branch", async () => {
    let undos = 0;
    const run = invoke((ctx) =>
      Promise.all([ctx.undo("refund", () => ++undos, () => ctx.signal("tip").catch(nameOf)), ctx.step("pay", decline)]),
    );
    await expect(run).rejects.toThrow("declined");
    expect(undos).toBe(1);
  });

  test("may return what JSON cannot hold, but no failed response or uncalled function", async () => {
    for (const success of [new Response(""), { rows: [], parsers: [Number] }]) {
      const values = [new Response("", { status: 503 }), decline, success];
      await expect(invoke((ctx) => ctx.undo("refund", () => values.shift(), decline))).rejects.toThrow(/^declined$/);
      expect(values).toEqual([]);
    }
  });

  test("gets the arguments as the block has left them, and ignores the function's retryIf", async () => {
    const [seen, logs]: [number[][], string[]] = [[], []];
    const release = (items: number[]) => seen.push(items) > 1 || Promise.reject(new Error("down"));
    const flow = newApp().workflow("flow", { retryIf: () => false }, (_, ctx) => {
      const items: number[] = [];
      return ctx.undo("release", release, () => items.push(7) && decline(), { args: [items] });
    });
    await expect(flow.invoke(undefined, { onLog: (text) => logs.push(text) })).rejects.toThrow(/^declined$/);
    expect([seen, logs[0]]).toEqual([[[7], [7]], expect.stringContaining("has changed the arguments")]);
  });

  test("reaches an inner block that awaits something from outside", async () => {
    const undone: string[] = [];
    const run = invoke((ctx) => {
      const never = ctx.signal("never");
      const inner = () => ctx.undo("inner", () => undone.push("inner"), () => never);
      return ctx.undo("outer", () => undone.push("outer"), () => Promise.all([inner(), ctx.step("pay", decline)]));
    });
    await expect(run).rejects.toThrow("declined");
    expect(undone).toEqual(["inner", "outer"]);
  });

  test("is retried beyond the usual tries, unless it has a limit", async () => {
    const down = () => Promise.reject(new Error("down"));
    await expect(invoke((ctx) => ctx.undo("refund", down, decline))).rejects.toThrow("10 times, so the run would park");
    const limited = invoke((ctx) => ctx.undo("refund", down, decline, { maxAttempts: 2 }));
    await expect(limited).rejects.toThrow("the step refund failed");
  });
});

describe("messages", () => {
  const stock = newApp().workflow("stock", (_: object, ctx) =>
    ctx.serve({ count: 0 }, { add: (state, count: number) => (state.count += count), take: decline }),
  );

  test("reach an entity that runs in place", async () => {
    const code: Code = async (ctx) => {
      const books = stock.keyed("books", {});
      await ctx.send(books, "add", 100, { delay: "1h" });
      await ctx.send(books, "add", 1);
      const early = await ctx.ask<number>(books, "add", 2);
      const unknown = await ctx.ask(books, "unknown", null, { timeout: "2h" }).catch(nameOf);
      return [early, unknown, await ctx.ask(books, "add", 0), await ctx.ask(books, "take").catch(nameOf)];
    };
    expect(await invoke(code, { tasks: [stock] })).toEqual([3, "RequestTimeoutError", 103, "RequestRejectedError"]);
  });

  test("fail the run if they are rejected, even without an await", async () => {
    await expect(invoke((ctx) => void ctx.ask("task-1", "take"), { onMessage: decline })).rejects.toThrow("declined");
  });

  test("otherwise go to the hook", async () => {
    const seen: DirectMessage[] = [];
    const onMessage = (message: DirectMessage) => seen.push(message);
    expect(await invoke((ctx) => ctx.ask("task-1", "count", 7), { onMessage })).toBe(1);
    expect(seen).toEqual([{ target: "task-1", name: "count", value: 7, isRequest: true, delayMs: 0 }]);
  });
});

describe("a signal and a race", () => {
  type Round = (ctx: Context) => Promise<unknown>;
  const month = (ctx: Context) => ctx.sleep("month", "30d");
  const wrapped: Round = (ctx) => Promise.race([(async () => await ctx.signal("stop"))(), month(ctx)]);
  const native: Round = (ctx) => Promise.race([ctx.signal("stop"), month(ctx)]);

  const LOST_SIGNAL = /the signal stop may be lost|has lost a race (still waits for|has taken) the signal stop/;

  /** The signal comes during the second race, or else between the first two. */
  async function subscribe(ctx: Context, round: Round, delay: "45d" | "31d"): Promise<unknown> {
    await ctx.send(ctx.taskId, "stop", true, { delay });
    await round(ctx);
    await ctx.sleep("billing", "2d");
    return round(ctx);
  }

  test.each<[string, Round]>([
    ["Promise.race", native],
    ["Promise.any", (ctx) => Promise.any(new Set([ctx.signal("stop"), month(ctx)]))],
    ["a group", (ctx) => Promise.race([ctx.all([ctx.signal("stop")]), month(ctx)])],
  ])("a call that loses in %s leaves its signal", async (_, round) => {
    for (const delay of ["45d", "31d"] as const) {
      expect(String(await invoke((ctx) => subscribe(ctx, round, delay)))).toBe("true");
    }
  });

  const losers: [string, Round][] = [
    ["an async function", wrapped],
    ["then", (ctx) => ctx.first([ctx.signal("stop").then(Boolean), month(ctx)])],
    ["ctx.all", (ctx) => Promise.race([ctx.all([ctx.signal("stop").then(String)]), month(ctx)])],
    ["Promise.all", (ctx) => Promise.race([Promise.all([ctx.signal("stop"), ctx.signal("pause")]), month(ctx)])],
  ];

  test.each<[string, Round]>([
    ...losers,
    ["a later wait", (ctx) => Promise.race([ctx.sleep("late", "30d1h").then(() => ctx.signal("stop")), month(ctx)])],
  ])("a loser in %s that takes the signal before the return gets a warning", async (_, round) => {
    const rounds: Round[] = [round, async () => {}];
    const logs: string[] = [];
    const onLog = (text: string) => logs.push(text);
    await invoke((ctx) => subscribe(ctx, () => (rounds.shift() as Round)(ctx), "31d"), { onLog });
    expect(logs.join()).toContain("the signal stop may be lost");
  });

  test.each(["45d", "31d"] as const)("a loser that is awaited later has not lost a signal after %s", async (delay) => {
    const run = invoke(async (ctx) => {
      const stop = ctx.signal("stop").then(String);
      const rounds = [Promise.race([stop, month(ctx)]), stop];
      return subscribe(ctx, async () => await rounds.shift(), delay);
    });
    expect(await run).toBe("true");
  });

  test("a listener may keep its signal in a variable", async () => {
    const run = invoke(async (ctx) => {
      const seen: unknown[] = [];
      void ctx.signal("stop").then((value) => seen.push(value));
      await subscribe(ctx, () => Promise.race([ctx.signal("other"), month(ctx)]), "31d");
      return seen;
    });
    expect(await run).toEqual([true]);
  });

  test.each<[string, Round]>([
    ...losers,
    ["a race by hand", (ctx) => new Promise((end) => [ctx.signal("stop"), month(ctx)].map((one) => one.then(end)))],
  ])("a loser in %s that takes the signal is a bug", async (_, round) => {
    for (const delay of ["45d", "31d"] as const) {
      await expect(invoke((ctx) => subscribe(ctx, round, delay))).rejects.toThrow(LOST_SIGNAL);
    }
  });

  test("also before a restart", async () => {
    const rounds: Round[] = [wrapped, (ctx) => ctx.restart()];
    const run = invoke((ctx) => subscribe(ctx, () => (rounds.shift() as Round)(ctx), "31d"));
    await expect(run).rejects.toThrow("the signal stop may be lost");
  });

  test("a signal after which the function awaits a branch is not lost at a restart", async () => {
    const flow = newApp().workflow("flow", async (isRestarted: boolean, ctx) => {
      if (isRestarted) return "restarted";
      await ctx.send(ctx.taskId, "stop", true, { delay: "45d" });
      const billing = ctx.start(() => month(ctx).then(() => month(ctx)));
      await ctx.signal("stop");
      await billing.result();
      return ctx.restart(true);
    });
    expect(await flow.invoke(false)).toBe("restarted");
  });

  test.each(["45d", "31d"] as const)("a wait that is raced again gets a signal after %s", async (delay) => {
    const run = invoke(async (ctx) => {
      const stop = ctx.signal("stop");
      const first = await subscribe(ctx, () => Promise.race([stop, month(ctx)]), delay);
      return [first, await ctx.signal("stop", { timeout: "1d", default: "none" })];
    });
    expect(await run).toEqual([true, "none"]);
  });

  test.each<[string, (ctx: Context, branches: Promise<unknown>[]) => unknown]>([
    ["ctx.all", (ctx, branches) => ctx.all(branches)],
    ["Promise.all", (_, branches) => Promise.all(branches)],
    ["Promise.allSettled", (_, branches) => Promise.allSettled(branches).then(() => Promise.all(branches))],
  ])("branches of %s may wait for one name", async (_, join) => {
    const run = invoke(async (ctx) => {
      for (const value of [1, 2]) await ctx.send(ctx.taskId, "done", value, { delay: "9d" });
      return join(ctx, [1, 2].map((days) => ctx.sleep("work", `${days}d`).then(() => ctx.signal("done"))));
    });
    expect(await run).toEqual([1, 2]);
  });
});

test("a signal's default, an empty signal and an allowed rejection are values", async () => {
  const code: Code = async (ctx) => {
    const empty = await ctx.signal<string>("empty", { timeout: "1d" });
    const absent = await ctx.signal<string>("absent", { timeout: "1d", default: null });
    expectTypeOf(empty).toEqualTypeOf<string>();
    expectTypeOf(absent).toEqualTypeOf<string | null>();
    return [empty === null, absent, (await ctx.approval("ship", { allowRejection: true })).approved];
  };
  const given = { signals: { empty: [undefined] }, approvals: { ship: [false] } };
  expect(await invoke(code, given)).toEqual([true, null, false]);
});

test("a wait with a negative duration is due at once", async () => {
  const timeout = "-1.5s";
  const run = invoke(async (ctx) => {
    const before = await ctx.now();
    await ctx.sleep("nap", timeout);
    await ctx.batch("none", { maxWait: timeout, quiet: timeout, timeout });
    await ctx.send(ctx.taskId, "go", 7, { delay: timeout });
    const waits = [ctx.signal("a", { timeout }), ctx.approval("b", { timeout }), ctx.ask(ctx.taskId, "c", 0, { timeout })];
    const errors = await Promise.all(waits.map((wait) => wait.catch(nameOf)));
    return [await ctx.signal("go"), ...errors, +(await ctx.now()) - +before];
  });
  expect(await run).toEqual([7, "SignalTimeoutError", "ApprovalRejectedError", "RequestTimeoutError", 1]);
  await expect(invoke((ctx) => ctx.sleep("nap", "-soon" as never))).rejects.toThrow("time: must be");
});

test("a step gets ten tries, each with its own copy of the arguments", async () => {
  const lengths: number[] = [];
  const spoil = (list: number[]) => Promise.reject(new Error(String(lengths.push(list.push(0)))));
  await expect(invoke((ctx) => ctx.step("spoil", spoil, { args: [[1]] }))).rejects.toThrow("has failed 10 times");
  expect(lengths).toEqual(Array(10).fill(2));
});

test("a value that a step returns after it has noticed its timeout does not count", async () => {
  const run = invoke((ctx) => {
    const partial = () => once(ctx.abortSignal, "abort").then(() => "half");
    return ctx.step("export", partial, { timeout: "1ms", maxAttempts: 1 }).catch((error: StepFailed) => error.errorType);
  });
  expect(await run).toBe("StepTimeout");
});

test("ctx.now includes the time that was skipped", async () => {
  const run = invoke(async (ctx) => {
    const before = await ctx.now();
    await ctx.sleep("nap", "1h");
    return (await ctx.now()).getTime() - before.getTime();
  });
  expect(await run).toBe(3_600_000);
});

test("ctx.first starts a lazy thenable once, and an array can be called for its counts", async () => {
  let runs = 0;
  const run = invoke(async (ctx) => {
    // biome-ignore lint/suspicious/noThenProperty: it stands for a query builder
    await ctx.first([{ then: (resolve: () => void) => ctx.step("query", () => ++runs).then(resolve) }]);
    return (await ctx.call({ task: echo, items: [1, 2] }, { result: false })).completed;
  });
  expect([await run, runs]).toEqual([2, 1]);
});

async function readStaleKey(ctx: Context): Promise<void> {
  let read: (() => string) | undefined;
  await ctx.step("a", () => {
    read = AsyncResource.bind(() => ctx.stepKey);
  });
  await ctx.step("b", () => read?.());
}

function payInOutsideOrder(ctx: Context): Promise<unknown> {
  const begun = gate();
  return Promise.all([ctx.step("pay", begun.open), begun.opened.then(() => ctx.step("pay", () => 1))]);
}

function afterOutsideWork(ctx: Context): Promise<void> {
  const begun = gate();
  void ctx.step("open", begun.open).catch(nameOf);
  return begun.opened;
}

const picky = task("picky", {
  input: { "~standard": { validate: () => ({ issues: [{ message: "is unfit" }] }) } },
});

test.each<[string, Code]>([
  // @ts-expect-error
  ["time: needs a unit", (ctx) => ctx.sleep("nap", 600)],
  // @ts-expect-error
  ["delay: needs a unit", (ctx) => ctx.send("task-1", "go", 1, { delay: 600 })],
  ["maxAttempts: must be more than 0", (ctx) => ctx.step("pay", decline, { maxAttempts: 0 })],
  ["args[0]: JSON cannot hold a Map", (ctx) => ctx.step("pay", String, { args: [new Map()] })],
  ["args: must be an array", (ctx) => ctx.step("pay", String, { args: 1 as never })],
  ["plan: has no result", (ctx) => ctx.call({ steps: [] })],
  ["gives only its counts", (ctx) => ctx.call({ task: echo, items: [1] })],
  ["is reserved for ctx.serve", (ctx) => ctx.publish("state", {})],
  ["is unfit", (ctx) => ctx.send(picky.keyed("key", undefined), "go")],
  ["order of the steps ctx.uuid", (ctx) => Promise.all([ctx.uuid(), afterOutsideWork(ctx).then(() => ctx.uuid())])],
  ["payload: is unfit", (ctx) => ctx.call(picky)],
  ["ctx.uuid() is used without await", (ctx) => `order-${ctx.uuid()}`],
  ["target: must be a task's id", (ctx) => ctx.send(7 as never, "go")],
  ["target: must not be empty", (ctx) => ctx.send("", "go")],
  ["pass the option onMessage", (ctx) => ctx.send("task-1", "go")],
  ["block: must be a function", (ctx) => ctx.undo("refund", decline, undefined as never)],
  ["undo: must be a function", (ctx) => ctx.undo("refund", undefined as never, decline)],
  ["is an option of a step", (ctx) => ctx.undo("refund", { calls: decline }, decline, { maxAttempts: 2 })],
  ["do not call a function in their list", (ctx) => ctx.all([decline])],
  ["the step a, which has ended", readStaleKey],
  // biome-ignore lint/suspicious/noThenProperty: it stands for a query builder
  ["returns a thenable", (ctx) => ctx.shield(() => ({ then: (resolve: () => void) => resolve() }))],
  ["may swap their results", payInOutsideOrder],
])("a mistake is refused: %s", async (message, code) => {
  await expect(invoke(code)).rejects.toThrow(message);
});

test("a step's parameters get their types from its args", async () => {
  const pay = (currency: "EUR" | "NOK", cents = 1) => `${cents} ${currency}`;
  const code: Code = async (ctx) => {
    const pair = await ctx.step("pair", (cents, to) => ({ cents, to }), { args: [5, "Ada"], maxAttempts: 1 });
    expectTypeOf(pair).toEqualTypeOf<{ cents: number; to: string }>();
    expectTypeOf(await ctx.step("bare", () => pair.cents, { maxAttempts: 1 })).toEqualTypeOf<number>();
    await ctx.undo("refund", (cents) => cents.toFixed(), () => 1, { args: [5], maxAttempts: 1 });
    // @ts-expect-error an argument has the wrong type
    await ctx.step("wrong", pay, { args: ["EUR", "5"] });
    // @ts-expect-error an argument is missing
    await ctx.step("missing", pay, { args: [] });
    return ctx.step("pay", pay, { args: ["EUR"] });
  };
  expect(await invoke(code)).toBe("1 EUR");
});

test("an app's task cannot use the journal", async () => {
  // @ts-expect-error its context has no step
  const plain = newApp().task("plain", (_, ctx) => ctx.step("charge", () => 1));
  await expect(plain.invoke()).rejects.toThrow("only a workflow can use the journal");
});

test("a restart must pass on every field that the run was given", async () => {
  type Input = { round: number; dryRun?: boolean };
  const sync = newApp().workflow("sync", async ({ round }: Input, ctx) => round || ctx.restart({ round: 1 }));
  expect(await sync.invoke({ round: 0 })).toBe(1);
  await expect(sync.invoke({ round: 0, dryRun: true })).rejects.toThrow("given dryRun, which the restart leaves out");
});

function schemaOf<Value>(parse: (value: Value) => Value): Schema<Value, Value> {
  return { "~standard": { validate: (value) => ({ value: parse(value as Value) }) } };
}

test("an entity's input schema must give the same value each time", async () => {
  let count = 0;
  const input = schemaOf<object>((given) => ({ ...given, id: ++count }));
  const flow = newApp().workflow("flow", { input }, (_, ctx) => ctx.serve({}, { go() {} }));
  await expect(flow.invoke({})).rejects.toThrow("the schema gives another value each time");
});

test("a restart must not pass on a value that its schema would transform again", async () => {
  const input = schemaOf<{ price: number; round: number }>((given) => ({ ...given, price: given.price * 100 }));
  const bill = (divisor: number) =>
    newApp().workflow("bill", { input }, async ({ price, round }, ctx) =>
      round ? price : ctx.restart({ price: price / divisor, round: 1 }),
    );
  expect(await bill(100).invoke({ price: 5, round: 0 })).toBe(500);
  await expect(bill(1).invoke({ price: 5, round: 0 })).rejects.toThrow("would transform price a second time");
});

describe("a return beside a branch", () => {
  const ship = async (ctx: Context) => {
    await ctx.sleep("pack", "1d");
    await ctx.step("ship", () => {});
  };
  const soon = (ctx: Context) => ctx.sleep("soon", "1s");

  test.each<[string, Code]>([
    ["forEach", (ctx) => [ctx, ctx].forEach(ship)],
    ["a catch", (ctx) => void ctx.step("mail", () => 1).catch(nameOf)],
    ["a branch that has ended", (ctx) => ctx.start(() => void ship(ctx)).result()],
    ["a race that nobody awaits", (ctx) => void Promise.race([ctx.signal("go"), soon(ctx)])],
    ["code after a race", (ctx) => Promise.race([ctx.signal("go"), soon(ctx)]).then(() => void ship(ctx))],
    ["code that restarts", (ctx) => [ship(ctx), ctx.restart()][1]],
  ])("is a bug if it comes from %s", async (_, code) => {
    await expect(invoke(code)).rejects.toThrow("the function ends while a branch still awaits");
  });

  function awaitInBranch(ctx: Context): void {
    const call = soon(ctx);
    ctx.start(async () => await call);
  }

  test.each<[string, Code, number]>([
    ["a started function", (ctx) => void ctx.start(() => ship(ctx)), 0],
    ["one that awaits an earlier call", awaitInBranch, 0],
    ["a shield", (ctx) => void ctx.shield(() => ship(ctx)), 0],
    ["a losing call", (ctx) => Promise.race([ctx.sleep("late", "1d"), soon(ctx)]), 0],
    ["a started promise", (ctx) => void ctx.start(ship(ctx)), 1],
    ["a losing promise", (ctx) => Promise.race([ship(ctx), soon(ctx)]), 1],
    ["a loser of ctx.first", (ctx) => ctx.first([ship(ctx), soon(ctx)]), 1],
    ["the rest of a failed Promise.all", (ctx) => Promise.all([ship(ctx), soon(ctx).then(decline)]).catch(nameOf), 1],
    ["a listener", (ctx) => void ctx.signal("stop").then(decline), 1],
  ])("is allowed for %s", async (_, code, warnings) => {
    const logs: string[] = [];
    await invoke(code, { onLog: (text) => logs.push(text) });
    expect(logs).toEqual(Array(warnings).fill(expect.stringContaining("a branch still awaits")));
  });
});

test("the native joins keep their names, and still reject what is no list", async () => {
  const run = invoke(async () => [Promise.race.name, await Promise.all(7 as never).catch(nameOf)]);
  expect(await run).toEqual(["race", "TypeError"]);
});
