// An app's entity loses no acknowledged message and no state.
import { AsyncLocalStorage } from "node:async_hooks";
import { type Handle, type Hive, Restarting, type Started, TaskError, type WorkflowContext } from "hive-orchestration";
import { describe, expect } from "vitest";
import { z } from "zod";
import { workflow } from "./declared.js";
import { longTest, shortOnlyIf, test } from "./run_length.js";
import { bugOf, gate, launch, newApp, ownCluster, pathOf, reaches, sharedNode, work } from "./scene.js";

const { client } = await sharedNode();

type Account = { cents: number };
type Options = { idle?: "1h"; restartEvery?: number };
type Book = (ctx: WorkflowContext, cents: number) => unknown;

class Declined extends TaskError {
  override name = "Declined";
}

const decline = () => Promise.reject(new Declined("declined", { isRetryable: false }));

/** An account that calls `book` before each deposit. */
function accountOf(app: Hive, book: Book, options: Options = {}) {
  const account = app.workflow("account", ({ state = { cents: 0 } }: { state?: Account }, ctx) => {
    const deposit = async (own: Account, cents: number) => {
      own.cents += cents;
      await book(ctx, cents);
    };
    return ctx.serve(state, { deposit, balance: (own) => own.cents }, options);
  });
  return account.keyed(account.type, {});
}

function newBank() {
  const bank = { isDown: true, book: () => (bank.isDown ? Promise.reject(new TaskError("503")) : undefined) };
  return bank;
}

async function failuresOf(run: Handle): Promise<string[]> {
  const groups = await client.listFailureGroups({ type: (await run.get()).spec.type });
  return groups.map(({ reason, message }) => `${reason}: ${message}`);
}

test("the sender and the operator learn of a request with an unknown outcome", async () => {
  const app = newApp();
  const account = accountOf(app, (ctx, cents) => ctx.step("pay", cents ? newBank().book : decline, { maxAttempts: 1 }));
  await app.start();
  const run = await account.signal("balance");
  await expect(account.request("deposit", 0)).rejects.toThrow(/declined$/);
  await expect(account.request("deposit", 5)).rejects.toThrow("pay#2 may have had its effect");
  expect(await failuresOf(run)).toEqual([expect.stringContaining("may have had its effect")]);
});

test("an entity that is canceled before its first state refuses messages, and keeps its signals for a retry", async () => {
  const app = newApp();
  const account = accountOf(app, () => {});
  const run = await account.signal("deposit", 5);
  await run.cancel();
  await expect(account.signal("deposit", 7)).rejects.toMatchObject({ code: "failed_precondition" });
  await run.retry();
  await app.start();
  expect(await account.request("balance")).toBe(5);
});

test("an app's run parks instead of losing a batch to a race", async () => {
  const app = newApp();
  const flow = app.workflow("edits", async (_, ctx) => {
    await Promise.race([ctx.batch("edit", { maxWait: "1h", maxSize: 1 }), ctx.signal("stop")]);
    await ctx.signal("edit");
  });
  const run = await flow.submit();
  for (const name of ["stop", "edit"]) await run.signal(name);
  await app.start();
  expect(await bugOf(run)).toContain("has lost a race still waits for the signal edit");
});

longTest("a signal outlasts an outage, killed workers and a failover, under one step key", async () => {
  const { leader, url } = await ownCluster();
  const app = newApp({ url, token: "", logger: { warn() {} } }, "bank");
  const wallet = app.workflow<object>("wallet").keyed("ada", {});
  await wallet.signal("deposit", 50);
  const keys: string[] = [];
  for (const bank of ["down", "hang", "up"]) {
    const { child, lines } = launch(url.join(), process.execPath, [pathOf("programs/wallet.js"), bank]);
    await expect.poll(() => lines.length).toBeGreaterThan(0);
    keys.push(...lines);
    if (bank !== "up") child.kill("SIGKILL");
    if (bank === "hang") await leader.kill();
  }
  expect([await wallet.request("balance"), new Set(keys).size]).toEqual([50, 1]);
});

