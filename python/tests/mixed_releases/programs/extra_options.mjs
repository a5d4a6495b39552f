// Approves runs with arguments that hive does not know, and prints each run's verdict.
const hive = await import(process.env.PACKAGE);

const release = hive.task("release", async (_, ctx) => (await ctx.approval("ship")).approved);
await new hive.Worker({ tasks: [release] }).start();
const verdicts = [];
const forms = [{ approver: undefined, result: null }, { reject: false, approved: undefined }];
for (const answer of [true, { approved: true, notify: false }, { reject: true, comment: "too late" }, ...forms]) {
  const run = await release.submit();
  await run.waitUntilAsked("ship");
  await run.approve("ship", answer);
  verdicts.push(await run.result({ pollInterval: 100 }));
}
console.log(verdicts.join(" "));
process.exit(0);
