// A worker in a runtime like Bun or Deno: createHook is missing or does nothing, the event loop is not measured, and
// threads have clocks of their own. Prints what its workflows have seen.
import hooks from "node:async_hooks";
import { setImmediate as nextTurn } from "node:timers/promises";

hooks.createHook = process.argv[2] === "inert" ? () => ({ enable() {}, disable() {} }) : undefined;
hooks.executionAsyncResource = undefined;
Object.defineProperty(performance, "nodeTiming", { value: undefined });
const { bigint } = process.hrtime;
process.hrtime.bigint = () => bigint() + 3_600_000_000_000n;
const { Hive } = await import("hive-orchestration");

const app = new Hive("hookless", { grace: "1m", submitTimeout: "1m" });
const order = app.workflow("order", (_, ctx) =>
  ctx.shield(async () => {
    await nextTurn();
    return await ctx.step("charge", () => nextTurn().then(() => ctx.stepKey));
  }),
);
await app.start();
const runs = [await order.submit(), await order.submit()];
const keys = await Promise.all(runs.map((run) => run.result()));
const [{ is_shielded }] = await runs[0].journal();
console.log(JSON.stringify({ keys, is_shielded }));
await app.stop();