test("a signal that makes the state too large is kept, and such a request is rejected", async () => {
  const notes = newApp().workflow("notes", ({ state = [] }: { state?: string[] }, ctx) =>
    ctx.serve(state, { add: (list) => list.push("x".repeat(1 << 20)) }, { idle: "1h" }),
  );
  expect(await notes.invoke({}, { requests: [["add"]] })).toEqual([]);
  await expect(notes.invoke({}, { signals: { add: [1] } })).rejects.toThrow("cannot be handled, and is kept");
});

test.each([
  ["value", "1"],
  ["the state would be invalid", 0.5],
])("a schema keeps a signal and rejects a request: %s", async (problem, value) => {
  const input = z.object({ state: z.array(z.number().int()) });
  const list = newApp().workflow("list", { input }, ({ state }, ctx) =>
    ctx.serve(state, { add: { schema: z.number(), handle: (own, item) => own.push(item) } }, { idle: "1h" }),
  );
  expect(await list.invoke({ state: [] }, { requests: [["add", value]] })).toEqual([]);
  await expect(list.invoke({ state: [] }, { signals: { add: [value] } })).rejects.toThrow(`is kept: ${problem}`);
});

describe.each([false, true])("with replayAlways %s, an app's entity", (replayAlways) => {
  const test = shortOnlyIf(replayAlways);

  async function start(book: Book, options?: Options, app = newApp({ replayAlways })) {
    const account = accountOf(app, book, options);
    const run = await account.signal("deposit", 50);
    await app.start();
    return { app, account, run };
  }

  test("retries a signal's step beyond the task's attempts", async () => {
    const bank = newBank();
    const { account, run } = await start((ctx) => ctx.step("book", bank.book, { backoff: "1ms", backoffMax: "1ms" }));
    const tries = async () => (await run.journal()).find(({ key }) => key.name === "book")?.tries;
    await expect.poll(tries).toBeGreaterThan(10);
    bank.isDown = false;
    expect([await account.request("balance"), await failuresOf(run)]).toEqual([50, []]);
  });

  test.each<[string, Book]>([
    ["handler", decline],
    ["step", (ctx) => ctx.step("book", decline, { maxAttempts: 1 })],
    ["typed step", (ctx) => ctx.step("book", decline, { raises: [Declined] })],
  ])("drops and lists a signal that its %s rejects", async (_, book) => {
    const { account, run } = await start(book, { restartEvery: 1 });
    expect(await account.request("balance")).toBe(0);
    expect(await failuresOf(run)).toEqual([expect.stringMatching(/^message_dropped: .*deposit.*declined/)]);
  });

  test.each(["step", "typed step", "child", "ask"])("keeps a signal for a retry after a failed %s", async (kind) => {
    const [app, bank, once] = [newApp({ replayAlways }), newBank(), { maxAttempts: 1 }];
    const child = app.task("book", once, bank.book);
    const teller = app.workflow("teller", (_: object, ctx) =>
      ctx.serve({}, { book: () => ctx.step("book", bank.book, once) }),
    );
    const other = teller.keyed(teller.type, {});
    const raises = kind === "step" ? undefined : [TaskError];
    const book: Book = (ctx) => {
      ctx.start(async () => ctx.sleep("remind", "30d")); // it must not hold up the failure
      if (kind === "ask") return ctx.ask(other, "book");
      return kind === "child" ? ctx.call(child) : ctx.step("book", bank.book, { ...once, raises });
    };
    const { account, run } = await start(book, undefined, app);
    await expect(run.result()).rejects.toThrow("503");
    await expect(account.signal("deposit", 1)).rejects.toMatchObject({ code: "failed_precondition" });
    bank.isDown = false;
    await run.retry();
    expect(await account.request("balance")).toBe(50);
  });

  test("parks at a failure that it has undone, until its code decides about the signal", async () => {
    let isFixed = false;
    const { account, run } = await start((ctx) =>
      ctx
        .undo("release", () => {}, () => ctx.step("book", newBank().book, { maxAttempts: 1 }))
        .catch((error) => (isFixed ? decline() : Promise.reject(error))),
    );
    expect(await bugOf(run)).toMatch(/the signal deposit cannot be handled, and is kept: .*503/);
    isFixed = true;
    expect(await account.request("balance")).toBe(0);
  });

  test("drops a signal that a person rejects", async () => {
    const { app, account, run } = await start((ctx) => ctx.approval("large"));
    await run.approve((await run.waitUntilAsked("large")).id, { reject: true });
    expect(await account.request("balance")).toBe(0);
    expect(await app.rehearse()).toEqual({ checked: 1, runs: [] });
  });

  const choices: Options[] = [{}, { idle: "1h" }, { restartEvery: 1 }];

  test.each(choices)("finishes its message after a cancel, and waits for an operator: %o", async (options) => {
    const [entered, released] = [gate(), gate()];
    const book = () => {
      entered.open();
      return released.opened;
    };
    const { account, run } = await start((ctx) => ctx.undo("release", decline, () => ctx.step("book", book)), options);
    await entered.opened;
    await account.signal("deposit", 7);
    await run.cancel();
    released.open();
    await reaches(run, "canceled");
    await expect(account.signal("deposit", 1)).rejects.toMatchObject({ code: "failed_precondition" });
    await run.retry();
    expect(await account.request("balance")).toBe(57);
    await run.cancel();
    await reaches(run, "canceled");
    await run.purge();
    expect(await account.request("balance")).toBe(0);
  });

  test("continues a step that was failing when it was canceled at once", async () => {
    const bank = newBank();
    const { account, run } = await start((ctx) => ctx.step("book", bank.book, { backoff: "10ms", backoffMax: "50ms" }));
    expect(await bugOf(run)).toContain("503");
    await run.cancel({ now: true });
    await reaches(run, "canceled");
    bank.isDown = false;
    await run.retry();
    expect(await account.request("balance")).toBe(50);
  });

  test("keeps a handler's timer over a cancel, and lets the next handler cancel it", async () => {
    const reminders = new WeakMap<object, Started>();
    const { account, run } = await start((ctx) => {
      reminders.get(ctx)?.cancel();
      reminders.set(ctx, ctx.start(async () => ctx.sleep("remind", "30d")));
    });
    const dueAt = async () => {
      await account.request("balance");
      return (await run.journal()).find(({ key }) => key.name === "remind")?.due_at;
    };
    const before = await dueAt();
    await run.cancel();
    await reaches(run, "canceled");
    await run.retry();
    expect(await dueAt()).toBe(before ?? "a time");
    await account.request("deposit", 1);
    expect(await account.request("balance")).toBe(51);
    const timers = (await run.journal()).filter(({ key }) => key.name === "remind");
    expect(timers.map(({ outcome }) => outcome)).toEqual(["withdrawn", undefined]);
  });

  test("lists a request that has failed after it has sent a message", async () => {
    const other = accountOf(newApp(), () => {});
    const { account, run } = await start(async (ctx, cents) => {
      await ctx.send(other, "deposit", cents);
      if (cents === 1) await ctx.step("mail", decline);
    });
    await expect(account.request("deposit", 1)).rejects.toThrow("declined");
    expect(await failuresOf(run)).toEqual([expect.stringMatching(/request deposit.*send:deposit.* was delivered/)]);
  });

  test("sends, asks and undoes in a handler, and lives on", async () => {
    const app = newApp({ replayAlways });
    const ledger = accountOf(app, (_, cents) => cents > 40 && decline());
    await app.start();
    const book: Book = (ctx, cents) =>
      ctx.undo("return", { calls: () => ctx.send(ledger, "deposit", -1) }, async () => {
        await ctx.send(ledger, "deposit", 1);
        await ctx.ask(ledger, "deposit", cents).catch(decline);
      });
    const { account, run } = await start(book, { restartEvery: 4 });
    await account.request("balance");
    await run.cancel();
    await reaches(run, "canceled");
    await run.retry();
    await account.request("deposit", 10);
    for (const _ of [1, 2])
      expect([await account.request("balance"), await ledger.request("balance")]).toEqual([10, 11]);
  });

  test.each([{}, { idle: "1h" } as const])("leaves a drained version when it is idle: %o", async (options) => {
    const version = `old-${replayAlways}-${Object.keys(options)}`;
    const old = newApp({ replayAlways, version });
    const next = newApp({ replayAlways, version: "next" }, old.appName);
    const account = accountOf(old, () => {}, options);
    accountOf(next, () => {}, options);
    await old.start();
    const run = await account.signal("deposit", 50);
    await account.request("balance");
    await next.start();
    await client.drainWorkerVersion(version);
    await expect.poll(async () => (await run.get()).status.run?.version).toBe("next");
    await old.stop();
    expect(await account.request("balance")).toBe(50);
  });
});

