import { randomUUID } from "node:crypto";
import { setImmediate } from "node:timers/promises";
import { StepFailed, TaskError, type TaskRef, type WorkflowContext } from "hive-orchestration";
import { type DrillOptions, type DrillRun, drill } from "hive-orchestration/testing";
import { describe, expect, test } from "vitest";
import { newApp } from "./scene.js";

/** What the outside world holds for the order. */
const held = new Map<string, number>();
const count = (thing: string) => held.get(thing) ?? 0;
const take = (thing: string) => void held.set(thing, 1);
const release = (thing: string) => void held.set(thing, 0);
const add = (thing: string, more = 1) => void held.set(thing, count(thing) + more);
const pass = () => {};

function allOrNothing({ state }: DrillRun): boolean {
  return ["money", "parcel"].every((thing) => count(thing) === Number(state === "completed"));
}

function faultsOf(name: string): string[] {
  const own = ["runs twice", "fails before its effect", "fails after its effect"].map((fault) => `${name} ${fault}`);
  return [...own, `the run is canceled at ${name}`];
}

async function cases(workflow: TaskRef, options: Partial<DrillOptions> = {}, input?: unknown): Promise<string[]> {
  const runs = await drill(workflow, input as never, { setup: () => held.clear(), check: allOrNothing, ...options });
  return runs.map((run) => run.case);
}

async function findings(...args: Parameters<typeof cases>): Promise<string[]> {
  const [title, ...lines] = await cases(...args).then(
    () => [],
    (error: Error) => error.message.split("\n  "),
  );
  expect(title).toBe(`the drill of ${args[0].type} has failed:`);
  return lines;
}

