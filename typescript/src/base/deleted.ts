// The names and options that release 2.0 has deleted, each with its upgrade step.
import { type HiveError, invalid } from "./errors.js";

const PLAN_FLAG = "remove it, because every plan is strict and has all checks";

const UPGRADE_STEPS = {
  "task()": "write app.task(name, { prefix: false }, handler), or app.workflow if it has steps or waits",
  "workflow()": "write app.workflow(name, { prefix: false }, handler)",
  edition: "remove it, because every app behaves as edition 2028 did",
  onBug: "remove it, because a bug always parks a workflow",
  structured: "remove it, and clean up with ctx.undo or ctx.shield, because a cancel is always final",
  'onChange: "warn"': 'guard changes with ctx.changed, or accept changed arguments with onChange: "fail"',
  strict: PLAN_FLAG,
  is_strict: PLAN_FLAG,
  has_guarded_steps: PLAN_FLAG,
  has_hermetic_cache: PLAN_FLAG,
  has_guarded_inputs: PLAN_FLAG,
};

/** The error for a program that still uses this name or option. */
export function deleted(name: keyof typeof UPGRADE_STEPS): HiveError {
  return invalid(name, "was deleted in release 2.0", `${UPGRADE_STEPS[name]}; see docs/upgrade/2.0.md`);
}

/** Throws if one of these names of options was deleted. */
export function refuseDeleted(names: readonly string[]): void {
  for (const name of names) if (Object.hasOwn(UPGRADE_STEPS, name)) throw deleted(name as keyof typeof UPGRADE_STEPS);
}

/**
 * @deprecated Deleted. Use `app.task` with `{ prefix: false }`.
 * @hidden
 */
export function task(..._args: never[]): never {
  throw deleted("task()");
}

/**
 * @deprecated Deleted. Use `app.workflow` with `{ prefix: false }`.
 * @hidden
 */
export function workflow(..._args: never[]): never {
  throw deleted("workflow()");
}
