// The options that edition 2027 chooses for a task. python/src/hive_orchestration/authoring/edition.py must agree.
import { createHash } from "node:crypto";
import { checkOptionValues } from "./option_values.js";
import type { TaskOptions } from "./options.js";
import { hasEdition, type TaskRef } from "./target.js";

export const UNIQUE_KEY_BYTES_MAX = 128;
/** With the node's default backoff, these take about 4 minutes. */
const MAX_ATTEMPTS = 10;

/** Keeps a unique key from reaching a task of another type. */
function ownUnique({ type, app }: TaskRef, given: TaskOptions["unique"]): TaskOptions["unique"] {
  const unique = typeof given === "string" ? { key: given } : given;
  if (typeof unique?.key !== "string" || !unique.key) return given; // that of keyed(), or an invalid one
  if (!app?.prefixesKeys) return { is_type_checked: true, ...unique };
  const key = `${type}:${unique.key}`;
  const fits = Buffer.byteLength(key) <= UNIQUE_KEY_BYTES_MAX || key.includes("${{"); // the node must read a template
  return { ...unique, key: fits ? key : createHash("sha256").update(key).digest("hex") };
}

/** The options to send for one call of a task function. `isFromApp`: the caller is an app's workflow. */
export function optionsFor(task: TaskRef, given: TaskOptions = {}, isFromApp = false): TaskOptions {
  if (!hasEdition(task) && !isFromApp) return { ...task.options, ...given };
  // `maxAttempts: undefined` must not turn a declared single attempt into ten.
  const stated = Object.fromEntries(Object.entries({ ...given }).filter(([, value]) => value !== undefined));
  checkOptionValues(stated);
  const options = { ...task.options, ...stated };
  if (!options.queue) options.maxAttempts ??= MAX_ATTEMPTS; // it would override the queue's policy
  if (hasEdition(task)) options.unique = ownUnique(task, options.unique);
  return options;
}
