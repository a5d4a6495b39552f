import { readFileSync } from "node:fs";
import { join } from "node:path";
import { type Api, Client, type Handle } from "hive-orchestration";
import { expect, test } from "vitest";
import { task } from "./declared.js";
import { gate, ownNode, reaches, work } from "./scene.js";

const LARGE = "x".repeat(1_000_000);
const ROOM_BYTES = 64 << 20;

/** Submits tasks that no worker takes, until the node refuses one. */
async function fill(client: Client): Promise<{ fillers: Handle[]; refusal?: unknown }> {
  const fillers: Handle[] = [];
  try {
    while (fillers.length * LARGE.length < ROOM_BYTES) fillers.push(await client.submit("filler", LARGE));
    return { fillers };
  } catch (refusal) {
    return { fillers, refusal };
  }
}

test("a full node refuses new work, finishes running tasks once, and takes work again after a purge", async () => {
  const node = await ownNode({ args: ["--set", `storage.map_bytes_max=${ROOM_BYTES}`] });
  const client = new Client({ url: node.url, token: "", logger: { warn() {} } });
  const gates = { small: gate(), large: gate() };
  const runs: string[] = [];
  const produce = task("produce", async (size: keyof typeof gates, ctx) => {
    runs.push(ctx.taskId);
    await gates[size].opened;
    return size === "large" ? LARGE : "done";
  });
  await work([produce], { client, slots: 7 });
  const small = await client.submit(produce, "small");
  // Together, these results exceed the reserve of 4 MiB.
  const large = await Promise.all(Array.from({ length: 6 }, () => client.submit(produce, "large")));
  for (const handle of [small, ...large]) await reaches(handle, "running");

  const { fillers, refusal } = await fill(client);
  const full = { code: "resource_exhausted", field: "storage", message: expect.stringContaining("purge tasks") };
  expect(refusal).toMatchObject(full);
  gates.small.open();
  expect(await small.result()).toBe("done");

  gates.large.open();
  await expect.poll(() => readFileSync(join(node.folder, "log"), "utf8")).toContain("a batch could not be written");
  const submitLate = () => client.submit(produce, "small", { idempotencyKey: "late" });
  await expect(submitLate()).rejects.toMatchObject(full);

  for (const filler of fillers.slice(0, 16)) {
    await filler.cancel();
    await client.request("DELETE", `/tasks/${filler.id}`);
  }
  for (const handle of large) expect(await handle.result()).toHaveLength(LARGE.length);
  const status = () => client.request<Api.StatusResponse>("GET", "/status");
  await expect.poll(status).toMatchObject({ is_storage_full: false });
  const late = await submitLate();
  expect(await late.result()).toBe("done");
  expect(runs.sort()).toEqual([small, ...large, late].map(({ id }) => id).sort());
});
