import { expect, test, vi } from "vitest";
import { task } from "./declared.js";
import { decline } from "./flows.js";
import { collect, newApp, sharedNode } from "./scene.js";

const { client } = await sharedNode();

test("a task's or queue's retention drops completed tasks with their keys, and keeps failed ones", async () => {
  const app = newApp();
  const retention = { completed: "1s", failed: "30d" } as const;
  const handler = (fails: boolean) => fails && decline();
  await client.setQueue("brief", { retention });
  const functions = [app.task("own", { retention }, handler), app.task("queued", { queue: "brief" }, handler)];
  await app.start();
  for (const one of functions) {
    const failed = await one.submit(true);
    await failed.ended();
    const submit = () => one.submit(false, { idempotencyKey: one.type });
    const completed = await submit();
    await expect.poll(() => client.getTask(completed.id)).toBeUndefined();
    await expect(completed.result()).rejects.toMatchObject({ code: "not_found" });
    expect((await submit()).id).not.toBe(completed.id);
    expect(await collect(client.listTasks({ type: one.type, error_contains: "DECLINED" }))).toMatchObject([
      { id: failed.id },
    ]);
  }
});

test("one duration holds for every outcome, but not for a step", async () => {
  const app = newApp();
  const scan = app.task("scan", { retention: "1m" });
  const { spec } = await (await scan.submit()).get();
  expect(spec.retention).toEqual({ completed_ms: 60_000, failed_ms: 60_000, canceled_ms: 60_000 });
  const plan = app.plan("scans");
  plan.call(scan, undefined);
  const step = await (await plan.submit()).step("scan");
  expect((await step.get()).spec.retention).toBeUndefined();
  plan.call(scan, undefined, { retention: "1h" });
  await expect(plan.submit()).rejects.toThrow("retention");
});

test.each([
  [{ completed: 1000 }, "retention.completed: needs a unit"],
  [{ failed: 0 }, "retention.failed: must be at least 1 second"],
  [{ cancelled: "1h" }, "cancelled: is not an option here; it takes { completed, failed, canceled }"],
  [true, "retention: must be"],
])("the retention %j is refused", async (retention, message) => {
  await expect(client.submit("scan", 1, { retention } as never)).rejects.toThrow(message);
  await expect(client.setQueue("scans", { retention } as never)).rejects.toThrow(message);
});

test.each([
  [{ completed: "1s", failed: "2s" }, { completed: "3s", failed: undefined }, [3000, 2000, 0]],
  ["2s", { completed: "3s" }, [3000, 2000, 2000]],
  [{ failed: "2s" }, "3s", [3000, 3000, 3000]],
] as const)("a call changes only the outcomes that it names: %j, %j", async (retention, given, times) => {
  const [completed_ms, failed_ms, canceled_ms] = times;
  const { spec } = await (await task("scan", { retention }).submit(undefined, { retention: given })).get();
  expect(spec.retention).toEqual({ completed_ms, failed_ms, canceled_ms });
});

test("an app's handle remembers its result after a purge, unless it has purged the task itself", async () => {
  const app = newApp();
  const double = app.task("double", (value: number) => 2 * value);
  await app.start();
  const [single, array, own] = [await double.submit(1), await double.submitArray([2, 3]), await double.submit(4)];
  expect([await single.result(), await array.result(), await own.result()]).toEqual([2, [4, 6], 8]);
  for (const handle of [client.handle(single.id), client.handle(array.id), own]) await handle.purge();
  expect([await single.result(), await array.result()]).toEqual([2, [4, 6]]);
  await expect(own.result()).rejects.toThrow("retention");
});

test("an array that has lost some items to a purge gives an error, and no gaps", async () => {
  const app = newApp();
  const array = await app.task("double", (value: number) => 2 * value).submitArray([2, 3]);
  await app.start();
  const ended = await array.ended();
  Object.assign(ended.items ?? {}, { total: 3, completed: 3 }); // the node purges a large array in parts
  vi.spyOn(array, "ended").mockResolvedValue(ended);
  await expect(array.result()).rejects.toThrow("was purged before all of its results were read");
});
