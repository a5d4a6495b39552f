// The names and options that release 2.0 has deleted, each with its upgrade step.
import { type HiveError, invalid } from "./errors.js";

const PLAN_FLAG = "remove it, because every plan is strict and has all checks";

const UPGRADE_STEPS = {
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
