// What an attempt finds wrong with its function.

/** The kinds that end the attempt. The others are warnings. */
const BUGS = [
  "ambiguous", "arguments", "foreign_key", "hidden_timer", "lazy_shield", "lost_signal", "lost_timer", "marker",
  "misread", "order", "outside", "prompt", "stray", "swapped", "unasked", "uncalled", "usage", "withdrawal",
] as const;

/** The kinds that only go to the task's log unless they are bugs, so a journal that passed a dry run still does. */
const REMARKS = [
  "hidden_error", // shielded work has failed, and the function may not have seen that
  "hidden_timer", // an unreferenced timer has fired during a call
  "leftover", // the function's end drops a signal, a cancel or unfinished work
  "lost_signal", // a wait that the function has left behind has taken a signal
  "misread", // the function would go on with a wrong idea of a signal, or of an entity's state
  "mutated", // a block has changed the arguments of its undo
  "order", // outside work or a guard has decided which of two equal calls came first
  "overrun", // a step has finished after its timeout
  "repeated", // ctx.first has started a thenable twice
  "withdrawal", // only an earlier attempt has canceled a call
] as const;

export type FindingKind = (typeof BUGS)[number] | (typeof REMARKS)[number] | "abandoned" | "shared_key" | "skipped";

/** The kinds that only warn once the task is canceled, so that the cancel reaches the function's cleanup. */
export const YIELD_TO_CANCEL: readonly FindingKind[] = [
  "hidden_timer",
  "lost_signal",
  "misread",
  "order",
  "prompt",
  "withdrawal",
];

/** A warning for the user, or a bug that ends the attempt. */
export interface Finding {
  readonly kind: FindingKind;
  readonly message: string;
  readonly isBug: boolean;
}

export function isBugKind(kind: FindingKind): boolean {
  return (BUGS as readonly FindingKind[]).includes(kind);
}

export function findingOf(kind: FindingKind, message: string): Finding {
  return { kind, message, isBug: isBugKind(kind) };
}

/** The bug of a function that does what no replay could repeat. */
export function misuse(message: string): Finding {
  return findingOf("usage", message);
}

/** Whether a finding only goes to the task's log. */
export function isRemark({ kind, isBug }: Finding): boolean {
  return !isBug && (REMARKS as readonly FindingKind[]).includes(kind);
}
