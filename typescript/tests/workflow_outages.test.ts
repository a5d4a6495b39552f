// A workflow outlasts an outage.
import { setTimeout as sleep } from "node:timers/promises";
import { type Handle, StepFailed, TaskError, TaskFailedError, type WorkflowContext } from "hive-orchestration";
import { expect } from "vitest";
import { skipLateMinute } from "./flows.js";
import { longTest, test } from "./run_length.js";
import { bugOf, gate, newApp, reaches, sharedNode } from "./scene.js";

const FAST = { backoff: "1ms", backoffMax: "1ms" } as const;
const { client } = await sharedNode();

class Unreachable extends Error {}

function decline(): never {
  throw new TaskError("declined", { isRetryable: false });
}

function schemaThat(accepts: () => boolean) {
  const validate = (value: unknown) => (accepts() ? { value } : { issues: [{ message: "no address" }] });
  return { "~standard": { version: 1, vendor: "tests", validate } } as const;
}

/** An app, and a service that counts its calls by name, and fails them while it is down. */
function stage() {
  const app = newApp({ slots: 1 });
  const calls: Record<string, number> = {};
  const count = (name: string) => {
    calls[name] = (calls[name] ?? 0) + 1;
  };
  const service = { isDown: true };
  const call = (name: string) => {
    count(name);
    if (service.isDown) throw new Unreachable("503");
    return name;
  };
  const step = (ctx: WorkflowContext, name: string, how = {}) => ctx.step(name, () => call(name), how);
  const parent = (options = {}, isByName = false) => {
    const child = app.task("mail", { ...FAST, ...options }, () => call("mail"));
    return app.workflow("parent", (_, ctx) => ctx.call(isByName ? child.type : child, undefined, FAST));
  };
  const wallet = () => {
    const entity = app.workflow("wallet", FAST, ({ state }: { state?: { balance: number } }, ctx) =>
      ctx.serve(state ?? { balance: 100 }, {
        async withdraw(now, cents: number) {
          await (cents ? step(ctx, "pay") : ctx.step("pay", decline));
          now.balance -= cents;
          return now.balance;
        },
      }),
    );
    return entity.keyed(entity.type, {});
  };
  const order = (options = {}) =>
    app.workflow("order", { ...FAST, ...options }, (_, ctx) =>
      ctx.undo(
        "refund",
        () => count("refund"),
        () => step(ctx, "mail"),
      ),
    );
  const recover = async (run: Handle) => {
    await bugOf(run);
    service.isDown = false;
    return run.result();
  };
  return { app, calls, service, step, order, parent, wallet, recover };
}

test("a step parks after the default attempts, and goes on by itself", async () => {
  const { app, calls, order, recover } = stage();
  const flow = order();
  await app.start();
  const run = await flow.submit();
  await expect.poll(() => calls.mail).toBeGreaterThan(12);
  expect([await recover(run), calls.refund]).toEqual(["mail", undefined]);
});

test.each(["workflow", "sender", "queue"])("attempts that the %s has chosen end the step", async (chooser) => {
  const { app, calls, order } = stage();
  const maxAttempts = chooser === "queue" ? 3 : 10;
  const flow = order({ queue: chooser, ...(chooser === "workflow" && { maxAttempts }) });
  if (chooser === "queue") await client.setQueue("queue", { maxAttempts });
  await app.start();
  await expect(flow.run(undefined, chooser === "sender" ? { maxAttempts } : {})).rejects.toThrow("503");
  expect(calls).toEqual({ mail: maxAttempts, refund: 1 });
});

test("only a listed error ends a step with raises", async () => {
  const { app, calls, step, recover } = stage();
  const flow = app.workflow("order", FAST, async (_, ctx) => {
    const own = await step(ctx, "own", { maxAttempts: 10 }).catch((error) => error instanceof StepFailed);
    const listed = await step(ctx, "listed", { raises: [Unreachable] }).catch((error) => error instanceof Unreachable);
    return [own, listed, await step(ctx, "other", { raises: [RangeError] })];
  });
  await app.start();
  expect(await recover(await flow.submit())).toEqual([true, true, "other"]);
  expect(calls).toMatchObject({ own: 10, listed: 10 });
});

