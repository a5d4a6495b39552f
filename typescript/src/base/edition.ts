// The options that edition 2027 chooses for a task. python/src/hive_orchestration/authoring/edition.py must agree.
import { createHash } from "node:crypto";
import { invalid } from "./errors.js";
import { checkOptionValues } from "./option_values.js";
import type { TaskOptions } from "./options.js";
import { hasEdition, type TaskRef } from "./target.js";

export const UNIQUE_KEY_BYTES_MAX = 128;
/** With the node's default backoff, these take about 4 minutes. */
const MAX_ATTEMPTS = 10;

/** Keeps a unique key from reaching a task of another type. A bare key gets the declared settings. */
function ownUnique({ type, app, options }: TaskRef, given: TaskOptions["unique"]): TaskOptions["unique"] {
  const declared = typeof options.unique === "object" ? options.unique : {};
  const unique = typeof given === "string" ? { ...declared, key: given } : given;
  if (typeof unique?.key !== "string" || !unique.key) return given; // that of keyed(), or an invalid one
  if (!app?.prefixesKeys) return { is_type_checked: true, ...unique };
  const key = `${type}:${unique.key}`;
  const fits = Buffer.byteLength(key) <= UNIQUE_KEY_BYTES_MAX || key.includes("${{"); // the node must read a template
  return { ...unique, key: fits ? key : createHash("sha256").update(key).digest("hex") };
}

/** The worker would not make more attempts than the function declares. */
function checkAttempts(ceiling = Number.POSITIVE_INFINITY, wanted = 0): void {
  if (wanted <= ceiling) return;
  const problem = `cannot be more than the ${ceiling} that the function declares`;
  throw invalid("maxAttempts", problem, "raise it in the function's definition");
}

/** The options without the undefined ones, which must not replace a default or a declared value. */
export function stated<Options extends object>(options: Options): Options {
  return Object.fromEntries(Object.entries({ ...options }).filter(([, value]) => value !== undefined)) as Options;
}

/** The options to send for one call of a task function. `isFromApp`: the caller is an app's workflow. */
export function optionsFor(task: TaskRef, given: TaskOptions = {}, isFromApp = false): TaskOptions {
  if (!hasEdition(task) && !isFromApp) return { ...task.options, ...given };
  checkOptionValues(stated(given));
  const options = { ...task.options, ...stated(given) };
  if (hasEdition(task)) checkAttempts(task.options.maxAttempts, options.maxAttempts);
  if (!options.queue) options.maxAttempts ??= MAX_ATTEMPTS; // it would override the queue's policy
  if (hasEdition(task)) options.unique = ownUnique(task, options.unique);
  return options;
}
