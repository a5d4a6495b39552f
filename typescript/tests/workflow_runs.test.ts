// An app's workflows on a node: undos, messages, declared options and changed code.
import { spawn } from "node:child_process";
import { on, once } from "node:events";
import { createInterface } from "node:readline";
import { fileURLToPath } from "node:url";
import { type Api, Client, type Handle, type Hive, TaskError, type WorkflowContext } from "hive-orchestration";
import { replay } from "hive-orchestration/testing";
import { afterAll, beforeAll, describe, expect, onTestFinished } from "vitest";
import { appNamed, workflow } from "./declared.js";
import { decline, hang, nameOf, outcomes } from "./flows.js";
import { longTest, shortOnlyIf, test } from "./run_length.js";
import { bugOf, childEnv, gate, newApp, ownCluster, reaches, sharedNode } from "./scene.js";

type Code = (ctx: WorkflowContext) => unknown;

const { client, server } = await sharedNode();

async function stateOf(run: Handle): Promise<string> {
  return (await run.ended()).status.state;
}

function defineStock(app: Hive) {
  return app.workflow("stock", ({ state }: { state?: { count: number } }, ctx) =>
    ctx.serve({ count: 0, ...state }, { add: (now, count: number) => (now.count += count), take: decline }),
  );
}

describe.each([false, true])("on one slot, with replayAlways %s", (replayAlways) => {
  const app = appNamed(`shop-${replayAlways}`, { slots: 1, replayAlways });
  const test = shortOnlyIf(!replayAlways);
  const codes: Code[] = [];
  const handler = (index: number, ctx: WorkflowContext) => codes[index]?.(ctx);
  const flow = app.workflow("flow", { backoff: "1ms", backoffMax: "1ms" }, handler);
  const twice = app.workflow("twice", { maxAttempts: 2, backoff: "1ms", limits: ["db"], runTimeout: "1h" }, handler);
  const stock = defineStock(app);
  const start = (code: Code) => flow.submit(codes.push(code) - 1);
  const stockOf = (item: string) => stock.keyed(`${item}-${replayAlways}`, {});
  beforeAll(async () => void (await app.start()));
  afterAll(() => app.stop());

  test("a cancel undoes concurrent and nested blocks, each once, after their work has stopped", async () => {
    const events: string[] = [];
    const begun = gate();
    const run = await start((ctx) => {
      const block = (name: string, code: () => unknown) => ctx.undo(name, () => events.push(name), code);
      const book = () => ctx.step("book", () => hang(ctx, begun.open)().finally(() => events.push("stopped")));
      return block("trip", () => Promise.all([block("hotel", book), block("car", () => ctx.signal("never"))]));
    });
    await begun.opened;
    await run.cancel();
    expect(await stateOf(run)).toBe("canceled");
    expect([events[0], events.slice(1, -1).sort(), events.at(-1)]).toEqual(["stopped", ["car", "hotel"], "trip"]);
  });

  test("a failure in one branch undoes the block of another, after its child's undo", async () => {
    const events: string[] = [];
    const inChild: Code = (ctx) =>
      ctx.undo("child", () => events.push("child"), () => ctx.send(parentId, "begun").then(() => ctx.signal("never")));
    const child = codes.push(inChild) - 1;
    let parentId = "";
    const run = await start((ctx) => {
      parentId = ctx.taskId;
      const booking = ctx.undo("parent", () => events.push("parent"), () => ctx.call(flow, child));
      return Promise.all([booking, ctx.signal("begun").then(decline)]);
    });
    expect([await stateOf(run), events]).toEqual(["failed", ["child", "parent"]]);
  });

  test.each<[string, Code]>([
    ["swallows", (ctx) => Promise.allSettled([ctx.signal("tip")])],
    ["wraps", (ctx) => Promise.any([ctx.signal("tip")])],
  ])("a block that %s the cancel is undone", async (_, block) => {
    const run = await start((ctx) => ctx.undo("refund", () => {}, () => block(ctx)));
    await run.waitUntilAsked("tip");
    await run.cancel();
    const { state, lost_work } = (await run.ended()).status;
    expect([state, lost_work, (await outcomes(run)).at(-1)]).toEqual(["canceled", undefined, "refund completed"]);
  });

  test("a cancel does not reach an undo that is running", async () => {
    const [begun, canceled] = [gate(), gate()];
    const run = await start((ctx) => {
      const refund = async () => {
        begun.open();
        await canceled.opened;
        ctx.abortSignal.throwIfAborted();
      };
      return ctx.undo("outer", () => {}, () => ctx.undo("refund", refund, () => ctx.step("charge", decline)));
    });
    await begun.opened;
    await run.cancel();
    canceled.open();
    await run.ended();
    expect(await outcomes(run)).toEqual(["charge failed", "refund completed", "outer completed"]);
  });

  test("a failing undo shows as parked and keeps its key, and its run is not retried", async () => {
    const keys: string[] = [];
    const run = await start((ctx) => {
      const refund = () => {
        if (keys.push(ctx.stepKey) <= 12) throw new TaskError("down", { retryAfter: keys.length < 12 ? 1 : "1h" });
      };
      return ctx.undo("refund", refund, async () => {
        await ctx.step("charge", () => 1);
        throw new TaskError("sold out");
      });
    });
    await expect.poll(() => keys.length).toBe(12);
    await reaches(run, "suspended");
    expect(await bugOf(run)).toContain("down");
    await run.retry();
    await expect(run.result()).rejects.toThrow("sold out");
    expect([keys.length, new Set(keys).size]).toEqual([13, 1]);
    await expect(run.retry()).rejects.toThrow("undo");
    await expect(run.rerun({ from: "refund" })).rejects.toThrow("undo");
  });

  longTest("a run that has used up its run timeouts waits, and undoes at a cancel", async () => {
    const code: Code = (ctx) => ctx.undo("refund", () => {}, () => ctx.step("charge", hang(ctx)));
    const run = await flow.submit(codes.push(code) - 1, { runTimeout: "3s", maxAttempts: 1 });
    await bugOf(run);
    expect((await run.get()).status.journal?.parking?.cause).toBe("attempts");
    await run.cancel();
    expect([await stateOf(run), await outcomes(run)]).toEqual(["canceled", ["charge canceled", "refund completed"]]);
  });

  test("an undo that fails for good after a cancel is listed among the failures", async () => {
    const run = await start((ctx) => ctx.undo("refund", decline, () => ctx.signal("never")));
    await run.waitUntilAsked("never");
    await run.cancel();
    await run.ended();
    const query = { type: flow.type, with_error_groups: true };
    const { error_groups } = await client.request<Api.ListTasksResponse>("GET", "/tasks", { query });
    expect(error_groups.map(({ reason }) => reason)).toContain("cleanup_failed");
  });

  test("cleanup that a cancel refuses counts as failed, and a retry runs it after the fix", async () => {
    let isFixed = false;
    const run = await start((ctx) => {
      const unlock = () => ctx.step("unlock", () => {});
      return ctx.signal("never").finally(() => (isFixed ? ctx.shield(unlock) : unlock()));
    });
    await run.waitUntilAsked("never");
    await run.cancel();
    expect(JSON.stringify((await run.ended()).status.lost_work)).toContain("the step unlock does not start");
    isFixed = true;
    await run.retry();
    expect([await stateOf(run), (await outcomes(run)).at(-1)]).toEqual(["canceled", "unlock completed"]);
  });

  test("a return awaits a forgotten child, and takes its failure", async () => {
    const child = codes.push(decline) - 1;
    const run = await start((ctx) => void ctx.start(flow, child));
    await expect(run.result()).rejects.toThrow(/TaskFailedError.*declined/);
  });

  test("an undo that sends from its step parks, and goes on as { calls }", async () => {
    let isFixed = false;
    const pens = stockOf("pens");
    const run = await start((ctx) => {
      const calls = () => ctx.send(pens, "add", 2);
      return ctx.undo("release", isFixed ? { calls } : calls, () => ctx.ask(pens, "add", -2).then(decline));
    });
    expect(await bugOf(run)).toContain("write the undo as { calls");
    isFixed = true;
    expect([await stateOf(run), await pens.request("add", 0)]).toEqual(["failed", 0]);
  });

  test("code that goes on without a recorded undo parks", async () => {
    let block: () => void = decline;
    const run = await start((ctx) => ctx.undo("refund", () => {}, block).catch(() => ctx.signal("go")));
    await run.waitUntilAsked("go");
    await reaches(run, "suspended");
    block = () => {};
    await run.signal("go");
    expect(await bugOf(run)).toMatch(/has run the undo refund.*restore the code, which a cancel needs too/);
    await run.cancel({ now: true });
  });

  test("orders that ask one entity hold no slot, and each message arrives once", async () => {
    const books = stockOf("books");
    const order: Code = (ctx) => ctx.send(books, "add", 10).then(() => ctx.ask(books, "add", 1));
    const runs = await Promise.all([order, order, order].map(start));
    const replies = await Promise.all(runs.map((run) => run.result()));
    expect([new Set(replies).size, await books.request("add", 0)]).toEqual([3, 33]);
  });

  test("a message waits for a canceled entity, and arrives once unless its sender gives up", async () => {
    const clips = stockOf("clips");
    const entity = await clips.signal("add", 1);
    await clips.request("add", 0);
    await entity.cancel();
    await entity.ended();
    const patient = await start((ctx) => ctx.send(clips, "add", 10));
    const canceled = await start((ctx) => ctx.send(clips, "add", 100));
    const withdrawn = await start(async (ctx) => {
      const sending = ctx.start(ctx.send(clips, "add", 1000));
      await ctx.sleep("patience", "1ms");
      sending.cancel();
      return sending.result().catch(nameOf);
    });
    await Promise.all([patient, canceled].map((run) => bugOf(run)));
    await canceled.cancel();
    expect([await stateOf(canceled), await withdrawn.result()]).toEqual(["canceled", "TaskCanceledError"]);
    await entity.retry();
    expect([await stateOf(patient), await clips.request("add", 0)]).toEqual(["completed", 11]);
  });

  test("each way in which a message can fail has its error", async () => {
    const mute = await start((ctx) => ctx.request("word").then(() => {}));
    const run = await start(async (ctx) => [
      await ctx.ask(stockOf("ink"), "take").catch(nameOf),
      await ctx.ask(mute, "other", null, { timeout: "1ms" }).catch(nameOf),
      await ctx.ask(mute.id, "word").catch(nameOf),
      await ctx.send(mute, "word").catch(nameOf),
    ]);
    const errors = ["RequestRejectedError", "RequestTimeoutError", "RequestUnansweredError", "StepFailed"];
    expect(await run.result()).toEqual(errors);
  });

  test("a delayed message, the time and an id are the same in a replay", async () => {
    const run = await start(async (ctx) => {
      const before = await ctx.now();
      const id = await ctx.uuid();
      await ctx.send(ctx.taskId, "later", id, { delay: "50ms" });
      const isSame = (await ctx.signal("later")) === id;
      return { id, isSame, ms: (await ctx.now()).getTime() - before.getTime() };
    });
    const result = (await run.result()) as { ms: number };
    expect(result).toMatchObject({ id: expect.stringMatching(/^[\da-f-]{36}$/), isSame: true });
    expect(result.ms).toBeGreaterThanOrEqual(50);
    expect((await replay(flow, await run.journal(), codes.length - 1)).result).toEqual(result);
  });

  test("a changed prompt parks the run, shows in a rehearsal, and lets a cancel reach the undo", async () => {
    let cents = 100;
    const run = await start((ctx) =>
      ctx.undo("release", () => {}, async () => {
        await ctx.approval("payout", { prompt: `Pay ${cents}?` });
        await ctx.step("pay", () => cents);
      }),
    );
    await run.waitUntilAsked("payout");
    await reaches(run, "suspended");
    cents = 9000;
    const message = expect.stringContaining("was asked as 'Pay 100?', but the code now asks 'Pay 9000?'");
    expect((await app.rehearse()).runs).toMatchObject([{ taskId: run.id, outcome: "bug", messages: [message] }]);
    await run.approve("payout");
    expect(await bugOf(run)).toEqual(message);
    await run.cancel();
    await run.ended();
    expect(await outcomes(run)).toEqual(["payout completed", "pay canceled", "release completed"]);
  });

  test("a run that has parked for a lost signal gets it after the fix", async () => {
    let isFixed = false;
    const run = await start(async (ctx) => {
      const stop = ctx.signal("stop");
      await Promise.race([isFixed ? stop : stop.then(String), ctx.sleep("month", 0)]);
      await ctx.approval("next");
      return ctx.signal("stop");
    });
    await run.waitUntilAsked("next");
    await run.signal("stop", "now");
    await run.approve("next");
    expect(await bugOf(run)).toContain("the signal stop may be lost");
    isFixed = true;
    expect(await run.result()).toBe("now");
  });

  test("a run that has parked for a forgotten branch finishes it after the fix", async () => {
    let isFixed = false;
    const run = await start(async (ctx) => {
      const shipped = ctx.approval("pack").then(() => ctx.step("ship", () => "shipped"));
      await ctx.step("bill", () => {});
      return isFixed && shipped;
    });
    expect(await bugOf(run)).toContain("a branch still awaits the approval pack");
    isFixed = true;
    await run.approve("pack");
    expect(await run.result()).toBe("shipped");
  });

  test("a signal outlasts a native race and a suspension, and a cancel reaches such a race", async () => {
    const run = await start(async (ctx) => {
      await Promise.race([ctx.signal("stop"), ctx.sleep("month", 0)]);
      await ctx.approval("next");
      const name = await ctx.signal<string>("stop");
      await ctx.undo("refund", () => {}, () => Promise.race([ctx.signal(name), ctx.sleep("year", "365d")]));
    });
    await run.waitUntilAsked("next");
    await run.signal("stop", "last");
    await run.approve("next");
    await run.waitUntilAsked("last");
    await run.cancel();
    expect([await stateOf(run), (await outcomes(run)).at(-1)]).toEqual(["canceled", "refund completed"]);
  });

  test("a guard keeps its answer, so a step that has moved runs once", async () => {
    let isNew = false;
    const run = await start(async (ctx) => {
      const isLate = () => isNew && ctx.changed("late");
      if (!(await isLate())) await ctx.step("charge", () => {});
      await ctx.signal("shipped");
      if (await isLate()) await ctx.step("charge", decline);
    });
    await run.waitUntilAsked("shipped");
    await reaches(run, "suspended");
    isNew = true;
    await run.signal("shipped");
    expect(await stateOf(run)).toBe("completed");
  });

  test("a guard that reorders equal calls is a bug", async () => {
    let guarded = "";
    const run = await start(async (ctx) => {
      const charge = async (who: string) => {
        if (guarded.includes(who)) await ctx.changed("vip");
        return ctx.step("charge", () => who);
      };
      return Promise.all([charge("a"), charge("b")]);
    });
    await run.result();
    const replayWith = async (branches: string) => {
      guarded = branches;
      return (await replay(flow, await run.journal(), codes.length - 1)).result;
    };
    await expect(replayWith("a")).rejects.toThrow("swaps the results of the step charge");
    for (const branches of ["b", "ab"]) expect(await replayWith(branches)).toEqual(["a", "b"]);
  });

  test("steps with arguments keep their results when their order changes", async () => {
    const people = ["Ada", "Bob"];
    const run = await start(async (ctx) => {
      const pay = (person: string) => ctx.step("pay", (name) => name.toUpperCase(), { args: [person] });
      const paid = await ctx.all(people.map(pay));
      return ctx.signal("go").then(() => paid);
    });
    await run.waitUntilAsked("go");
    await reaches(run, "suspended");
    people.reverse();
    await run.signal("go");
    expect(await run.result()).toEqual(["BOB", "ADA"]);
  });

  test("a run that was started by name gets the declared attempts, and names what it lacks", async () => {
    let [tries, failures] = [0, 0];
    const code: Code = async (ctx) => {
      await ctx.step("wire", () => Promise.reject(new Error(`try ${++tries}`))).catch(nameOf);
      throw new TaskError(`failure ${++failures}`);
    };
    const run = await client.submit(twice.type, codes.push(code) - 1, { maxAttempts: 5, backoff: "1ms" });
    expect([await stateOf(run), tries, failures]).toEqual(["failed", 2, 2]);
    expect((await run.logs()).match(/(?<=declares )\w+/g)).toEqual(["limits", "runTimeout"]);
  });
});