describe("a drill", () => {
  const shop = () => newApp({}, "shop");

  /** An order workflow, which is correct unless it gets other steps. */
  function orderWith({ charge = take as Step, refund = release, recall = release, maxAttempts = 0 } = {}) {
    return shop().workflow("order", async (_, ctx) => {
      const ship = () => ctx.step("ship", take, { args: ["parcel"] });
      const block = async () => {
        await ctx.step("charge", () => charge("money", ctx), maxAttempts ? { maxAttempts } : {});
        await ctx.sleep("cool off", "30d");
        await ctx.undo("recall", () => recall("parcel"), ship);
      };
      await ctx.undo("refund", () => refund("money"), block);
      return "shipped";
    });
  }
  type Step = (thing: string, ctx: WorkflowContext) => void;
  const chargeAgain: Step = (thing) => add(thing);

  test("passes a correct workflow in every case", async () => {
    const runs = await drill(orderWith(), undefined, { setup: () => held.clear(), check: allOrNothing });
    const [charge, ship, sleep] = [faultsOf("charge"), faultsOf("ship"), "the run is canceled at cool off"];
    const undos = [
      ...[...charge.slice(1), sleep].map((one) => `${one}, then refund runs twice`),
      ...ship.slice(1).flatMap((one) => [`${one}, then recall runs twice`, `${one}, then refund runs twice`]),
    ];
    expect(runs.map((run) => run.case)).toEqual(["no fault", ...charge, sleep, ...ship, ...undos]);
    const states = runs.slice(0, 5).map((run) => run.state);
    expect(states).toEqual(["completed", "completed", "failed", "failed", "canceled"]);
    expect(runs.slice(0, 3).map((run) => run.result)).toEqual(["shipped", "shipped", undefined]);
    expect(runs[2]?.message).toContain("charge fails before its effect");
  });

  test("finds a charge that is not safe to repeat, unless it has one try", async () => {
    expect(await findings(orderWith({ charge: chargeAgain }))).toEqual(["charge runs twice: check failed"]);
    expect(await cases(orderWith({ charge: chargeAgain, maxAttempts: 1 }))).not.toContain("charge runs twice");
  });

  test("gives both runs of a step one key, and each case another", async () => {
    const keys = new Set<string>();
    const charge: Step = (thing, { stepKey }) => {
      if (!keys.has(stepKey)) add(thing);
      keys.add(stepKey);
    };
    expect(await cases(orderWith({ charge }))).toContain("charge runs twice");
  });

  test("finds a refund without a charge, and a doubled refund", async () => {
    const order = orderWith({ refund: (thing) => add(thing, -1) });
    const found = await findings(order, { check: () => count("money") >= 0 });
    expect(found[0]).toBe("charge fails before its effect: check failed");
    expect(found).toContain("ship fails before its effect, then refund runs twice: check failed");
  });

  test("finds a missing undo", async () => {
    const found = await findings(orderWith({ recall: () => undefined }));
    expect(found).toEqual(["ship fails after its effect: check failed", "the run is canceled at ship: check failed"]);
  });

  test.each([
    [new TaskError("duplicate row", { isRetryable: false }), "has failed, and not completed"],
    [new Error("duplicate row"), "cannot go on: .* would park"],
  ])("finds a repeat that throws, although the check passes", async (error, end) => {
    const charge = (thing: string) => {
      if (count(thing)) throw error;
      take(thing);
    };
    const found = await findings(orderWith({ charge }));
    expect(found).toEqual([expect.stringMatching(`^charge runs twice: the run ${end}.*duplicate row`)]);
    expect(await findings(orderWith({ charge }), { only: "charge runs twice" })).toEqual(found);
  });

  test("finds an undo that fails for ever when it is repeated", async () => {
    const refund = () => {
      if (count("refunds")) throw new Error("already refunded");
      return add("refunds");
    };
    const [found] = await findings(orderWith({ refund }), { check: pass });
    expect(found).toMatch(/^charge fails before its effect, then refund runs twice: the run cannot go on: .*refunded/);
  });

  test("finds cleanup that misses a cancel", async () => {
    const order = shop().workflow("order", async (_, ctx) => {
      try {
        await ctx.step("charge", () => take("money"));
      } catch (error) {
        if (error instanceof StepFailed) await ctx.step("refund", () => release("money"));
        throw error;
      }
    });
    const found = await findings(order, { check: ({ state }) => count("money") === Number(state === "completed") });
    expect(found).toEqual(["the run is canceled at charge: check failed"]);
  });

  test("finds a bug or an endless wait on a failure path", async () => {
    const order = shop().workflow("order", async (asks: boolean, ctx) => {
      try {
        await ctx.step("charge", () => take("money"));
      } catch (error) {
        if (!(error instanceof StepFailed)) throw error;
        if (!asks) throw new TypeError("typo");
        await ctx.signal("help");
      }
    });
    const lines = faultsOf("charge").map((one) => `${one}: the run cannot go on: TypeError: typo`);
    expect(await findings(order, { check: pass }, false)).toEqual(lines.slice(1, 3));
    expect((await findings(order, { check: pass }, true))[0]).toMatch(/cannot go on: .* waits for the signal help/);
    expect(await cases(order, { check: pass, signals: { help: [1] } }, true)).toHaveLength(6);
  });

  test("gives every run its approvals and signals, and does not cancel a shield", async () => {
    const order = shop().workflow("order", async (_, ctx) => {
      const address = await ctx.signal<string>("address", { timeout: "1d" });
      await ctx.approval("release");
      await ctx.shield(() => ctx.step("ship", () => take("parcel")));
      return address;
    });
    const given = { signals: { address: ["home"] }, approvals: { release: [true] } };
    const runs = await drill(order, undefined, { check: pass, ...given });
    const cancels = ["the run is canceled at the signal address", "the run is canceled at release"];
    expect(runs.map((run) => run.case)).toEqual(["no fault", ...cancels, ...faultsOf("ship").slice(0, 3)]);
    expect(runs.slice(0, 4).map((run) => run.result)).toEqual(["home", undefined, undefined, "home"]);
  });

  test("cancels at a supplied signal outside a shield", async () => {
    const order = shop().workflow("order", async (isShielded: boolean, ctx) => {
      const block = async () => {
        await ctx.step("charge", () => take("money"));
        await ctx.sleep("cool off", "1d");
      };
      await ctx.signal("paid");
      await ctx.undo("refund", () => release("money"), block);
      await (isShielded ? ctx.shield(() => ctx.signal("paid")) : ctx.signal("paid"));
    });
    const check = ({ state }: DrillRun) => count("money") === Number(state === "completed");
    const options = { check, signals: { paid: [1, 2, 3] } };
    expect(await cases(order, options, true)).toContain("the run is canceled at the signal paid#2");
    expect(await findings(order, options, false)).toEqual(["the run is canceled at the signal paid#2: check failed"]);
  });

  test("repeats a step after a replay, beside a child and a sleep that go on", async () => {
    const app = shop();
    const pack = app.workflow("pack", async (_, ctx) => {
      await ctx.sleep("nap", "1h");
      await ctx.step("pack", () => add("parcels"), { maxAttempts: 1 });
    });
    const order = app.workflow("order", async (bug: string, ctx) => {
      const key = bug === "key" ? randomUUID() : await ctx.uuid("key");
      if (bug === "effect") add("mails");
      await ctx.approval("release", { prompt: "Ship it?" });
      await ctx.all([ctx.step("charge", () => take(key)), ctx.sleep("cool off", "1d"), ctx.call(pack)]);
    });
    const hasOneOfEach = () => held.size === 2 + count("mails") && [...held.values()].every((one) => one === 1);
    const options = { check: hasOneOfEach, approvals: { release: [true] }, only: "charge runs twice" };
    expect(await cases(order, options, "")).toEqual(["charge runs twice"]);
    for (const bug of ["key", "effect"]) {
      expect(await findings(order, options, bug)).toEqual(["charge runs twice: check failed"]);
    }
  });

  test("ends the waits of other branches with a cancel", async () => {
    const order = shop().workflow("order", async (_, ctx) => {
      const branch = () => ctx.approval("release", { timeout: "1d", allowRejection: true }).then(() => add("late"));
      await Promise.allSettled([ctx.sleep("nap", "1h"), branch()]);
    });
    const only = "the run is canceled at nap";
    expect(await cases(order, { only, check: ({ state }) => state === "canceled" && !count("late") })).toEqual([only]);
  });

  test("treats a child task as a step, and drills the steps of a child workflow", async () => {
    const app = shop();
    const charge = app.task("charge", () => add("money"));
    const deliver = app.workflow("deliver", (_, ctx) => ctx.step("ship", () => take("parcel")));
    const order = app.workflow("order", (_, ctx) => {
      const block = () => ctx.call(charge, undefined).then(() => ctx.call(deliver, undefined));
      return ctx.undo("refund", () => release("money"), block);
    });
    expect(await findings(order)).toEqual([
      "shop.charge runs twice: check failed",
      "shop.deliver/ship fails after its effect: check failed",
    ]);
    const expected = [...faultsOf("shop.charge"), ...faultsOf("shop.deliver/ship").slice(0, 3)];
    expect((await cases(order, { check: pass })).slice(1, 8)).toEqual(expected);
  });

  test.each(["ask", "send"] as const)("drills the steps of an entity that gets ctx.%s", async (method) => {
    const app = shop();
    const wallet = app.workflow("wallet", ({ state = {} }: { state?: object }, ctx) =>
      ctx.serve(state, { deposit: () => ctx.step("bank", () => add("money")) }),
    );
    const order = app.workflow("order", (_, ctx) => ctx[method](wallet.keyed("ada", {}), "deposit"));
    const tasks = [wallet];
    const found = await findings(order, { tasks, check: () => count("money") <= 1 });
    expect(found).toEqual(["shop.wallet/bank runs twice: check failed"]);
    const expected = ["no fault", ...faultsOf("shop.wallet/bank").slice(0, 3)];
    expect(await cases(order, { tasks, check: pass })).toEqual(expected);
  });

  test("lets no undo overtake a slow child, and stops no child before its undo", async () => {
    const app = shop();
    const charge = app.task("charge", async () => {
      for (let turn = 0; turn < 50; turn++) await setImmediate();
      take("money");
    });
    const reserve = app.workflow("reserve", (_, ctx) => {
      const block = () => ctx.step("lock", () => take("lock")).then(() => ctx.sleep("nap", "1h"));
      return ctx.undo("unlock", () => release("lock"), block).then(() => ctx.step("free", () => release("lock")));
    });
    const order = app.workflow("order", (_, ctx) => {
      const block = () => Promise.all([ctx.call(charge, undefined), ctx.call(reserve, undefined), ctx.step("a", pass)]);
      return ctx.undo("refund", () => release("money"), block);
    });
    const only = "a fails after its effect";
    await cases(order, { only, check: pass });
    expect(Object.fromEntries(held)).toEqual({ money: 0, lock: 0 });
  });

  test("drills each step of a loop, up to the limit", async () => {
    const mail = shop().workflow("mail", async (mails: number, ctx) => {
      for (let number = 0; number < mails; number++) {
        await ctx.step("send", () => (number === 2 ? add : take)(String(number)));
      }
    });
    const check = () => {
      if (count("2") > 1) throw new RangeError("two mails");
    };
    expect(await findings(mail, { check }, 4)).toEqual(["send#3 runs twice: check failed: RangeError: two mails"]);
    expect(await cases(mail, { check, maxRuns: 9 }, 2)).toHaveLength(9);
    expect(await findings(mail, { check, maxRuns: 8 }, 2)).toEqual([
      "it needs at least 9 runs; use a smaller input, or raise maxRuns",
    ]);
    expect(await findings(mail, { check }, 0)).toEqual(["the run has completed without any step"]);
  });

  test("repeats one case", async () => {
    const only = "ship fails after its effect, then refund runs twice";
    expect(await cases(orderWith(), { only })).toEqual([only]);
    const [typo] = await findings(orderWith(), { only: "shop runs twice" });
    expect(typo).toContain("not come to 'shop runs twice'; set only to a case such as 'no fault', 'charge runs twice'");
    expect(typo).toContain("'ship runs twice'");
  });

  test("ends after a failure without a fault", async () => {
    expect(await findings(orderWith(), { check: async () => false })).toEqual(["no fault: check failed"]);
  });

  test("reports state that setup leaves behind", async () => {
    const order = shop().workflow("order", async (_, ctx) => {
      if (!count("money")) await ctx.step("charge", () => take("money"));
    });
    held.clear();
    expect((await findings(order, { setup: pass, check: pass }))[0]).toContain("check that setup resets everything");
  });

  test("refuses wrong arguments", async () => {
    await expect(cases(shop().task("plain", pass))).rejects.toMatchObject({ field: "workflow" });
    await expect(cases(orderWith(), { check: undefined })).rejects.toMatchObject({ field: "check" });
    await expect(cases(orderWith(), { setUp: pass } as object)).rejects.toMatchObject({ field: "setUp" });
  });
});
