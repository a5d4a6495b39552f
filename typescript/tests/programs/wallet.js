// An app's entity. With the argument "down", its bank fails; with "hang", the bank never answers.
import { Hive } from "hive-orchestration";

const app = new Hive("bank", { grace: "2s", logger: { warn() {} } });

app.workflow("wallet", ({ state = { cents: 0 } }, ctx) =>
  ctx.serve(state, {
    async deposit(wallet, cents) {
      await ctx.step("book", () => {
        console.log(ctx.stepKey);
        if (process.argv[2] === "down") throw new Error("503");
        return process.argv[2] === "hang" ? new Promise(() => {}) : undefined;
      });
      wallet.cents += cents;
    },
    balance: (wallet) => wallet.cents,
  }),
);

await app.run();
