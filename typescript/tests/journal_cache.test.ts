import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { text } from "node:stream/consumers";
import { Client, type Handle } from "hive-orchestration";
import { expect, onTestFinished, test } from "vitest";
import { workflow } from "./declared.js";
import { sharedNode, work } from "./scene.js";

const { server } = await sharedNode();

/** A client whose responses pass through here. `count()` gives the bytes that mention a journal since its last call. */
async function meteredClient() {
  let bytes = 0;
  const proxy = createServer(async (request, response) => {
    const body = request.method === "POST" ? await text(request) : undefined;
    const answer = await fetch(server.url + request.url, { method: request.method, body }).catch(() => undefined);
    const content = (await answer?.text().catch(() => "")) ?? "";
    if (content.includes('"journal":')) bytes += content.length;
    response.writeHead(answer?.status ?? 503).end(content);
  });
  await new Promise<void>((resolve) => proxy.listen(0, "127.0.0.1", resolve));
  onTestFinished(() => void proxy.close().closeAllConnections());
  const count = () => {
    const counted = bytes;
    bytes = 0;
    return counted;
  };
  return { client: new Client({ url: `http://127.0.0.1:${(proxy.address() as AddressInfo).port}`, token: "" }), count };
}

const STEPS = 40;
const JOURNAL_BYTES = STEPS * 10_000;

async function setUp(type: string, journalCacheBytes: number | undefined) {
  const long = workflow(type, async (_, ctx) => {
    const lists = await ctx.all(Array.from({ length: STEPS }, () => ctx.step("load", () => ["x".repeat(10_000)])));
    // Each replay must get the lists as they were recorded.
    const lengths = lists.map((list) => list.push("more"));
    for (;;) await (await ctx.request("ask")).reply(Math.max(...lengths));
  });
  const { client, count } = await meteredClient();
  await work([long], { client, slots: 1, journalCacheBytes });
  const start = async () => {
    const run = await long.submit();
    await run.waitUntilAsked("ask");
    return run;
  };
  const bytesOfWaking = async (run: Handle) => {
    count();
    expect(await run.request("ask")).toBe(2);
    await run.waitUntilAsked("ask");
    return count();
  };
  return { start, bytesOfWaking };
}

test("a waking fetches only what is new", async () => {
  const { start, bytesOfWaking } = await setUp("cached", undefined);
  const run = await start();
  for (let round = 0; round < 3; round++) expect(await bytesOfWaking(run)).toBeLessThan(4096);
});

test("a journal that another has displaced is fetched again", async () => {
  const { start, bytesOfWaking } = await setUp("displaced", 1.5 * JOURNAL_BYTES);
  const [first] = [await start(), await start()];
  expect(await bytesOfWaking(first)).toBeGreaterThan(JOURNAL_BYTES);
  expect(await bytesOfWaking(first)).toBeLessThan(4096);
});

test("journalCacheBytes 0 turns the cache off", async () => {
  const { start, bytesOfWaking } = await setUp("uncached", 0);
  expect(await bytesOfWaking(await start())).toBeGreaterThan(JOURNAL_BYTES);
});
