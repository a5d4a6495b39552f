// The dashboard's tests use this too, so it does not import vitest.
import { appendFileSync, readFileSync } from "node:fs";
import { relative } from "node:path";
import { fileURLToPath } from "node:url";

const REPOSITORY = fileURLToPath(new URL("../..", import.meta.url));
const TICKS_PER_SECOND = 100;
let reportedTicks = 0;

/**
 * Appends "SECONDS<tab>TEST FILE" to the file that HIVE_TEST_CPU names. The seconds are the CPU time, since the last
 * call, of this process and of its children that have ended.
 */
export function reportCpu(testFile: string): void {
  if (!process.env.HIVE_TEST_CPU) return;
  const fields = readFileSync("/proc/self/stat", "utf8").replace(/.*\) /, "").split(" ");
  const ticks = fields.slice(11, 15).reduce((sum, field) => sum + Number(field), 0); // utime, stime, cutime, cstime
  const seconds = (ticks - reportedTicks) / TICKS_PER_SECOND;
  reportedTicks = ticks;
  appendFileSync(process.env.HIVE_TEST_CPU, `${seconds}\t${relative(REPOSITORY, testFile)}\n`);
}
