// The options that a task is sent with: those of its function and its call, and the defaults. Python must agree.
import { createHash } from "node:crypto";
import { isDeepStrictEqual } from "node:util";
import type * as Api from "../generated/api.js";
import { invalid } from "./errors.js";
import { isRecord } from "./json.js";
import { checkOptionValues } from "./option_values.js";
import { FALLBACK_ATTEMPTS, limitUse, type SentOptions, type TaskOptions } from "./options.js";
import { isByOutcome } from "./retention.js";
import { isWorkflow, type TaskRef } from "./target.js";

const KEY_BYTES_MAX = 128;
const LIMIT_KEY_BYTES_MAX = 256;
const ASCII_CONTROL = /[^ -~\u0080-\uffff]/;
/** With the node's default backoff, these take about 4 minutes. */
const MAX_ATTEMPTS = 10;
/** Any other option is one value, even if that is a list, as the ranking in `resourceVariants` is. */
const WITH_NAMED_ENTRIES = [
  "labels", "files", "outputs", "unique", "retention", "limits", "resources", "requiredCapabilities", "workerSelector",
  "prefer",
] as const;

/** Throws unless a node could have this unique key. */
export function checkUniqueKey(key: string, field: string): void {
  if (typeof key === "string" && key && key.isWellFormed() && Buffer.byteLength(key) <= KEY_BYTES_MAX) return;
  throw invalid(field, `must be a string of 1 to ${KEY_BYTES_MAX} bytes`);
}

/** Hashes a key that is too long for the node or has a control character, but no template, which the node must read. */
export function shortened(key: string, bytesMax = KEY_BYTES_MAX): string {
  if (typeof key !== "string" || !key.isWellFormed() || key.includes("${{")) return key;
  const fits = Buffer.byteLength(key) <= bytesMax && !ASCII_CONTROL.test(key);
  return fits ? key : createHash("sha256").update(key).digest("hex");
}

function withShortKey(limit: string | Api.LimitUse): string | Api.LimitUse {
  const use = limitUse(limit);
  const key = use.key && shortened(use.key, LIMIT_KEY_BYTES_MAX);
  return key === use.key ? limit : { ...use, key };
}

/** A function's unique key as the node has it. A workflow's never changes, because any sender must reach its run. */
export function uniqueKeyOf(task: TaskRef, key: string): string {
  if (!task.app || isWorkflow(task)) return key;
  return shortened(task.app.prefixesKeys ? `${task.type}:${key}` : key);
}

/** Keeps a unique key from reaching a task of another type. */
function ownUnique(task: TaskRef, given: TaskOptions["unique"]): TaskOptions["unique"] {
  if (typeof given === "number") throw invalid("unique", "must be a string", `write "${given}"`);
  const unique = typeof given === "string" ? { key: given } : given;
  if (typeof unique?.key !== "string" || !unique.key) return given; // that of keyed(), or an invalid one
  const key = uniqueKeyOf(task, unique.key);
  return task.app?.prefixesKeys ? { ...unique, key } : { is_type_checked: true, ...unique, key };
}

/** Keeps the tasks of a key that lasts while waiting from overlapping. */
function withSerialKey(unique: TaskOptions["unique"]): TaskOptions["unique"] {
  if (typeof unique !== "object" || unique?.lasting?.toLowerCase() !== "waiting") return unique;
  return { ...unique, is_serial: true };
}

/** The worker would not make more attempts than the function declares. */
function checkAttempts(ceiling = Number.POSITIVE_INFINITY, wanted = 0): void {
  if (wanted <= ceiling) return;
  const problem = `cannot be more than the ${ceiling} that the function declares`;
  throw invalid("maxAttempts", problem, "raise it in the function's definition");
}

type Limits = NonNullable<TaskOptions["limits"]>;

function omittedLimits(given: Limits, declared: Limits): Limits {
  const names = new Set(given.map((limit) => limitUse(limit).name));
  return declared.filter((limit) => !names.has(limitUse(limit).name));
}

/** The object that a shorthand stands for. */
function longForm(name: keyof TaskOptions, value: unknown): unknown {
  if (name === "unique" && value && typeof value === "string") return { key: value };
  return name === "retention" && !isByOutcome(value) ? { completed: value, failed: value, canceled: value } : value;
}

function isEmpty(value: unknown): boolean {
  return isDeepStrictEqual(value, []) || isDeepStrictEqual(value, {});
}

/** A call's option, with the declared entries that the call does not name. */
function merged(name: keyof TaskOptions, declared: unknown, given: unknown): unknown {
  if (given === undefined || given === null) return declared;
  const [base, own] = [longForm(name, declared), longForm(name, given)];
  if (isRecord(base) && isRecord(own)) return { ...base, ...stated(own) };
  if (typeof base !== "object" || typeof own !== "object" || isEmpty(base)) return given;
  if (isEmpty(own)) return declared;
  if (!Array.isArray(base) || !Array.isArray(own)) {
    const form = Array.isArray(base) ? "an array" : "an object";
    throw invalid(name, `must be ${form} to be merged with the declared one`, "use the same form in both");
  }
  const kept = name === "limits" ? omittedLimits(own, base) : base.filter((entry) => !own.includes(entry));
  return [...kept, ...own];
}

/** The options without the undefined ones, which must not replace a default or a declared value. */
export function stated<Options extends object>(options: Options): Options {
  return Object.fromEntries(Object.entries({ ...options }).filter(([, value]) => value !== undefined)) as Options;
}

/** The options to send for one call. A type's name has no defaults, except for the attempts of a workflow's child. */
export function optionsFor(task: TaskRef, given?: TaskOptions, { isChild = false } = {}): SentOptions {
  if (!task.app && !isChild) return { ...given };
  const options: SentOptions = { ...task.options, ...(given && stated(given)) };
  for (const name of WITH_NAMED_ENTRIES) {
    if (given && task.options[name]) Object.assign(options, { [name]: merged(name, task.options[name], given[name]) });
  }
  if (given) checkOptionValues(given);
  checkAttempts(task.options.maxAttempts, options.maxAttempts);
  if (!options.maxAttempts) options[FALLBACK_ATTEMPTS] = MAX_ATTEMPTS;
  if (!task.app) return options;
  if (given?.resources && !given.resourceVariants) {
    // The node prefers a variant's amount to a common one.
    options.resourceVariants &&= options.resourceVariants.map((variant) =>
      Object.fromEntries(Object.entries(variant).map(([name, amount]) => [name, given.resources?.[name] ?? amount])),
    );
  }
  if (options.unique !== undefined) options.unique = withSerialKey(ownUnique(task, options.unique));
  options.idempotencyKey &&= shortened(options.idempotencyKey);
  options.fairKey &&= shortened(options.fairKey);
  options.limits &&= options.limits.map(withShortKey);
  return options;
}
