// A task that waits for another one, which may need its slot.
import type { Hive } from "hive-orchestration";
import { expect, test } from "vitest";
import { task } from "./declared.js";
import { collect, newApp, ownNode, sharedNode, work } from "./scene.js";

const { client } = await sharedNode();
const REFUSAL = /waits for .* \(app\d+\.inner\), which may need the slot that it holds; use ctx\.call in a workflow/;

const innerOf = (app: Hive) => app.workflow("inner", (_: null) => 1);

const WAYS: Record<string, (inner: ReturnType<typeof innerOf>, app: Hive) => Promise<unknown>> = {
  run: (inner) => inner.run(null),
  ended: async (inner) => (await inner.submit(null)).ended({ timeout: "1h" }),
  waitForTask: async (inner) => client.waitForTask((await inner.submit(null)).id),
  array: async (inner) => (await inner.submitArray([null, null])).result(),
  async plan(inner, app) {
    const plan = app.plan("inner");
    plan.call(inner, null);
    return (await plan.submit()).result();
  },
  waitUntilAsked: async (inner) => (await inner.submit(null)).waitUntilAsked(),
  request: async (inner) => (await inner.submit(null)).request("get"),
  "keyed request": (inner) => inner.keyed("key", null).request("get"),
  publishedState: async (inner) => (await inner.submit(null)).publishedState({ after: "1" }),
  watch: async (inner) => collect((await inner.submit(null)).watch()),
  stream: async (inner) => collect((await inner.submit(null)).stream()),
};

test.each(Object.entries(WAYS))("%s in a task fails without a retry", async (_, wait) => {
  const app = newApp({ slots: 1 });
  const inner = innerOf(app);
  const outer = app.task("outer", { retryIf: () => true }, async () => void (await wait(inner, app)));
  await app.start();
  const handle = await outer.submit();
  await expect(handle.result()).rejects.toThrow(REFUSAL);
  expect((await handle.get()).status.failures).toBe(1);
});

test("a step's wait fails too", async () => {
  const app = newApp({ slots: 1 });
  const inner = app.task("inner", () => 1);
  const outer = app.workflow("outer", (_, ctx) => ctx.step("wait", () => inner.run()));
  await app.start();
  await expect(outer.run()).rejects.toThrow(REFUSAL);
});

test("a task may wait for one that has ended, or that its worker could not run", async () => {
  const app = newApp({ slots: 1, queues: ["default"] });
  const inner = app.task("inner", () => 1);
  const foreign = task("foreign", () => 2);
  const { client: otherCluster } = await ownNode();
  const outer = app.task(
    "outer",
    async (id: string): Promise<number[]> => [
      await inner.handle(id).result(),
      await foreign.run(),
      await inner.run(undefined, { queue: "other" }),
      await inner.run(undefined, { requiredCapabilities: ["gpu"] }),
      await inner.run(undefined, { workerSelector: { region: "eu" } }),
      await inner.run(undefined, { resources: { seats: 1 } }),
      await (await otherCluster.submit(inner, undefined)).result(),
    ],
  );
  await app.start();
  await work([inner, foreign], { capabilities: ["gpu"], labels: { region: "eu" }, resources: { seats: 1 } });
  await work([inner], { client: otherCluster });
  const ended = await inner.submit();
  await ended.result();
  const handle = await outer.submit(ended.id);
  expect(await handle.result()).toEqual([1, 2, 1, 1, 1, 1, 1]);
});
