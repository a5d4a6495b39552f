import { defineConfig } from "vitest/config";
import { testFiles } from "./tests/test_files.js";

export default defineConfig({
  test: {
    include: testFiles(/\/run_length\.js"/),
    passWithNoTests: Boolean(process.env.HIVE_TEST_LENGTH), // all tests of a group may belong to the other run
    isolate: false, // a process for each file costs more than most files' tests
    setupFiles: ["tests/setup.ts"],
    maxWorkers: 3,
    testTimeout: 60_000,
    hookTimeout: 60_000,
    expect: { poll: { timeout: 30_000, interval: 20 } },
    // The tests import the built package, which Node.js must load as it would for a user.
    server: { deps: { external: [/typescript\/dist\//] } },
  },
});
