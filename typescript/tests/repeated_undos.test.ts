// A retry repeats an undo that has failed for good, although other work has followed it.
import { StepFailed, TaskError } from "hive-orchestration";
import { expect } from "vitest";
import { test } from "./run_length.js";
import { bugOf, newApp, sharedNode } from "./scene.js";

await sharedNode();

/** Ends a trip whose inner undo fails, and retries it before and after the repair. Returns the effects after that. */
async function failAndRetry(end: string, { takesTrain = false } = {}) {
  const effects: string[] = [];
  const note = (effect: string) => () => void effects.push(effect);
  const noFlight = new TaskError("no flight", { isRetryable: false });
  let isRepaired = false;
  const undoHotel = () => {
    if (!isRepaired) throw new TaskError("the account is locked", { isRetryable: false });
    effects.push("undo hotel");
  };
  const app = newApp({ slots: 1 });
  const trip = app.workflow("trip", async (_: undefined, ctx) => {
    const bookHotel = async () => {
      await ctx.step("hotel", note("hotel"));
      await ctx.signal("go");
      throw noFlight;
    };
    try {
      await ctx.undo("undo car", note("undo car"), async () => {
        await ctx.step("car", note("car"));
        await ctx.undo("undo hotel", undoHotel, bookHotel).catch((error: unknown) => {
          if (!takesTrain || error !== noFlight) throw error;
        });
        await ctx.step("train", note("train"));
      });
    } catch (error) {
      if (error instanceof StepFailed) await ctx.shield(() => ctx.step("alert", note("alert")));
      throw error;
    }
  });
  await app.start();
  const run = await trip.submit(undefined);
  await run.waitUntilAsked("go");
  await (end === "canceled" ? run.cancel() : run.signal("go"));
  expect((await run.ended()).status.state).toBe(end);
  await run.retry();
  expect([(await run.ended()).status.state, effects.splice(0)]).toEqual([end, ["car", "hotel", "undo car", "alert"]]);
  isRepaired = true;
  await run.retry();
  return { run, effects };
}

test.each(["failed", "canceled"])("the retry of a %s run repeats only its inner undo", async (end) => {
  const { run, effects } = await failAndRetry(end);
  expect([(await run.ended()).status.state, effects]).toEqual([end, ["undo hotel"]]);
});

test("a run does not go on without what its outer undo has undone", async () => {
  const { run, effects } = await failAndRetry("failed", { takesTrain: true });
  expect([await bugOf(run), effects]).toEqual([expect.stringContaining("has run the undo undo car"), ["undo hotel"]]);
});
