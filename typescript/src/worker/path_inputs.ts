// Finds paths in a cached handler's input. The cache key has their text, but not their content.
import { existsSync, statSync } from "node:fs";
import { join } from "node:path";
import { isRecord } from "../base/json.js";
import type * as Api from "../generated/api.js";

/** Each text costs a system call. */
const VALUES_MAX = 1000;

/** A warning if a text in `input` names a file that is no declared input of the step. */
export function pathWarning(input: unknown, spec: Api.TaskSpec): string | undefined {
  const external = (spec.checked_inputs ?? "").split("\n").map((line) => line.split("\t")[0]);
  const covered = [...external, ...(spec.input_files ?? []).map(({ path }) => path)];
  const values = [input];
  for (const value of values) {
    if (Array.isArray(value) || (isRecord(value) && !ArrayBuffer.isView(value) && !("$file" in value)))
      values.push(...Object.values(value).slice(0, VALUES_MAX - values.length));
    if (typeof value !== "string" || !existsSync(value)) continue;
    if (covered.some((path) => path && join(value, "/").startsWith(join(path, "/")))) continue;
    if (!statSync(value, { throwIfNoEntry: false })?.isFile()) continue;
    const problem = `${spec.type} gets a file's path as text, so the cache does not notice changes to it`;
    return `${problem}; upload it with files.put, or pass an external parameter or column of the plan`;
  }
  return undefined;
}
