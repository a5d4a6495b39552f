// The TypeScript worker of python/tests/conformance/test_outages.py. outage_subject.py there describes it.
import { appendFileSync, existsSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import { Hive } from "hive-orchestration";

const app = new Hive("shop", { slots: 16, logger: { warn() {} } });
const FAST = { backoff: "50ms", backoffMax: "50ms" };
const note = (text) => appendFileSync("effects", `${text}\n`);

function call(name, key) {
  note(`try ${name} ${key}`);
  if (existsSync("down")) throw new Error("503");
  note(`done ${name}`);
}

const mail = app.task("mail", FAST, (_, ctx) => call("child", ctx.stepKey));

app.workflow("order", FAST, ({ form }, ctx) => {
  const slow = () => {
    note("try slow");
    return existsSync("down") ? sleep(60_000, undefined, { signal: ctx.abortSignal }) : note("done slow");
  };
  const work = {
    step: () => ctx.step("mail", () => call("step", ctx.stepKey)),
    slow: () => ctx.step("mail", slow, { timeout: "20ms" }),
    child: () => ctx.call(mail),
    ask: () => ctx.ask(wallet.keyed("ada", {}), "balance"),
  }[form];
  const block = async () => {
    await ctx.step("charge", () => note(`charge ${form}`));
    await work();
  };
  return ctx.undo("refund", () => note(`refund ${form}`), block);
});

const wallet = app.workflow("wallet", FAST, ({ state = { cents: 0 } }, ctx) =>
  ctx.serve(state, {
    async deposit(wallet, name) {
      await ctx.step("book", () => call(name, ctx.stepKey));
      return ++wallet.cents;
    },
    balance: (wallet) => wallet.cents,
  }),
);

await app.run();