test.each(["calls", "branches"])("a failed sibling ends only the steps of its own group of %s", async (kind) => {
  const { app, calls, step, recover } = stage();
  const flow = app.workflow("order", FAST, async (_, ctx) => {
    const members = [() => ctx.step("pay", decline), () => step(ctx, "mail")];
    const others = ctx.all([ctx.step("other pay", decline), step(ctx, "other")], { returnExceptions: true });
    const group = ctx.all(members.map((member) => (kind === "calls" ? member() : ctx.start(member))));
    const noteFailure = (error: Error) => ctx.publish("error", error.message);
    return (await Promise.all([others, group.catch(noteFailure)]))[0][1];
  });
  await app.start();
  const run = await flow.submit();
  await expect.poll(() => run.published("error")).toContain("declined");
  await expect.poll(() => calls.other).toBeGreaterThan(11);
  expect([await recover(run), calls.mail]).toEqual(["other", 10]);
});

type Mail = () => Promise<unknown>;
const NESTINGS: Record<string, (ctx: WorkflowContext, mail: Mail, pay: Mail) => unknown[]> = {
  "async functions": (_, mail, pay) => [mail, pay].map(async (call) => await call()),
  "later calls": (ctx, mail, pay) => [mail, pay].map(async (call) => (await ctx.step("look up", () => 1)) && call()),
  "a chain": (_, mail, pay) => [(async () => await mail())().then(String).catch(String), pay()],
  "a call's chain": (_, mail, pay) => [mail().then(String).catch(String), pay()],
  "Promise.all": (_, mail, pay) => [Promise.all([mail()]).then(String), pay()],
  "an inner group": (ctx, mail, pay) => [ctx.all([(async () => await mail())()]).catch(String), pay()],
  "an inner race": (ctx, mail, pay) => [ctx.first([(async () => await mail())()]), pay()],
  "an inner failure": (ctx, mail, pay) => [mail(), ctx.all([pay(), ctx.step("log", () => 1)])],
};

test.each(Object.keys(NESTINGS))("a failure ends the steps of %s, but no others", async (form) => {
  const { app, calls, step, recover } = stage();
  const flow = app.workflow("order", FAST, async (_, ctx) => {
    const before = (async () => await step(ctx, "before"))();
    const [mail, pay] = [() => step(ctx, "mail"), () => ctx.step("pay", decline)];
    const group = ctx.all(NESTINGS[form]?.(ctx, mail, pay) ?? []).catch(({ message }) => ctx.publish("error", message));
    return Promise.all([before, step(ctx, "beside"), group.then(() => step(ctx, "after"))]);
  });
  await app.start();
  const run = await flow.submit();
  await expect.poll(() => calls.after).toBeGreaterThan(11);
  expect(await run.published("error")).toContain("declined");
  if (form === "async functions") expect(await run.logs()).toContain("the step mail does not outlast an outage");
  expect([await recover(run), calls.mail]).toEqual([["before", "beside", "after"], 10]);
});

const NEIGHBORS: Record<string, (ctx: WorkflowContext, other: Mail, pay: Mail) => unknown[]> = {
  "after a failed member": (_, other, pay) => [(async () => await pay())(), void other()],
  "after a call": (ctx, other, pay) => [(async () => await ctx.signal("go"))(), pay(), void other()],
  "right before a chain": (ctx, other, pay) => [void other(), ctx.signal("go").then(String), pay()],
  "as a race's loser": (ctx, other, pay) => [ctx.first([other(), ctx.step("quick", () => 1)]), pay()],
};

test.each(Object.keys(NEIGHBORS))("a failed group spares a step that was made %s", async (form) => {
  const { app, calls, service, step } = stage();
  const flow = app.workflow("order", FAST, async (_, ctx) => {
    const others: unknown[] = [];
    const other = () => others[others.push(step(ctx, "other")) - 1] as Promise<unknown>;
    const members = NEIGHBORS[form]?.(ctx, other, () => ctx.step("pay", decline)).filter(Boolean) ?? [];
    return Promise.all([ctx.all([...members, ctx.signal("go")]).catch(() => "failed"), ...others]);
  });
  await app.start();
  const run = await flow.submit();
  await expect.poll(() => calls.other).toBeGreaterThan(12);
  await run.signal("go");
  await run.signal("go");
  service.isDown = false;
  expect(await run.result()).toEqual(["failed", "other"]);
});

