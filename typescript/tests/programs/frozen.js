// Runs a task, and then tries a workflow.
import { Hive } from "hive-orchestration";

const app = new Hive("frozen", { submitTimeout: "1m" });
const two = app.task("two", () => 2);
await app.start();
console.log(await two.run());
await app.stop();

const order = app.workflow("order", () => {});
await app.start().catch((error) => console.log(error.message));
await order.invoke().catch((error) => console.log(error.message));
await app.stop();
