// An operator sets the outcome of a step.
import { spawn } from "node:child_process";
import { once } from "node:events";
import { fileURLToPath } from "node:url";
import { type Handle, TaskError } from "hive-orchestration";
import { expect, onTestFinished } from "vitest";
import { decline } from "./flows.js";
import { longTest, test } from "./run_length.js";
import { childEnv, newApp, sharedNode } from "./scene.js";

const FAST = { backoff: "1ms", backoffMax: "1ms" } as const;
const { client, server } = await sharedNode();

/** A service that is down. From the try that parks a run it asks for a long pause, so that no try is running. */
function outage() {
  const service = {
    tries: 0,
    call(): never {
      throw new TaskError("503", ++service.tries % 10 ? {} : { retryAfter: "1h" });
    },
  };
  return service;
}

/** Waits until no worker has the run, and it is parked with this text. */
async function pausesWith(run: Handle, text: string): Promise<void> {
  const read = async () => {
    const { state, journal } = (await run.get()).status;
    return (["blocked", "scheduled"].includes(state) && journal?.parking?.message) || "";
  };
  await expect.poll(read, { timeout: 20_000 }).toContain(text);
}

longTest("a single try whose process died after its effect is not repeated", async () => {
  const startWorker = () => {
    const program = fileURLToPath(new URL("programs/lost_payment.js", import.meta.url));
    const worker = spawn(process.execPath, [program], { env: childEnv({ HIVE_URL: server.url }) });
    onTestFinished(() => void worker.kill("SIGKILL"));
    return worker;
  };
  const run = await client.submit("till.order");
  await once(startWorker(), "exit");
  startWorker();
  await expect(run.result()).rejects.toThrow(/OutcomeUnknown.*hivectl task resolve --result/);
  expect(await run.resolve("pay", { result: "receipt 1" })).toMatchObject({ step: "pay" });
  expect(await run.result()).toBe("shipped with receipt 1");
});

test("a retry and a rerun warn that they repeat a single try", async () => {
  const warnings: string[] = [];
  const app = newApp({ url: server.url, logger: { warn: (text) => warnings.push(text) } });
  const order = app.workflow("order", (_, ctx) => ctx.step("pay", outage().call, { maxAttempts: 1 }));
  await app.start();
  const run = await order.submit();
  await run.ended();
  await run.retry();
  await run.ended();
  await run.rerun();
  for (const act of ["retry", "rerun"]) expect(warnings.join("\n")).toMatch(RegExp(`${act} repeats step pay.*resolve`));
});

test("a parked step that is given up runs the undo", async () => {
  const [app, service, refunds] = [newApp({ slots: 1 }), outage(), [] as string[]];
  const order = app.workflow("order", FAST, (_, ctx) =>
    ctx.undo(
      "refund",
      () => refunds.push("refund"),
      () => ctx.step("ship", service.call, { raises: [RangeError] }),
    ),
  );
  await app.start();
  const run = await order.submit();
  await pausesWith(run, "503");
  await expect(run.resolve("ship", {})).rejects.toMatchObject({ code: "invalid_argument" });
  await run.resolve("ship", { fail: "the carrier has closed" });
  await expect(run.result()).rejects.toThrow("the carrier has closed");
  expect([refunds, service.tries]).toEqual([["refund"], 10]);
  await expect(run.resolve("ship", { result: null })).rejects.toMatchObject({ code: "failed_precondition" });
});

test("an inner undo that has failed is resolved, and no undo runs again", async () => {
  const [app, undos] = [newApp({ slots: 1 }), [] as string[]];
  const release = () => {
    undos.push("release");
    decline();
  };
  const order = app.workflow("order", (_, ctx) =>
    ctx.undo(
      "refund",
      () => undos.push("refund"),
      () => ctx.undo("release", release, () => ctx.step("ship", decline)),
    ),
  );
  await app.start();
  const run = await order.submit();
  expect((await run.ended()).status.lost_work).toBeDefined();
  await run.resolve("release", { result: null });
  const { state, lost_work } = (await run.ended()).status;
  expect([state, lost_work, undos]).toEqual(["failed", undefined, ["release", "refund"]]);
});

test("a result that the code cannot use parks the run until it is resolved again", async () => {
  const [app, service] = [newApp({ slots: 1 }), outage()];
  const order = app.workflow("order", FAST, async (_, ctx) => {
    await ctx.step("reserve", () => {});
    const receipt = await ctx.step("pay", (): { id: string } => service.call());
    return receipt.id.toUpperCase();
  });
  await app.start();
  const run = await order.submit();
  await pausesWith(run, "503");
  await run.resolve("pay", { result: "r1" });
  await pausesWith(run, "to correct the result of the step pay, run hivectl task resolve --result again");
  await run.resolve("pay#1", { result: { id: "r1" } });
  expect([await run.result(), service.tries]).toEqual(["R1", 10]);
});

test("an entity takes a result, and rejects a failed step's signal", async () => {
  const [app, service] = [newApp({ slots: 1 }), outage()];
  const wallet = app.workflow("wallet", FAST, ({ state }: { state?: { balance: number } }, ctx) =>
    ctx.serve(state ?? { balance: 100 }, {
      async withdraw(now, cents: number) {
        now.balance -= cents;
        if (cents) await ctx.step("pay", service.call);
        return now.balance;
      },
    }),
  );
  await app.start();
  const run = await wallet.submit({});
  for (const [cents, tries, outcome] of [
    [30, 10, { fail: "no such account" }],
    [5, 20, { result: null }],
  ] as const) {
    await run.signal("withdraw", cents);
    await expect.poll(() => service.tries, { timeout: 20_000 }).toBe(tries);
    await pausesWith(run, "503");
    await run.resolve("pay", outcome);
  }
  expect(await run.request("withdraw", 0)).toBe(95);
});

test("a plan continues with the result of its failed step", async () => {
  const app = newApp();
  const pay = app.task("pay", { maxAttempts: 1 }, (): number => outage().call());
  const ship = app.task("ship", (cents: number) => `shipped for ${cents}`);
  const plan = app.plan("order");
  const shipped = plan.call(ship, plan.call(pay, undefined, { name: "pay" }));
  await app.start();
  const handle = await plan.submit();
  await expect(handle.result()).rejects.toThrow("503");
  await handle.resolve("pay", { result: 900 });
  expect(await handle.result({ step: shipped })).toBe("shipped for 900");
});
