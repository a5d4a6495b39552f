// Sends an app's tasks in each way that a node of release 1.2.0 allows. Run by old_node_app_checks.py.
import { deepEqual, equal, ok, rejects } from "node:assert/strict";
import process from "node:process";

const { Hive, outbox, workflow } = await import(process.env.PACKAGE);
const app = new Hive("shop", { edition: 2027, submitTimeout: "1m" });
app.onSubmit(({ labels }) => Object.assign(labels, { user: "Ada" }));
const echo = app.task("echo", (input, ctx) => [input, ctx.labels.user]);
const parent = workflow("parent", (input, ctx) => ctx.call(echo, input));
app.add(parent);
await app.start();

const input = { task: { retry: { fallback_attempts: 1 } } }; // a payload must stay as it is
const plan = app.plan("day", { strict: false });
const step = plan.call(echo, input);
const results = [await echo.run(input), await parent.run(input), await (await plan.submit()).result({ step })];
deepEqual(results, Array(3).fill([input, "Ada"]));
await app.client.setSchedule("yearly", { cron: "@yearly" }, { task: echo });
ok(await app.workflow("order").keyed("17").signal("paid"));

const sent = await echo.submit(1, { idempotencyKey: "row", labels: { "hive.outbox": "row" } });
const emptyTable = { query: async () => ({ rows: [] }) };
equal((await outbox.find(emptyTable, "row")).id, sent.id);

await rejects(echo.submit(1, { retention: "1h" }), /needs release 1\.3\.0/);
await rejects(echo.find("17"), /needs release 1\.3\.0/);
const withEdition = app.plan("day");
withEdition.call(echo, 1);
await rejects(withEdition.submit(), /needs release 1\.3\.0/);
await app.stop();
