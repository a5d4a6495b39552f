// What an attempt finds wrong with its function.

export const CHANGES = ["unasked", "marker", "swapped", "ambiguous", "lost_timer"] as const;

export type FindingKind =
  | (typeof CHANGES)[number]
  | "arguments"
  | "missed_wait"
  | "outside"
  | "skipped"
  | "stall"
  | "usage";

/** A warning for the user, or a bug that ends the attempt. */
export interface Finding {
  readonly kind: FindingKind;
  readonly message: string;
  readonly isBug: boolean;
}

/** The function does what no replay could repeat. */
export function misuse(message: string): Finding {
  return { kind: "usage", message, isBug: true };
}
