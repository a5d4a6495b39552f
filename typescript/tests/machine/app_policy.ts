// The policy of a workflow, for tests that run the machine without a worker.
import type { Policy } from "../../src/durable/machine/policy.js";

const USUAL: Policy = {
  mode: "worker",
  acceptsChangedArguments: false,
  ownsChildren: false,
  lingers: true,
  hasDigests: true,
  isGuarded: true,
  hasFinalCancel: true,
};
/** What each trait changes. The README in the repository's tests/transcripts explains the traits. */
const TRAITS: Record<string, Partial<Policy>> = {
  replay_always: { mode: "replay_always", lingers: false },
  local: { mode: "local", lingers: false },
  dry: { mode: "dry", lingers: false },
  accepts_changed_arguments: { acceptsChangedArguments: true },
  owns_children: { ownsChildren: true },
  not_guarded: { isGuarded: false },
  no_final_cancel: { hasFinalCancel: false },
  no_digests: { hasDigests: false },
};

export function appPolicy(...traits: string[]): Policy {
  const unknown = traits.find((trait) => !TRAITS[trait]);
  if (unknown) throw new Error(`unknown trait: ${unknown}`);
  return Object.assign({}, USUAL, ...traits.map((trait) => TRAITS[trait]));
}
