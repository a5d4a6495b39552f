// Vitest runs this before each test file, and its hook after those of the file.
import { setClient } from "hive-orchestration";
import { afterAll, expect, vi } from "vitest";
import { reportCpu } from "./cpu_report.js";

afterAll(() => {
  // The next file runs in the same process.
  setClient(undefined);
  vi.restoreAllMocks();
  vi.unstubAllEnvs();
  reportCpu(String(expect.getState().testPath));
});
