// The tests of a file build on each other. So `scripts/test --long` repeats, at full size, the whole of each file that
// imports this module or looks.ts.

/** Whether this is the short run, `scripts/test --all`. */
export const isShort = process.env.HIVE_TEST_LENGTH === "short";
