// How a worker's slots share the event loop.
import { setImmediate as nextTurn } from "node:timers/promises";
import { beforeEach, expect, test, vi } from "vitest";
import type { Attempt } from "../src/worker/attempt.js";
import { Slots } from "../src/worker/slots.js";

let now = 0;

beforeEach(() => {
  now = 0;
  const clock = vi.spyOn(performance, "now").mockImplementation(() => now);
  return () => clock.mockRestore();
});

function addAttempts(slots: Slots, count: number): void {
  for (let left = count; left > 0; left--) {
    const attempt = { phase: "waiting", beganAt: 0, begin: (): unknown => Object.assign(attempt, { beganAt: now }) };
    slots.add(attempt as Attempt);
  }
}

test.each([1, 100])("handlers that never wait let the event loop turn, with %i slots", async (count) => {
  let ran = 0;
  const run = async () => {
    now += 5;
    ran++;
  };
  const slots = new Slots(count, run, () => true);
  const firstTurn = nextTurn();
  addAttempts(slots, 20);
  await firstTurn;
  expect(ran).toBeLessThan(5);
  await expect.poll(() => [ran, slots.used]).toEqual([20, 0]);
});

test("handlers that never wait get no more prefetch from more slots", async () => {
  const run = async () => void now++;
  const slots = new Slots(100, run, () => true);
  addAttempts(slots, 1000);
  await expect.poll(() => [now, slots.used]).toEqual([1000, 0]);
  expect(slots.tasksAhead).toBe(20);
});

test("one pause does not take the prefetch away from empty handlers", async () => {
  let left = 1000;
  const run = async () => {
    if (--left === 0) now += 5;
  };
  const slots = new Slots(100, run, () => true);
  addAttempts(slots, left);
  await expect.poll(() => [left, slots.used]).toEqual([0, 0]);
  expect(slots.tasksAhead).toBe(1000);
});

test("handlers that wait at the same time get prefetch for all their slots", async () => {
  const { promise, resolve } = Promise.withResolvers<void>();
  const run = () => promise;
  const slots = new Slots(100, run, () => true);
  addAttempts(slots, 100);
  await expect.poll(() => slots.used).toBe(100);
  now++;
  resolve();
  await expect.poll(() => slots.used).toBe(0);
  expect(slots.tasksAhead).toBe(1000);
});
