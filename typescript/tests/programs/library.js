// An app's worker that prints the user of each scan. With the argument "hang", no scan ends.
import { Hive, TaskError } from "hive-orchestration";

const app = new Hive("library", { grace: "2s", logger: { warn() {} } });

app.task("scan", (path, ctx) => {
  console.log(ctx.labels.user);
  if (process.argv[2] === "hang") return new Promise(() => {});
  if (!path) throw new TaskError("no path", { isRetryable: false });
  return path.length;
});

await app.run();
