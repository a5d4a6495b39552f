// An app's entity with a backlog gives up its slot on a full worker.
import { expect, onTestFinished, vi } from "vitest";
import { test } from "./run_length.js";
import { newApp, sharedNode } from "./scene.js";

await sharedNode();

type Input = { state?: { said: string[] } };

/** Two entities get three messages each. Each message moves the clock by a whole turn. */
async function serveBacklogs(worker: Parameters<typeof newApp>[0], options: { idle?: "1h"; restartEvery?: 1 } = {}) {
  const handled: string[] = [];
  const starts: string[] = [];
  const now = performance.now.bind(performance);
  const clock = vi.spyOn(performance, "now").mockImplementation(() => now() + 1000 * handled.length);
  onTestFinished(() => clock.mockRestore());
  const app = newApp({ slots: 1, ...worker });
  const chat = app.workflow("chat", ({ state = { said: [] } }: Input, ctx) => {
    starts.push(state.said.join(" "));
    const say = async (own: typeof state, text: string) => {
      ctx.log(`heard ${text}`);
      own.said.push(text);
      await ctx.step("say", () => handled.push(text));
    };
    return ctx.serve(state, { say, read: (own) => own.said }, options);
  });
  const backlogs = [];
  for (const sent of [["a1", "a2", "a3"], ["b1", "b2", "b3"]]) {
    const run = await chat.submit({});
    for (const text of sent) await run.signal("say", text);
    backlogs.push({ run, sent });
  }
  await app.start();
  await expect.poll(() => handled.length).toBe(6);
  for (const { run, sent } of backlogs) {
    expect(await run.request("read")).toEqual(sent);
    expect((await run.get()).status.past_attempts ?? []).toEqual([]);
    expect((await run.logs()).match(/(?<=heard )\w+/g)).toEqual(sent);
  }
  return { order: handled.join(" "), starts };
}

test.each([{}, { idle: "1h" }] as const)("entities take turns and stay in memory, with %j", async (options) => {
  expect(await serveBacklogs({}, options)).toEqual({ order: "a1 b1 a2 b2 a3 b3", starts: ["", ""] });
});

test("entities that are replayed take turns too, and still restart", async () => {
  const { order, starts } = await serveBacklogs({ journalCacheBytes: 0 }, { restartEvery: 1 });
  expect(order).toBe("a1 b1 a2 b2 a3 b3");
  expect(starts).toContain("a1 a2");
});