test("an entity's next message gets a new answer from a guard", async () => {
  let isNew = false;
  const app = newApp();
  const look = (ctx: WorkflowContext) => isNew && ctx.changed("late");
  const lens = app.workflow("lens", ({ state = {} }: { state?: object }, ctx) => ctx.serve(state, { look: () => look(ctx) }));
  await app.start();
  const run = await lens.submit({});
  await run.request("look");
  await reaches(run, "suspended");
  isNew = true;
  expect(await run.request("look")).toBe(true);
});

longTest("an undo waits for a step that ignores its cancel, also after others are abandoned", async () => {
  const events: string[] = [];
  const abandoned = gate();
  const order = workflow("deaf", async (_, ctx) => {
    const other = ctx.start(ctx.step("other", () => abandoned.opened));
    const charge = async () => {
      await abandoned.opened;
      events.push("charge");
    };
    const block = () => Promise.all([ctx.step("charge", charge), ctx.step("reserve", decline)]);
    const undone = ctx.undo("refund", () => events.push("refund"), block).catch(nameOf);
    await ctx.sleep("later", "200ms");
    other.cancel();
    await other.result().catch(abandoned.open);
    await undone;
  });
  await order.invoke();
  expect(events).toEqual(["charge", "refund"]);
});

test("a return parks the run if the loser of a race has taken a signal that a successor would have got", async () => {
  const app = newApp();
  const cart = app.workflow("cart", async (_: object, ctx) => {
    await ctx.step("open", () => {});
    await Promise.race([ctx.signal("add").then(String), ctx.signal("close")]);
    await ctx.signal("paid");
  });
  await app.start();
  const keyed = cart.keyed(cart.type, {});
  const run = await keyed.signal("close");
  for (const name of ["add", "paid"]) await keyed.signal(name);
  expect(await bugOf(run)).toContain("the signal add may be lost");
});

