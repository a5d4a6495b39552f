import { inspect } from "node:util";
import { invalid } from "./errors.js";

/** Milliseconds, or a number with a unit, such as `"30s"` or `"7d"`. */
export type Duration = number | `${number}${"ms" | "s" | "m" | "h" | "d"}`;

const UNIT_MS: Record<string, number> = { ms: 1, s: 1000, m: 60_000, h: 3_600_000, d: 86_400_000 };

/** Whole milliseconds. Rounds up, because 0 often means "no limit". */
export function milliseconds(duration: Duration, field: string): number;
export function milliseconds(duration: Duration | undefined, field: string): number | undefined;
export function milliseconds(duration: Duration | undefined, field: string): number | undefined {
  if (duration === undefined) return undefined;
  const [, amount, unit = ""] = (typeof duration === "string" && /^([\d.]+)([a-z]+)$/.exec(duration)) || [];
  const ms = typeof duration === "number" ? duration : Number(amount) * (UNIT_MS[unit] ?? Number.NaN);
  if (!(ms >= 0 && ms <= Number.MAX_SAFE_INTEGER)) {
    throw invalid(field, `must be milliseconds from 0, or a text such as "30s", got ${inspect(duration)}`);
  }
  return Math.max(Math.ceil(ms - 1e-6), 0); // 1.1 * 1000 is slightly more than 1100
}

/** Like setTimeout, but a delay of over 24 days does not fire at once. Returns a function that clears the timer. */
export function startTimer(ms: number, callback: () => void): () => void {
  const longest = 2 ** 31 - 1;
  let timer: NodeJS.Timeout;
  const arm = (left: number) => {
    timer = left > longest ? setTimeout(arm, longest, left - longest) : setTimeout(callback, left);
  };
  arm(ms);
  return () => clearTimeout(timer);
}
