// A script for cron, which mails any output, makes calls that hive has advice about, and one that it warns of.
const hive = await import(process.env.PACKAGE);

const client = process.argv.includes("app") ? new hive.Hive("shop", { edition: 2027 }).client : new hive.Client();
for (const replace of ["setLimit", "setQueue"]) {
  await client[replace]("api", { rate: { count: 1, per: "1s" } });
  await client[replace]("api", { maxRunning: 2 });
}
await client.setSchedule("save", { cron: "@yearly" }, { task: "save", options: { queue: "slow" } });
await client.setSchedule("save", { cron: "@yearly" }, { task: "save" });
await hive.task("load", { limits: ["db"] }, () => {}).submit(null, { limits: ["api"] });

const pay = hive.workflow("pay", async (_, ctx) => [await ctx.approval("pay"), await ctx.approval("pay")]);
await new hive.Worker({ tasks: [pay] }).start();
const run = await pay.submit();
for (let count = 0; count < 2; count++) {
  await run.waitUntilAsked("pay");
  await run.approve("pay");
}
await run.result();
process.exit(0);
