// The cache policy of a step, with the hash of its function's source.
import { createHash } from "node:crypto";
import { optionsOf } from "../base/arguments.js";
import { type Duration, milliseconds } from "../base/duration.js";
import { invalid } from "../base/errors.js";
import { isRecord } from "../base/json.js";
import { consoleLogger, warnOnce } from "../base/logger.js";
import { VERSION_ADVICE, WITH_CLOSURE } from "../base/source_hashes.js";
import { refOf, type Target, type TaskRef } from "../base/target.js";
import type * as Api from "../generated/api.js";
import { closureHashOf, UnhashableValue } from "./closure_hash.js";

/** What goes into a step's cache key, and how long its result is reused. `cache: true` takes the defaults. */
export interface CacheOptions {
  /** How long a result is kept. Default: 7 days. */
  ttl?: Duration;
  /** A part of the key, in place of the hash of the handler's source. Change it to run the step again. */
  version?: string;
  /** More values for the key, such as `HIVE_ITEM_INDEX` for a handler that reads `ctx.itemIndex`. */
  vary?: readonly `HIVE_${"ITEM" | "ITEM_INDEX" | "ITEM_COUNT" | "STEP" | "SCHEDULE" | "FIRE_TIME"}`[];
  /**
   * For `map` over an earlier step: the items do not get that step in `ctx.inputs`, and their keys leave it out.
   * With false, their keys cover it. By default, the builder leaves it out of the keys if the handler seems not to read
   * `ctx.inputs`.
   */
  itemOnly?: boolean;
}

export const CACHE_OPTIONS = optionsOf<CacheOptions>()(["ttl", "version", "vary", "itemOnly"], { hasOtherForms: true });

const VARIABLES = { itemIndex: "HIVE_ITEM_INDEX", itemCount: "HIVE_ITEM_COUNT", stepName: "HIVE_STEP" } as const;

/** Leaves room in the field for the hashes of the step's needs. */
const CLOSURE_DIGITS = 40;

/** Empty without a handler, and for a bound or native one. */
function sourceOf({ handler }: TaskRef): string {
  const text = handler ? Function.prototype.toString.call(handler) : "";
  return text.endsWith("{ [native code] }") ? "" : text.replaceAll("\r\n", "\n");
}

/** Undefined if the handler's source cannot be read. */
export function sourceHashOf(task: TaskRef): string | undefined {
  const source = sourceOf(task);
  return source ? createHash("sha256").update(source).digest("hex") : undefined;
}

/** Computed anew each time, because the values can change. */
export function hashWithClosure({ type, handler, config }: TaskRef): string | undefined {
  try {
    return handler && WITH_CLOSURE + closureHashOf(handler, config.input).slice(0, CLOSURE_DIGITS);
  } catch (error) {
    const remedy = error instanceof UnhashableValue ? "create that value inside the handler or a helper, or " : "";
    throw invalid("cache", `${type} cannot be hashed: ${(error as Error).message}`, remedy + VERSION_ADVICE);
  }
}

/** The key covers the handler's closure, and the variables that its source names. */
export function cachePolicy(target: Target<never, unknown>, cache: true | CacheOptions): Api.CachePolicy {
  const { ttl, version, vary: given = [] } = cache === true ? {} : cache;
  const task = refOf(target);
  const source = sourceOf(task);
  const named = Object.entries(VARIABLES).flatMap(([name, variable]) => (source.includes(name) ? variable : []));
  const vary = task.handler ? [...new Set([...given, ...named])] : given.slice();
  const policy = { ttl_ms: milliseconds(ttl, "cache.ttl"), version, vary: vary.length > 0 ? vary : undefined };
  if (version || typeof target === "string") return policy;
  if (!task.handler) {
    const problem = `the source of ${task.type} cannot be read, so its cached results will be reused after it changes`;
    warnOnce(consoleLogger, `${problem}; ${VERSION_ADVICE}`); // a builder has no logger of its own
  }
  return { ...policy, source_hash: hashWithClosure(task) };
}

/** Whether a handler's source names `inputs`, or passes its context to a function. The worker notices other reads. */
export function mayReadInputs(target: Target<never, unknown>): boolean {
  const source = typeof target === "string" ? "" : sourceOf(target);
  if (!source || /\binputs\b/.test(source)) return true;
  const [head = "", context] = /^[\w$\s]*\([^()]*,\s*([\w$]+)[\s,]*\)/.exec(source) ?? [];
  const passed = source.slice(head.length).matchAll(/[(,]\s*([\w$]+)\s*(?=[,)])/g);
  return [...passed].some(([, name]) => name === context);
}

/** The fields that lead from a plan's document to those of its sub-plans, and to the cache policies of their steps. */
const HOLDERS = ["steps", "sub_plans", "sub_plan", "document", "task", "cache"];

/**
 * What the digest of a child plan covers. It lacks the hashes of handlers, so that editing one does not change the
 * caller. It lacks `has_guarded_inputs`, because stored journals have digests without that flag.
 */
export function planForDigest<Value>(value: Value): Value {
  if (Array.isArray(value)) return value.map(planForDigest) as Value;
  if (!isRecord(value) || "toJSON" in value) return value;
  const { source_hash: _hash, has_guarded_inputs: _flag, ...copy } = value as Record<string, unknown>;
  for (const name of HOLDERS) if (name in copy) copy[name] = planForDigest(copy[name]);
  return copy as Value;
}
