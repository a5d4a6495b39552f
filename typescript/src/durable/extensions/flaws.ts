// Finds the messages that are valid JSON, but that the node would not take back as a part of a state or a result.

/** The node takes 200 levels, and a state and its report add some. */
const DEPTH_MAX = 150;

/** What is wrong with a message's value; empty if nothing is. */
export function flawOf(value: unknown, levelsLeft = DEPTH_MAX): string {
  if (typeof value === "number") return Number.isFinite(value) ? "" : "has a number that is too large for a double";
  if (typeof value === "string") return value.isWellFormed() ? "" : "has an unpaired surrogate";
  if (typeof value !== "object" || value === null) return "";
  if (levelsLeft === 0) return `is nested deeper than ${DEPTH_MAX} levels`;
  for (const [key, part] of Object.entries(value)) {
    const flaw = flawOf(key) || flawOf(part, levelsLeft - 1);
    if (flaw) return flaw;
  }
  return "";
}
