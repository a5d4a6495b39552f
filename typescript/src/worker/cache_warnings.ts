// Finds what a cached handler gets although its key does not cover it.
import { existsSync, statSync } from "node:fs";
import { join } from "node:path";
import { isDeepStrictEqual } from "node:util";
import { isRecord } from "../base/json.js";
import type * as Api from "../generated/api.js";

/** Each text costs a system call. */
const VALUES_MAX = 1000;

/** The warning for the step's plan, if any. `parsed` is what the task's input schema has made of `stored`. */
export function cacheWarning({ spec, item }: Api.TaskAssignment, stored: unknown, parsed: unknown): string | undefined {
  const ofPath = pathWarning([stored, item], spec);
  if (ofPath || spec.cache?.version || isDeepStrictEqual(stored, parsed)) return ofPath;
  const problem = `the input schema of ${spec.type} changes its input, and the cache does not notice edits to a schema`;
  return `${problem}; parse the input inside the handler, or set cache.version`;
}

/** A warning if a text in `input` names a file that is no declared input of the step. */
function pathWarning(input: unknown, spec: Api.TaskSpec): string | undefined {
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