test.each(["stalled step", "child", "ask", "send"] as const)("a failed sibling ends a parked %s", async (form) => {
  const { app, service, wallet: walletOf } = stage();
  const wallet = walletOf();
  const errors: string[] = [];
  const mail = app.task("mail", { backoff: "100ms", backoffMax: "100ms" }, () => Promise.reject(new Unreachable("503")));
  const pay = app.workflow("pay", (_, ctx) => ctx.signal("answer").then(decline));
  const flow = app.workflow("order", FAST, async (_, ctx) => {
    const hang = () => sleep(60_000, undefined, { signal: ctx.abortSignal });
    const work = {
      "stalled step": () => ctx.step("mail", hang, { timeout: "1ms" }),
      child: () => ctx.call(mail),
      ask: () => ctx.ask(wallet, "withdraw", 30),
      send: () => ctx.send(wallet, "withdraw", 30),
    }[form]();
    const payment = ctx.start(pay);
    ctx.publish("payment", await payment.id());
    for (const wait of [ctx.all([payment, work]), work]) await wait.catch(({ message }) => errors.push(message));
    await ctx.signal("go");
  });
  service.isDown = false;
  await app.start();
  const entity = await wallet.signal("withdraw", 1);
  await wallet.request("withdraw", 1);
  await entity.cancel();
  await entity.ended();
  const run = await flow.submit();
  await bugOf(run);
  await expect.poll(() => run.published("payment")).toBeTruthy();
  await client.handle(String(await run.published("payment"))).signal("answer");
  await expect.poll(() => errors.length).toBeGreaterThan(1);
  await reaches(run, "suspended");
  await run.signal("go");
  await run.result();
  const own = { "stalled step": "StepTimeout", send: "send:withdraw", child: "given up", ask: "given up" }[form];
  const pair = [expect.stringContaining("declined"), expect.stringContaining(own)];
  expect([...errors.slice(0, 2), ...errors.slice(-2), errors.length > 2]).toEqual([...pair, ...pair, true]);
});

test.each([false, true])("a failed sibling does not end cleanup in a shield, in an entity: %s", async (isInEntity) => {
  const { app, calls, service, step } = stage();
  const flow = app.workflow("order", FAST, async (_: { state?: object }, ctx) => {
    const pay = async () => {
      const branch = ctx.start(() => step(ctx, "mail").finally(() => ctx.shield(() => step(ctx, "unlock"))));
      await ctx.all([branch, ctx.step("pay", decline)]).catch(() => ctx.publish("stage", "declined"));
    };
    await (isInEntity ? ctx.serve({}, { pay }) : pay());
  });
  await app.start();
  const run = await flow.submit({});
  if (isInEntity) await run.signal("pay");
  await expect.poll(() => calls.unlock).toBeGreaterThan(11);
  service.isDown = false;
  await expect.poll(() => run.published("stage")).toBe("declined");
  expect(calls.mail).toBe(10);
});

test.each(["calls", "groups", "branches"] as const)("%s throw the earliest failure in all replays", async (form) => {
  const { app, step } = stage();
  const caught: string[] = [];
  const flow = app.workflow("order", FAST, async (_, ctx) => {
    const mail = {
      calls: () => step(ctx, "mail"),
      groups: () => ctx.all([step(ctx, "mail")]),
      branches: () => ctx.start(() => step(ctx, "mail").catch(() => Promise.reject(new Unreachable("no mail")))),
    }[form];
    await ctx.all([mail(), ctx.step("pay", decline)]).catch(({ message }) => caught.push(message));
    await ctx.signal("go");
  });
  await app.start();
  const run = await flow.submit();
  await expect.poll(() => caught.length).toBeGreaterThan(0);
  await reaches(run, "suspended");
  await run.signal("go");
  await run.result();
  expect(caught.length).toBeGreaterThan(1);
  for (const message of caught) expect(message).toContain("declined");
});

test("a sibling that has timed out ends a step, unless it has a default", async () => {
  const { app, calls, step, recover } = stage();
  const silent = app.workflow("silent", (_, ctx) => ctx.signal("never"));
  const flow = app.workflow("order", FAST, (form: "signal" | "ask" | "default", ctx) => {
    const wait = {
      signal: () => ctx.signal("go", { timeout: "1ms" }),
      ask: () => ctx.ask(silent.keyed(silent.type, undefined), "go", 1, { timeout: "1ms" }),
      default: () => ctx.signal("go", { timeout: "1ms", default: 0 }),
    }[form];
    return ctx.all([step(ctx, form), wait()]);
  });
  await app.start();
  await expect(flow.run("signal")).rejects.toThrow("in time");
  await expect(flow.run("ask")).rejects.toThrow("in time");
  const run = await flow.submit("default");
  await expect.poll(() => calls.default).toBeGreaterThan(12);
  expect(await recover(run)).toEqual(["default", 0]);
});

