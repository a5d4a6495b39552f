// Runs a task and a workflow from outside the app, and then tries one of the app's own workflows.
import { Hive, workflow } from "hive-orchestration";

const plain = workflow("frozen-plain", (_, ctx) => ctx.step("one", () => 1));
const app = new Hive("frozen", { edition: 2027, tasks: [plain], submitTimeout: "1m" });
const two = app.task("two", () => 2);
await app.start();
console.log(await plain.run(), await two.run());
await app.stop();

const order = app.workflow("order", () => {});
await app.start().catch((error) => console.log(error.message));
await order.invoke().catch((error) => console.log(error.message));
await app.stop();
