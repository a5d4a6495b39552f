import { inspect } from "node:util";
import { invalid } from "./errors.js";

type Part<Unit extends string> = "" | `${number}${Unit}`;

/** Milliseconds, or a text as in plan files, such as `"30s"`, `"1.5h"` or `"1m30s"`. Larger units come first. */
export type Duration = number | "0" | Exclude<`${Part<"d">}${Part<"h">}${Part<"m">}${Part<"s">}${Part<"ms">}`, "">;

/** A duration for an app and its functions: a text with a unit, such as `"30s"` or `` `${days}d` ``, or 0. */
export type DurationText = Exclude<Duration, number> | 0;

/** The same options, whose durations have the type `Time`. */
export type WithUnits<Options, Time = DurationText> = {
  [Name in keyof Options]: Name extends DurationOption ? Time | Exclude<Options[Name], Duration> : Options[Name];
};

/** Each of these is a duration wherever it is an option. */
export const DURATION_OPTIONS = [
  "backoff", "backoffMax", "delay", "queueTimeout", "runTimeout", "totalTimeout", "submitTimeout", "timeout", "grace",
  "lifetime", "idle", "maxWait", "quiet", "ttl", "drainTimeout", "idleExit",
] as const;
type DurationOption = (typeof DURATION_OPTIONS)[number];

const UNIT_MS = { d: 86_400_000, h: 3_600_000, m: 60_000, s: 1000, ms: 1 };
const PARTS = Object.keys(UNIT_MS).map((unit) => `(?:([\\d.]+)${unit} ?)?`);
const TEXT = new RegExp(`^${PARTS.join("")}(?<=[a-z])$`);

/** NaN if the text is no duration. The syntax is that of `parse_duration_ms` in base/duration.cpp. */
function parse(text: string): number {
  if (text === "0") return 0;
  const amounts = TEXT.exec(text)?.slice(1);
  if (!amounts) return Number.NaN;
  return Object.values(UNIT_MS).reduce((sum, unitMs, index) => sum + Number(amounts[index] ?? 0) * unitMs, 0);
}

/** Whole milliseconds. Rounds up, because 0 often means "no limit". */
export function milliseconds(duration: Duration, field: string): number;
export function milliseconds(duration: Duration | undefined, field: string): number | undefined;
export function milliseconds(duration: Duration | undefined, field: string): number | undefined {
  if (duration === undefined) return undefined;
  const ms = typeof duration === "string" ? parse(duration) : duration;
  if (!(typeof ms === "number" && ms >= 0 && ms <= Number.MAX_SAFE_INTEGER)) {
    const problem = `must be milliseconds from 0, or a text such as "30s" or "1h30m", got ${inspect(duration)}`;
    const isNegative = (typeof ms === "number" && ms < 0) || atLeastZero(duration) === 0;
    throw invalid(field, problem, isNegative ? "a duration cannot be negative" : undefined);
  }
  return Math.max(Math.ceil(ms - 1e-6), 0); // 1.1 * 1000 is slightly more than 1100
}

/** Turns a negative duration into 0, and returns anything else as it is. */
export function atLeastZero<Given>(duration: Given): Given | 0 {
  return typeof duration === "string" && duration.startsWith("-") && parse(duration.slice(1)) >= 0 ? 0 : duration;
}

/** An app refuses a bare number, because it means milliseconds here and seconds in Python. */
export function requireUnit(duration: unknown, field: string): void {
  if (typeof duration !== "number" || duration === 0) return;
  throw invalid(field, "needs a unit", `write "${duration}s" or "${duration}ms"`);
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
