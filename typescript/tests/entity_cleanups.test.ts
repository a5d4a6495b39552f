// The cleanup around ctx.serve runs once at the end of an app's entity, and never at its restarts.
import { Restarting } from "hive-orchestration";
import { expect } from "vitest";
import { longTest, test } from "./run_length.js";
import { bugOf, newApp, ownCluster, ownNode, reaches } from "./scene.js";

type Input = { state?: { count: number } };

/** Restarts after every second message. Unless it `isFixed`, it then tries to clean up. */
async function counterAt(url: string | string[], isFixed: boolean) {
  const app = newApp({ url, token: "", logger: { warn() {} } });
  const cleanup = { isFixed, runs: 0 };
  const counter = app.workflow("counter", { totalTimeout: "1h" }, async ({ state = { count: 0 } }: Input, ctx) => {
    try {
      await ctx.serve(state, { count: (own) => ++own.count }, { restartEvery: 2 });
    } catch (error) {
      if (cleanup.isFixed && error instanceof Restarting) throw error;
      await ctx.shield(() => ctx.step("close", () => ++cleanup.runs));
      throw error;
    }
  });
  return { app, cleanup, run: await counter.submit({}) };
}

test.each([
  { isFixed: false, count: 1 },
  { isFixed: true, count: 3 },
])("a total timeout runs the cleanup once: %o", async ({ isFixed, count }) => {
  const node = await ownNode({ skipTime: true });
  const { app, cleanup, run } = await counterAt(node.url, isFixed);
  for (let sent = 0; sent < count; sent++) await run.signal("count");
  await app.start();
  await reaches(run, "failed");
  expect(await run.published("state")).toEqual({ count });
  expect([(await run.get()).status.reason, cleanup.runs]).toEqual(["total_timeout", 1]);
});

test("an entity that times out while parked cleans up after the fix", async () => {
  const node = await ownNode({ skipTime: true });
  const { app, cleanup, run } = await counterAt(node.url, false);
  for (let sent = 0; sent < 2; sent++) await run.signal("count");
  const later = await node.client.submit("later", null, { delay: "2h" });
  await app.start();
  await reaches(later, "queued"); // the clock now skips no further
  await reaches(run, "parked");
  expect(cleanup.runs).toBe(0);
  cleanup.isFixed = true;
  const { status } = await run.ended();
  expect([status.reason, cleanup.runs]).toEqual(["total_timeout", 1]);
});

longTest("a failover neither runs the cleanup nor loses it", async () => {
  const { leader, url } = await ownCluster();
  const { app, cleanup, run } = await counterAt(url, false);
  await app.start();
  expect(await run.request("count")).toBe(1);
  await leader.kill();
  await run.signal("count");
  expect(await bugOf(run)).toContain("calls the step close at a restart");
  cleanup.isFixed = true;
  expect([await run.request("count"), cleanup.runs]).toEqual([3, 0]);
  await run.cancel();
  await reaches(run, "canceled");
  expect(cleanup.runs).toBe(1);
});