longTest.each([false, true])("a late step counts until a cancel, and delays no task: %s", async (isCanceled) => {
  const { app } = stage();
  const late = gate();
  let tries = 0;
  const send = () => {
    tries++;
    return late.opened;
  };
  const flow = app.workflow("report", FAST, (_, ctx) => ctx.step("send", send, { timeout: "10ms" }));
  const other = app.task("other", () => "done");
  await app.start();
  const run = await flow.submit();
  await expect.poll(() => tries).toBe(1);
  expect([await other.run(), (await run.get()).status.state]).toEqual(["done", "running"]);
  await (isCanceled ? run.cancel() : late.open());
  expect([(await run.ended()).status.state, tries]).toEqual([isCanceled ? "canceled" : "completed", 1]);
  late.open();
});

test("an entity keeps a request through an outage, and rejects a declined signal", async () => {
  const { app, calls, service, wallet: walletOf } = stage();
  const wallet = walletOf();
  await app.start();
  await wallet.signal("withdraw", 0);
  const withdraw = (timeout?: "200ms") => wallet.request("withdraw", 30, { idempotencyKey: "once", timeout });
  const reply = withdraw();
  await expect(withdraw("200ms")).rejects.toThrow("is not withdrawn");
  await expect.poll(() => calls.pay).toBeGreaterThan(11);
  service.isDown = false;
  expect([await reply, await wallet.request("withdraw", 5)]).toEqual([70, 65]);
});

test("a step that has timed out ten times waits for an operator", async () => {
  const { app, service } = stage();
  let tries = 0;
  const flow = app.workflow("report", FAST, (_, ctx) => {
    const send = () => {
      tries++;
      return service.isDown ? sleep(60_000, undefined, { signal: ctx.abortSignal }) : "sent";
    };
    return ctx.step("send", send, { timeout: "1ms" });
  });
  await app.start();
  const run = await flow.submit();
  await bugOf(run);
  await reaches(run, "suspended");
  service.isDown = false;
  expect(tries).toBe(10);
  await run.retry();
  expect([await run.result(), tries]).toEqual(["sent", 11]);
});

test("a child that uses up the default attempts parks its parent, and goes on", async () => {
  const { app, calls, parent, recover } = stage();
  const flow = parent();
  await app.start();
  const run = await flow.submit();
  await expect.poll(() => calls.mail).toBeGreaterThan(12);
  expect(await recover(run)).toBe("mail");
});

test.each([false, true])("a child fails after the attempts that it declares, called by name: %s", async (isByName) => {
  const { app, calls, parent } = stage();
  const flow = parent({ maxAttempts: 12 }, isByName);
  await app.start();
  await expect(flow.run()).rejects.toThrow("503");
  expect(calls.mail).toBe(12);
});

test("an ask waits for an interrupted entity", async () => {
  const { app, service, wallet: walletOf } = stage();
  const wallet = walletOf();
  const flow = app.workflow("order", (timeout: "50ms" | "1h", ctx) =>
    ctx.ask(wallet, "withdraw", 30, { timeout }).catch(({ message }) => message),
  );
  service.isDown = false;
  await app.start();
  const entity = await wallet.signal("withdraw", 1);
  await wallet.request("withdraw", 1);
  await entity.cancel();
  await entity.ended();
  expect(await flow.run("50ms")).toContain("was never delivered");
  const run = await flow.submit("1h");
  await bugOf(run);
  await entity.retry();
  expect(await run.result()).toBe(68);
});

test("a direct call says that a child would park the run", async () => {
  await expect(stage().parent().invoke()).rejects.toThrow("would park");
  await expect(stage().parent({ maxAttempts: 10 }).invoke()).rejects.toBeInstanceOf(TaskFailedError);
});

test("a direct call says that the run would park", async () => {
  const { calls, order } = stage();
  await expect(order().invoke()).rejects.toThrow(/the step mail has failed 10 times, so the run would park.*503/);
  expect(calls).toEqual({ mail: 10 });
});

test("a plain task has one key for all its attempts", async () => {
  const app = newApp();
  const keys: string[][] = [];
  const pay = app.task("pay", FAST, (who: string, ctx) => {
    keys.push([who, ctx.stepKey]);
    if (ctx.attempt === 1) throw new Unreachable("503");
  });
  const payroll = app.workflow("payroll", (_, ctx) => ctx.all(["a", "b", "c"].map((who) => ctx.call(pay, who))));
  await app.start();
  await payroll.run();
  const distinct = new Set(keys.map(([, key]) => key).filter(Boolean));
  expect([keys.length, new Set(keys.map(String)).size, distinct.size]).toEqual([6, 3, 3]);
});

