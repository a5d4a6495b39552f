// What the options of a function, a run and a worker mean. The rest of the runtime never reads an option.
import { finalFailure } from "../../reports/failures.js";
import type { Body } from "../../reports/reporter.js";
import { CHANGES, type Finding, type FindingKind } from "./findings.js";

/** The policy of a plain task on a worker. */
const PLAIN = {
  /** The kinds of finding that end the attempt. The others are warnings. */
  bugs: ["missed_wait", "usage"] as readonly FindingKind[],
  /** A bug parks the task instead of failing it. */
  parks: false,

  /** Entries have digests and positions. Otherwise calls are matched by their count. */
  hasDigests: true,
  /** Recorded results go before deferred calls are matched, so that all other calls claim their entries first. */
  deliversBeforeMatching: false,
  /** A return, a restart or a final failure is a bug while entries are unasked. */
  checksEnd: false,
  /** Each step has an entry before its body runs, so that changed code cannot overlook a lost one. */
  opensSteps: false,
  /** All guards of one name have one answer in a journal, or in one message of an entity. */
  keepsGuardAnswers: false,

  /** After the task's cancel only shielded calls start, and the run ends as canceled. */
  cancelIsFinal: false,
  /** The function's end awaits or cancels its steps and branches, and takes over their errors. */
  ownsWork: false,
  /** Such an end also cancels and awaits the children, which would outlast the run's limits. */
  ownsChildren: false,
  /** A return awaits the children and requests that nobody has awaited, as it does such steps. */
  awaitsChildren: false,
  /** The runtime sees `Promise.race` and its relatives, and so knows which branches the function has given up. */
  followsJoins: false,
  /** A canceled run counts as a failed cleanup if it has asked for more work outside a shield. */
  reportsSkippedCleanup: false,
  /** Calls go on during a restart, but only shielded waits take signals. */
  restartCleansUp: false,

  /** A timer outside steps may be a deadline, so new calls do not wait for it. */
  allowsDeadlines: true,
  /** Decisions wait briefly for open resources that the function may be waiting for. */
  awaitsUnknownWork: true,
  /** So does a suspension, even if nothing shows that the resource is in use. */
  suspensionAwaitsUnknown: false,
  /** How long outside work may take. */
  outsideMs: 10_000,
  /** The attempt ends without a function that neither makes nor awaits a call for that long. */
  abandonsStalls: false,
  /** Reading `ctx.stepKey` outside a step is an error. */
  needsStepForKey: false,
  /** Creating a task or sending a signal outside a step is a bug. */
  needsStepForCreates: false,
  /** A sleep without a time is an error. */
  needsSleepTime: false,
  /** A wait with a negative duration is due at once. Otherwise it is an error. */
  allowsOverdue: false,
  /** A call that would silently do something else than it seems to is an error. */
  refusesMisuse: false,
  /** `ctx.signal` throws at its timeout, unless it has a default. */
  signalTimeoutRaises: false,
  /** The journal began outside an app, so its code may have gone on where an app's calls throw. */
  predatesEdition: false,

  /** The function's declared options also hold for a task that was created without them. */
  heedsDeclared: false,
  /** The tries of a step for which nobody has chosen a number. 0: as many as the task has attempts. */
  stepAttempts: 0,
  /** A step with one try fails if an earlier attempt has left it open. */
  runsSingleOnce: false,
  /** An undo step is retried without limit. */
  undoPersists: false,
  /** The value of a step that has noticed its stop or timeout may be partial, and does not count. */
  dropsStoppedValues: false,
  /** The output of a schema is recorded, so that a replay gets the same. */
  keepsValues: false,

  hasNode: true,
  /** The node takes shields, withdrawals, sends and parking. */
  hasLevel: true,
  /** The node takes undos, and messages between runs. */
  hasUndo: true,
  /** A function that only waits may keep its slot for a moment. */
  lingers: true,
  /** An entity that is suspended between two messages stays in memory, and the next attempt continues it. */
  keepsEntities: false,
  /** New results are withheld, so that only a replay receives them. */
  replaysAlways: false,
  /** Otherwise new work ends the attempt. */
  startsWork: true,
  /** Otherwise a function that only waits stays in memory. */
  suspends: true,
  /** An entity may restart early to keep its replays short. */
  avoidsReplays: true,
  /** Otherwise only the code is judged, and not the state of its run. */
  warnsOfState: true,
};

/** How one attempt behaves. */
export type Policy = Readonly<typeof PLAIN>;

/** What each trait changes. A later row overrides an earlier one, except that bugs add up. */
const ROWS = {
  workflow: { needsSleepTime: true, needsStepForCreates: true, needsStepForKey: true },
  structured: {
    bugs: ["lost_timer"],
    allowsDeadlines: false,
    cancelIsFinal: true,
    opensSteps: true,
    ownsWork: true,
    restartCleansUp: true,
  },
  warn: {},
  fail: { bugs: CHANGES, allowsDeadlines: false },
  strict: {
    bugs: [...CHANGES, "arguments", "outside", "stall"],
    abandonsStalls: true,
    allowsDeadlines: false,
    checksEnd: true,
    deliversBeforeMatching: true,
    opensSteps: true,
    outsideMs: 60_000,
  },
  edition: {
    bugs: [
      "foreign_key", "hidden_timer", "lazy_shield", "lost_signal", "order", "prompt", "stray", "uncalled", "withdrawal",
    ],
    allowsOverdue: true,
    awaitsChildren: true,
    dropsStoppedValues: true,
    followsJoins: true,
    heedsDeclared: true,
    keepsEntities: true,
    keepsGuardAnswers: true,
    keepsValues: true,
    refusesMisuse: true,
    reportsSkippedCleanup: true,
    runsSingleOnce: true,
    signalTimeoutRaises: true,
    stepAttempts: 10,
    suspensionAwaitsUnknown: true,
    undoPersists: true,
  },
  app_workflow: { bugs: ["stall"], abandonsStalls: true, outsideMs: 60_000 },
  parks: { parks: true },
  limits: { lingers: false },
  kept_limits: { ownsChildren: true },
  replay_always: { avoidsReplays: false, keepsEntities: false, lingers: false, replaysAlways: true },
  unguarded: { predatesEdition: true },
  old_journal: { hasDigests: false, keepsValues: false },
  level_21: { hasUndo: false },
  old_node: {
    hasLevel: false,
    hasUndo: false,
    keepsEntities: false,
    keepsValues: false,
    opensSteps: false,
    parks: false,
  },
  local: {
    avoidsReplays: false,
    awaitsUnknownWork: false,
    hasNode: false,
    keepsEntities: false,
    lingers: false,
    suspends: false,
  },
  dry: {
    abandonsStalls: true,
    avoidsReplays: false,
    hasNode: false,
    keepsEntities: false,
    lingers: false,
    startsWork: false,
    warnsOfState: false,
  },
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

/** A bug or a warning, as the policy has it. */
export function findingOf(policy: Policy, kind: FindingKind, message: string): Finding {
  return { kind, message, isBug: policy.bugs.includes(kind) };
}

/** The same for a sign of changed code. */
export function changeFinding(policy: Policy, kind: FindingKind, message: string): Finding {
  const advice = 'with onChange: "strict", the default of workflow(), the run would stop here';
  return findingOf(policy, kind, policy.bugs.includes(kind) ? message : `${message}; ${advice}`);
}

export function bugReport(policy: Policy, message: string): Body {
  return policy.parks ? { parked: finalFailure(message) } : { failed: finalFailure(message) };
}
