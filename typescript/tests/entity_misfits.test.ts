// One bad message must neither stop an entity or a batch, nor go unnoticed. No code may read an old state.
import { Restarting } from "hive-orchestration";
import { expect, test } from "vitest";
import { workflow } from "./declared.js";
import { sharedNode, work } from "./scene.js";

const { server } = await sharedNode();

type Input = { state?: unknown[] };

const FLAWED = ['{"n":[1e999]}', "[".repeat(160) + "]".repeat(160)];

function add(state: unknown[], value: unknown): unknown[] {
  state.push(value);
  return state;
}

/** Sends JSON that the client would refuse to write. */
async function sendText(key: string, name: string, text: string): Promise<void> {
  const body = `{"unique_key":"${key}","name":"${name}","value":${text}}`;
  expect((await fetch(`${server.url}/api/v1/signals`, { method: "POST", body })).ok).toBe(true);
}

test("an entity rejects, and a batch skips, the values that the node would not take back", async () => {
  const log = workflow("log", ({ state = [] }: Input, ctx) => ctx.serve(state, { add }));
  const batch = workflow("batch", (_: object, ctx) => ctx.batch("add", { maxWait: "1h", maxSize: 2 }));
  const entity = await log.keyed("log", {}).signal("add", 1);
  const batching = await batch.keyed("batch", {}).signal("add", 1);
  for (const key of ["log", "batch"]) for (const text of [...FLAWED, "2"]) await sendText(key, "add", text);
  await work([log, batch]);
  expect([await entity.request("add", 3), await batching.result()]).toEqual([
    [1, 2, 3],
    [1, 2],
  ]);
});

test("an error that retryIf refuses rejects the request", async () => {
  const refuse = () => Promise.reject(new Error("declined"));
  const log = workflow("final", { retryIf: () => false }, ({ state = [] }: Input, ctx) =>
    ctx.serve(state, { add, refuse }),
  );
  await work([log]);
  await expect(log.keyed("final", {}).request("refuse")).rejects.toMatchObject({ name: "RequestRejectedError" });
  expect(await log.keyed("final", {}).request("add", 1)).toEqual([1]);
});

test.each([undefined, 1])("messages without a handler are logged with restartEvery %s", async (restartEvery) => {
  const log = workflow(`unhandled-${restartEvery}`, ({ state = [] }: Input, ctx) =>
    ctx.serve(state, { add }, { restartEvery }),
  );
  const run = await log.keyed(log.type, {}).signal("viewed");
  for (const name of ["viewed", "add"]) await run.signal(name, 1);
  await work([log], { slots: 1 });
  await expect.poll(() => run.logs()).toContain("no handler for viewed, so its messages pile up: 2;");
  expect(await run.logs()).not.toContain("no handler for add");
});

test.each([undefined, 2])("a cleanup sees the current state with restartEvery %s", async (restartEvery) => {
  let saved: unknown;
  const log = workflow(`cleanup-${restartEvery}`, async ({ state = [] }: Input, ctx) => {
    try {
      await ctx.serve(state, { add }, { restartEvery });
    } catch (error) {
      if (!(error instanceof Restarting)) saved = await ctx.shield(() => ctx.step("save", () => state));
      throw error;
    }
  });
  await work([log]);
  const run = await log.keyed(log.type, {}).signal("add", 1);
  for (const value of [2, 3]) await run.request("add", value);
  await run.cancel();
  await run.ended();
  expect(saved).toEqual([1, 2, 3]);
});

test("an initial object that is shared parks the second entity, and is restored", async () => {
  const shared: unknown[] = [];
  const log = workflow("shared", ({ state = shared }: Input, ctx) => ctx.serve(state, { add }));
  await work([log]);
  expect(await log.keyed("one", {}).request("add", 1)).toEqual([1]);
  const other = await log.keyed("other", {}).signal("add", 2);
  await expect.poll(() => other.get().then(({ status }) => JSON.stringify(status))).toContain("is shared with");
  expect([shared, await other.published("state")]).toEqual([[], undefined]);
});