describe("blocks around serve", () => {
  const add = (own: Account) => ++own.cents;

  test("a cleanup parks the run at a restart, until it lets the restart pass", async () => {
    const app = newApp();
    const notes: string[] = [];
    let isFixed = false;
    const account = app.workflow("account", async ({ state = { cents: 0 } }: { state?: Account }, ctx) => {
      try {
        await ctx.serve(state, { add }, { restartEvery: 1 });
      } catch (error) {
        if (isFixed && error instanceof Restarting) throw error;
        await ctx.shield(() => ctx.step("close", () => notes.push("close")));
        throw error;
      }
    });
    const run = await account.submit({});
    await app.start();
    await run.signal("add");
    expect(await bugOf(run)).toContain("calls the step close at a restart");
    isFixed = true;
    expect(await run.request("add")).toBe(2);
    await run.waitUntilAsked("add");
    expect(notes).toEqual([]);
    await run.cancel();
    await reaches(run, "canceled");
    expect(notes).toEqual(["close"]);
  });

  test.each(["all", "first", "native"] as const)("the calls of another branch are no cleanup: %s", async (join) => {
    const app = newApp();
    const account = app.workflow("account", async ({ state }: { state?: Account }, ctx) => {
      if (state) return state;
      const serve = () => ctx.serve({ cents: 0 }, { add }, { restartEvery: 1 });
      const tick = async (): Promise<Account> => {
        for (;;) await ctx.step("tick", () => 0);
      };
      if (join === "native") await Promise.all([serve(), tick()]);
      else if (join === "all") await ctx.all([ctx.start(serve), ctx.start(tick)]);
      else await (await ctx.first([ctx.start(serve), ctx.start(tick)])).result();
    });
    const run = await account.submit({});
    await run.signal("add");
    await app.start();
    expect(await run.result()).toEqual({ cents: 1 });
  });

  test("an undo block parks the run before its first message", async () => {
    const app = newApp();
    const account = app.workflow("account", ({ state = { cents: 0 } }: { state?: Account }, ctx) =>
      ctx.undo("release", decline, () => ctx.serve(state, { add })),
    );
    await app.start();
    expect(await bugOf(await account.submit({}))).toContain("ctx.serve is inside ctx.undo(release)");
  });
});

test("a value of an AsyncLocalStorage ends with its handler", async () => {
  const app = newApp();
  const user = new AsyncLocalStorage<string>();
  const seen = new Set<unknown>();
  const account = accountOf(app, async (ctx, cents) => {
    seen.add(user.getStore());
    user.enterWith("before");
    await ctx.step("wait", () => 0);
    user.enterWith("after");
    if (cents < 0) await decline();
  });
  await app.start();
  await expect(account.request("deposit", -1)).rejects.toThrow("declined");
  for (const cents of [1, 2]) await account.request("deposit", cents);
  expect([...seen]).toEqual([undefined]);
});

test("a change through a reference from before serve parks the run", async () => {
  type Cart = { count: number; items: number[] };
  const serve = ({ state = { count: 0, items: [] } }: { state?: Cart }, ctx: WorkflowContext) => {
    const { items } = state;
    return ctx.serve(state, { add: (own) => ++own.count, lose: () => items.push(0) });
  };
  const cart = workflow("cart", serve);
  await work([cart]);
  const run = await cart.keyed(cart.type, {}).signal("add");
  await run.signal("lose");
  expect(await bugOf(run)).toContain("only for reading");
});
