// Imports the package, while tasks.cjs requires it. With two copies, the client and the errors would not match.
import { Client, setClient, TaskFailedError, Worker } from "hive-orchestration";
import tasks from "./tasks.cjs";

async function main() {
  setClient(new Client({ url: process.env.HIVE_URL, token: "" }));
  process.env.HIVE_URL = "invalid://"; // a second copy must not find the node by itself
  const worker = await new Worker({ tasks: [tasks.answer, tasks.double, tasks.refuse], grace: "1m" }).start();
  const error = await tasks.refuse.run().catch((thrown) => thrown);
  const failure = [error instanceof TaskFailedError, error.errorType, /attempt \d/.test(error.message)];
  console.log([await tasks.answer.run(20), await tasks.answer.invoke(1), ...failure].join(" "));
  await worker.drain();
}

main();
