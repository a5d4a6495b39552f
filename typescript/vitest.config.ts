import { defaultExclude, defineConfig } from "vitest/config";
import { testFiles } from "./tests/test_files.js";

// All tests of these files belong to the long run. Other files divide theirs with tests/run_length.ts.
const LONG_FILES = ["tests/outbox/kills.test.ts", "tests/package.test.ts"];

export default defineConfig({
  test: {
    include: [...testFiles(/\/run_length\.js"/), ...LONG_FILES],
    exclude: [...defaultExclude, ...(process.env.HIVE_TEST_LENGTH === "short" ? LONG_FILES : [])],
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
