// A workflow calls a plan whose step has a limit with units, and then waits for a signal.
// Without an argument, this starts a run and prints its id. With that id, it lets the run finish.
const hive = await import(process.env.PACKAGE);
const id = process.argv[2];

const load = hive.task("load", () => "loaded");
const nightly = hive.workflow("nightly", async (_, ctx) => {
  const plan = new hive.PlanBuilder("loads");
  plan.call(load, null, { limits: ["db=2"] });
  await ctx.call(plan);
  await ctx.approval("publish");
  return "published";
});

const client = hive.getClient();
for (const name of ["db", "db=2"]) await client.setLimit(name, { maxRunning: 2 });
const worker = await new hive.Worker({ tasks: [nightly, load] }).start();
if (id) {
  await client.handle(id).approve("publish");
  console.log(await client.handle(id).result());
} else {
  const run = await nightly.submit();
  await run.waitUntilAsked("publish");
  console.log(run.id);
}
await worker.drain();
process.exit(0);
