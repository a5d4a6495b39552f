// Submits a task, runs it, and prints its last event and its result.
import { Hive } from "hive-orchestration";

const app = new Hive("proxied", { grace: "1m", submitTimeout: "1m" });
const greet = app.task("greet", (name) => `hello ${name}`);
await app.start();
const handle = await greet.submit("Ada");
for await (const { name } of app.client.events({ taskIds: [handle.id], names: ["task.completed"], after: "e0" })) {
  console.log(name, await handle.result());
  break;
}
await app.stop();
