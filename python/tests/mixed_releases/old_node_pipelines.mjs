// Uses the cache and the newer options with a node of release 1.1.0. Run by old_node_checks.py.
import assert from "node:assert/strict";

const { getClient, PlanBuilder, task, Worker } = await import(process.env.PACKAGE);

const DATA = { cache: { source_hash: "the user's own" } };
const echo = task("echo", (value) => value);
const parent = task("parent", (_, ctx) => ctx.call(planOf()));

function planOf({ strict, ...options } = {}) {
  const plan = new PlanBuilder("echo", { strict, result: "steps.echo.json" });
  plan.call(echo, DATA, { cache: true, ...options });
  return plan;
}

const client = getClient();
const worker = await new Worker({ tasks: [echo, parent] }).start();
const created = await client.submitPlan(planOf());
assert.deepEqual([await created.result(), await parent.run()], [DATA, DATA]);
await worker.stop();
const outer = new PlanBuilder("outer", { sub_plans: [{ name: "inner", document: planOf().document() }] });
outer.add({ name: "call", sub_plan: { name: "inner" } });
await client.submitPlan(outer);
await client.definePlan(planOf());
await client.setSchedule("yearly", { cron: "0 0 1 1 *" }, { plan: planOf() });
assert.deepEqual(await (await client.runDefinition("echo")).result(), DATA);
await created.rerun({ from: "echo", keepApprovals: false });

const paired = new PlanBuilder("paired");
paired.mapItemsOf(echo, paired.map(echo, [1]));
for (const call of [
  () => client.submitPlan(planOf({ strict: true })),
  () => client.submitPlan(planOf({ cache: { vary: ["HIVE_STEP"] } })),
  () => client.submitPlan(planOf({ outputs: { o: { glob: "*" } } })),
  () => client.submitPlan(planOf({ outputs: { o: `\${{ 1 }}` } })),
  () => client.submitPlan(paired),
  () => echo.submitArray([{ id: "a" }], { nameBy: "id" }),
  () => client.forecastPlan(planOf()),
  () => created.rerun({ from: "echo", keepApprovals: true }),
]) {
  await assert.rejects(call, /needs release 1\.2\.0/);
}
