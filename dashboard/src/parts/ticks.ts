// Round ticks for the axis of a timeline.

const dayMs = 86_400_000;
export const stepsMs = [
  ...[1, 2, 5, 10, 20, 50, 100, 200, 500],
  ...[1_000, 60_000].flatMap((unit) => [1, 2, 5, 10, 15, 30].map((times) => times * unit)),
  ...[1, 2, 3, 6, 12].map((hours) => hours * 3_600_000),
  ...[1, 2, 5, 10, 20, 50, 100, 200, 500].map((days) => days * dayMs),
];
/** The room that a label such as "12 m 30 s" needs, in pixels. */
const tickWidth = 64;
/** Even a narrow axis then has a second tick, with room for its label. */
const stepsMin = 3.5;
const stepsMax = 10;

/** The times from 0 to `endMs` that get a label on an axis of `width` pixels. */
export function roundTicks(endMs: number, width: number): number[] {
  const leastMs = endMs / Math.max(stepsMin, Math.min(stepsMax, width / tickWidth));
  const stepMs = stepsMs.find((one) => one >= leastMs) ?? Math.ceil(leastMs / dayMs) * dayMs;
  return Array.from({ length: Math.floor(endMs / stepMs) + 1 }, (_, at) => at * stepMs);
}
