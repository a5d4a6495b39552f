// A worker that prints each effect. With the argument `hang`, no effect ever ends.
import { Hive } from "hive-orchestration";

const app = new Hive("bank", { edition: 2027, slots: 2, grace: "2s" });

app.workflow("transfer", (isDeclined, ctx) => {
  const effect = (name) => async () => {
    console.log(name, ctx.stepKey);
    if (process.argv.includes("hang")) await new Promise(() => {});
  };
  return ctx.undo("recall", effect("recall"), () =>
    isDeclined ? ctx.signal("funds", { timeout: "1ms" }) : ctx.step("wire", effect("wire"), { maxAttempts: 1 }),
  );
});
await app.run();
