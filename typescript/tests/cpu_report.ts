// The dashboard's tests use this too, so it does not import vitest.
import { appendFileSync, readFileSync } from "node:fs";
import { relative } from "node:path";
import { fileURLToPath } from "node:url";

const REPOSITORY = fileURLToPath(new URL("../..", import.meta.url));
const TICKS_PER_SECOND = 100;

/**
 * Appends "SECONDS<tab>TEST FILE" to the file that HIVE_TEST_CPU names. Each test file has a process of its own, so the
 * seconds are the CPU time of this process and of its children that have ended.
 */
export function reportCpu(testFile: string): void {
  if (!process.env.HIVE_TEST_CPU) return;
  const fields = readFileSync("/proc/self/stat", "utf8").replace(/.*\) /, "").split(" ");
  const ticks = fields.slice(11, 15).reduce((sum, field) => sum + Number(field), 0); // utime, stime, cutime, cstime
  appendFileSync(process.env.HIVE_TEST_CPU, `${ticks / TICKS_PER_SECOND}\t${relative(REPOSITORY, testFile)}\n`);
}
