// Gives a worker program its app, as apps.py does.
import * as hive from "hive-orchestration";

const [name, style] = process.argv.slice(2);

/** Takes an app's declarations, and makes them without an app. */
function bareWorker(declareWorkflow) {
  const tasks = [];
  const declaring = (declare) => (type, _, handler) => {
    tasks.push(declare(type, handler));
    return tasks.at(-1);
  };
  const run = () => new hive.Worker({ name, tasks, slots: 8 }).run();
  return { task: declaring(hive.task), workflow: declaring(declareWorkflow), run };
}

/** `bareFunction` stands for `app.workflow` in the style `bare`: "task" or "workflow". */
export function newApp(bareFunction) {
  if (style === "bare") return bareWorker(bareFunction === "task" ? hive.task : hive.workflow);
  return new hive.Hive(name, { edition: 2028, workerName: name, slots: 8 });
}
