// Divides the tests between `scripts/test --all` and `--long`. Without HIVE_TEST_LENGTH, all of them run.
// The long run loads the files that import this module, so those must take `test` from here too.
import { test as always } from "vitest";

// Ignores every form of declaration, such as test(...) and test.each(...)(...).
const leftOut: typeof always = new Proxy(always, { get: () => leftOut, apply: () => leftOut });

/** Declares a test of the short run. */
export const test = process.env.HIVE_TEST_LENGTH === "long" ? leftOut : always;

/** Declares a test of the long run. */
export const longTest = process.env.HIVE_TEST_LENGTH === "short" ? leftOut : always;

/** For a group of tests that is repeated, with only some of the repetitions in the short run. */
export const shortOnlyIf = (isShort: boolean) => (isShort ? test : longTest);