/** Starts the worker in programs/transfers.js, and resolves with its first two effects. */
async function firstEffects(...args: string[]) {
  const program = fileURLToPath(new URL("programs/transfers.js", import.meta.url));
  const worker = spawn(process.execPath, [program, ...args], { env: childEnv({ HIVE_URL: server.url }) });
  onTestFinished(() => void worker.kill("SIGKILL"));
  const effects: string[] = [];
  for await (const [line] of on(createInterface(worker.stdout), "line")) if (effects.push(line) === 2) break;
  return { worker, effects: effects.sort() };
}

longTest("after a kill, a step gets the same random defaults", async () => {
  const run = await client.submit("bank.payment", {});
  await run.signal("card", {});
  const first = await firstEffects("hang");
  first.worker.kill("SIGKILL");
  await once(first.worker, "exit");
  const second = await firstEffects();
  expect(second.effects).toEqual(first.effects);
  await reaches(run, "completed");
  second.worker.kill();
  await once(second.worker, "exit");
});

longTest("after a kill, a single attempt is not repeated, and an undo is", async () => {
  const [wired, declined] = [await client.submit("bank.transfer", false), await client.submit("bank.transfer", true)];
  const first = await firstEffects("hang");
  first.worker.kill("SIGKILL");
  await once(first.worker, "exit");
  const { effects } = await firstEffects();
  expect(effects).toEqual([expect.stringMatching(/^recall/), expect.stringMatching(/^recall/)]);
  expect(effects).toContain(first.effects[0]);
  await expect(wired.result()).rejects.toThrow("OutcomeUnknown");
  await expect(declined.result()).rejects.toThrow("no signal 'funds' came in time");
});

longTest("messages and an undo take effect once over a failover", async () => {
  const { leader, url } = await ownCluster();
  const app = newApp({ client: new Client({ url, token: "" }) });
  const books = defineStock(app).keyed("books", {});
  const order = app.workflow("order", (_, ctx) =>
    ctx.undo("release", { calls: () => ctx.send(books, "add", 100) }, async () => {
      await ctx.all([ctx.ask(books, "add", 1), ctx.step("crash", () => leader.kill()), ctx.send(books, "add", 10)]);
      decline();
    }),
  );
  await app.start();
  expect([await stateOf(await order.submit()), await books.request("add", 0)]).toEqual(["failed", 111]);
});
