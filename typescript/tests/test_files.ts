// The dashboard's tests use this too, so it does not import vitest.
import { readdirSync, readFileSync } from "node:fs";

/** The test files of this run, below tests/. Those of the long run have an import that matches `longImport`. */
export function testFiles(longImport: RegExp): string[] {
  if (process.env.HIVE_TEST_LENGTH !== "long") return ["tests/**/*.test.ts"];
  return readdirSync("tests", { recursive: true })
    .map((name) => `tests/${name}`)
    .filter((path) => path.endsWith(".test.ts") && longImport.test(readFileSync(path, "utf8")));
}
