// How a worker's slots share the event loop.
import { setImmediate as nextTurn } from "node:timers/promises";
import { expect, onTestFinished, test, vi } from "vitest";
import type { Attempt } from "../src/worker/attempt.js";
import { Slots } from "../src/worker/slots.js";

test.each([1, 100])("handlers that never wait let the event loop turn, with %i slots", async (count) => {
  let now = 0;
  const clock = vi.spyOn(performance, "now").mockImplementation(() => now);
  onTestFinished(() => clock.mockRestore());
  let ran = 0;
  const run = async () => {
    now += 5;
    ran++;
  };
  const slots = new Slots(count, run, () => true);
  const firstTurn = nextTurn();
  for (let left = 20; left > 0; left--) slots.add({ phase: "waiting", beganAt: 0, begin() {} } as Attempt);
  await firstTurn;
  expect(ran).toBeLessThan(5);
  await expect.poll(() => [ran, slots.used]).toEqual([20, 0]);
});
