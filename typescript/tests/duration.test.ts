import { expect, test } from "vitest";
import { type Duration, milliseconds } from "../src/base/duration.js";

test.each<[Duration, number]>([
  ["1m30s", 90_000],
  ["1h 30m", 5_400_000],
  ["1d2h3m4s5ms", 93_784_005],
  ["1m5ms", 60_005],
  ["1.1s", 1100],
  ["0.5ms", 1],
  ["0", 0],
])("the duration %s has %d ms", (text, ms) => {
  expect(milliseconds(text, "delay")).toBe(ms);
});

test.each(["", "30", "30s1m", "1s1s", "1m30", "-1s", "1s ", "1.2.3s", "5min"])("%j is no duration", (text) => {
  expect(() => milliseconds(text as Duration, "delay")).toThrow("delay: must be milliseconds");
});

test("the error for a negative duration says how to avoid it", () => {
  expect(() => milliseconds("-5ms", "timeout")).toThrow(/must be milliseconds from 0.*cannot be negative/);
});
