// What the options of a function, a run and a worker mean. The rest of the runtime never reads an option.
import { CHANGES, type Finding, type FindingKind } from "./findings.js";

/**
 * The policy of a workflow on a worker, without any trait. All behaviors that depend on the same rows share one field.
 * docs/internals/workflow-policies.md lists them.
 */
const PLAIN = {
  /** The kinds of finding that end the attempt. The others are warnings. */
  bugs: [
    "foreign_key", "hidden_timer", "lazy_shield", "lost_signal", "misread", "missed_wait", "order", "prompt", "stall",
    "stray", "uncalled", "usage", "withdrawal",
  ] as readonly FindingKind[],
  /** The function owns its calls and branches, the task's cancel is final, and a restart lets cleanup run. */
  isStructured: false,
  /** Every recorded entry must be asked for, also before a return, a restart or a final failure. */
  isStrict: false,
  /** The journal began outside an app, so its code may have gone on where an app's calls throw. */
  predatesEdition: false,

  /** Entries have digests and positions. Otherwise calls are matched by their count. */
  hasDigests: true,
  /** Each step has an entry before its body runs, so that changed code cannot overlook a lost one. */
  opensSteps: false,
  /** A structured function's end also cancels and awaits the children, which would outlast its limits or key. */
  ownsChildren: false,
  /** A timer outside steps may be a deadline, so new calls do not wait for it. */
  allowsDeadlines: true,
  /** The output of a schema is recorded, so that a replay gets the same. */
  keepsValues: true,

  hasNode: true,
  /** Work really runs, but without a node, so a function that only waits stays in memory. */
  isLocal: false,
  /** A function that only waits may keep its slot for a moment. */
  lingers: true,
  /** An entity that is suspended between two messages stays in memory, and the next attempt continues it. */
  keepsEntities: true,
  /** New results are withheld, so that only a replay receives them. */
  replaysAlways: false,
  /** New work starts. Otherwise it ends the attempt, as in a dry run, which judges the code and not the run's state. */
  startsWork: true,
};

/** How one attempt behaves. */
export type Policy = Readonly<typeof PLAIN>;

/** What each trait changes. A later row overrides an earlier one, except that bugs add up. */
const ROWS = {
  structured: { bugs: ["lost_timer"], allowsDeadlines: false, isStructured: true, opensSteps: true },
  fail: { bugs: CHANGES, allowsDeadlines: false },
  strict: {
    bugs: [...CHANGES, "arguments", "outside"],
    allowsDeadlines: false,
    isStrict: true,
    opensSteps: true,
  },
  limits: { lingers: false },
  kept_limits: { ownsChildren: true },
  serial_key: { ownsChildren: true },
  replay_always: { keepsEntities: false, lingers: false, replaysAlways: true },
  unguarded: { predatesEdition: true },
  old_journal: { hasDigests: false, keepsValues: false },
  local: { hasNode: false, isLocal: true, keepsEntities: false, lingers: false },
  dry: { hasNode: false, keepsEntities: false, lingers: false, startsWork: false },
} satisfies Record<string, Partial<Policy>>;

export type Trait = keyof typeof ROWS;

const TRAITS = Object.keys(ROWS) as Trait[];
const policies = new Map<string, Policy>();

/** The policy with these rows of the table. Equal traits give the same object. */
export function policyOf(traits: Partial<Record<Trait, boolean>>): Policy {
  const chosen = TRAITS.filter((trait) => traits[trait]);
  const known = policies.get(chosen.join());
  if (known) return known;
  const policy = { ...PLAIN };
  for (const trait of chosen) {
    const row: Partial<Policy> = ROWS[trait];
    Object.assign(policy, row, { bugs: policy.bugs.concat(row.bugs ?? []) });
  }
  policies.set(chosen.join(), policy);
  return policy;
}

/** A finding of this kind. The policy decides whether it is a bug or a warning. */
export function findingOf(policy: Policy, kind: FindingKind, message: string): Finding {
  return { kind, message, isBug: policy.bugs.includes(kind) };
}

/** Like {@link findingOf}, for a sign of changed code. A warning also says which option would stop the run. */
export function changeFinding(policy: Policy, kind: FindingKind, message: string): Finding {
  const advice = 'with onChange: "strict", which is the default, the run would stop here';
  return findingOf(policy, kind, policy.bugs.includes(kind) ? message : `${message}; ${advice}`);
}