test("a child that the deployed code cannot start parks its parent", async () => {
  const { app } = stage();
  let isRight = false;
  const mail = app.task("mail", { ...FAST, input: schemaThat(() => isRight) }, () => "sent");
  const order = app.workflow("order", (_, ctx) => ctx.call(mail.type, {}, FAST));
  await app.start();
  const run = await order.submit();
  expect(await bugOf(run)).toContain("the deployed code does not take this call");
  const { status } = await (await client.submit(mail.type, {})).ended();
  expect([status.state, status.attempt]).toEqual(["failed", 1]);
  isRight = true;
  expect(await run.result()).toBe("sent");
});

test.each([
  ["none", ""],
  ["input", "no address"],
  ["removal", "the app no longer has rehearsed-removal.mail"],
  ["declaration", ""],
])("a rehearsal reports an open child that cannot start: %s", async (change, problem) => {
  const deploy = () => {
    const app = newApp({}, `rehearsed-${change}`);
    const types = [`rehearsed-${change}.mail`, "billing.charge"]; // another app's type is no finding
    return { app, order: app.workflow("order", (_, ctx) => ctx.all(types.map((type) => ctx.call(type, {})))) };
  };
  const old = deploy();
  await old.app.start();
  const run = await old.order.submit();
  await reaches(run, "suspended");
  const { app } = deploy();
  if (change === "declaration") app.task("mail", {});
  else if (change !== "removal") app.task("mail", { input: schemaThat(() => change === "none") }, () => "sent");
  const found = (await app.rehearse()).runs.map(({ taskId, outcome, messages }) => [taskId, outcome, ...messages]);
  expect(found).toEqual(problem ? [[run.id, "bug", expect.stringMatching(`cannot start: .*${problem}`)]] : []);
});

test.each(["saga", "fallback", "plain"])("a cancel names retried work that followed a failure: %s", async (form) => {
  const { app, step } = stage();
  const order = app.workflow("order", FAST, async (_, ctx) => {
    if (form !== "plain") await ctx.step("ship", decline).catch(() => {});
    await ctx.step("release", () => {});
    const refund = () => step(ctx, "refund");
    await (form === "fallback" ? ctx.undo("void", () => {}, refund) : refund());
  });
  await app.start();
  const run = await order.submit();
  await bugOf(run);
  await run.cancel();
  const { status } = await run.ended();
  const isNamed = JSON.stringify(status).includes("the cancel has ended the step refund, which began after ship had");
  expect([status.state, isNamed]).toEqual(["canceled", form === "saga"]);
  expect(status.reason_text ?? "").not.toContain("repeats the cleanup");
});

longTest.each([false, true])("a hung try in an undo block holds up only the undo: %s", async (isDeclined) => {
  skipLateMinute();
  const app = newApp();
  const hung = gate();
  const events: string[] = [];
  const charge = async () => {
    if (events.push("try") === 1) await hung.opened.then(() => events.push("late"));
    else if (isDeclined) decline();
  };
  const order = app.workflow("order", FAST, (_, ctx) =>
    ctx.undo(
      "refund",
      () => events.push("refund"),
      () => ctx.step("charge", charge, { timeout: "10ms" }),
    ),
  );
  await app.start();
  const run = await order.submit();
  if (isDeclined) {
    await expect.poll(() => run.logs(), { timeout: 60_000 }).toContain("declined");
    await sleep(300); // gives a wrong undo the time to run
    hung.open();
  }
  const end = isDeclined ? ["failed", "try try late refund"] : ["completed", "try try"];
  expect([(await run.ended()).status.state, events.join(" ")]).toEqual(end);
  hung.open();
});

test("nobody is advised to accept new arguments for an unfinished step", async () => {
  const { app } = stage();
  let price = 900;
  const charge = (cents: number) => Promise.reject(new Unreachable(`503 for ${cents}`));
  const order = app.workflow("order", FAST, (_, ctx) => ctx.step("charge", charge, { args: [price] }));
  await app.start();
  const run = await order.submit();
  await bugOf(run);
  await app.stop();
  price = 1000;
  await app.start();
  await expect.poll(() => bugOf(run)).toContain("keep its recorded arguments");
  expect(await bugOf(run)).not.toContain("to accept");
});
