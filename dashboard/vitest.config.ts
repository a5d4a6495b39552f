import { mergeConfig } from "vite";
import { testFiles } from "../typescript/tests/test_files.ts";
import { isShort } from "./tests/run_length.ts";
import page from "./vite.config.ts";

const LONG_FILES = ["tests/node_application.test.ts", "tests/task_types.test.ts"];

export default mergeConfig(page, {
  test: {
    include: [...testFiles(/from "\.\/(looks|run_length)"/), ...LONG_FILES],
    exclude: isShort ? LONG_FILES : [],
    setupFiles: ["tests/setup.ts"],
    isolate: false, // a process for each file would load Playwright each time
    testTimeout: 120_000,
    hookTimeout: 120_000,
    expect: { poll: { timeout: 60_000 } },
    maxWorkers: 3,
  },
});
