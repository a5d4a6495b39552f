// Submits a task, runs it, and prints its last event and its result.
import { getClient, task, Worker } from "hive-orchestration";

const greet = task("greet", (name) => `hello ${name}`);
const worker = await new Worker({ tasks: [greet], grace: "1m" }).start();
const handle = await greet.submit("Ada");
for await (const { name } of getClient().events({ taskIds: [handle.id], names: ["task.completed"], after: "e0" })) {
  console.log(name, await handle.result());
  break;
}
await worker.stop();
