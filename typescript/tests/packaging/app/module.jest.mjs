import { TaskError } from "hive-orchestration";
import tasks from "./tasks.cjs";

test("an ES module shares its classes with CommonJS", async () => {
  await expect(tasks.refuse.invoke()).rejects.toBeInstanceOf(TaskError);
});
