// The policy of an app's workflow, for tests that run the machine without a worker.
import { type Policy, policyOf, type Trait } from "../../src/durable/machine/policy.js";

type Rows = Partial<Record<Trait, boolean>>;

const ROWS: Rows = {
  structured: true,
  strict: true,
};
/** The rows that each trait changes. The README in the repository's tests/transcripts explains the traits. */
const TRAITS: Record<string, Rows> = {
  replay_always: { replay_always: true },
  local: { local: true },
  dry: { dry: true },
  accepts_changed_arguments: { fail: true, strict: false },
  owns_children: { kept_limits: true },
  not_guarded: { unguarded: true },
  no_final_cancel: { structured: false },
  no_digests: { old_journal: true },
};

export function appPolicy(...traits: string[]): Policy {
  const unknown = traits.find((trait) => !TRAITS[trait]);
  if (unknown) throw new Error(`unknown trait: ${unknown}`);
  return policyOf(Object.assign({}, ROWS, ...traits.map((trait) => TRAITS[trait])));
}
