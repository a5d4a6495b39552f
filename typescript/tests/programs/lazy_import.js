// Imports the package inside a request, and prints the user that a task and then the request see.
import { AsyncLocalStorage } from "node:async_hooks";

const user = new AsyncLocalStorage();

await user.run("Ada", async () => {
  const { Hive } = await import("hive-orchestration");
  const app = new Hive("lazy", { grace: "1m", submitTimeout: "1m" });
  const read = app.task("read", () => user.getStore() ?? "nobody");
  await app.start();
  console.log(await read.run(), user.getStore());
  await app.stop();
});
