// The figures of a task type, which its row, its cards and its charts share.
import type { TypeFigures, TypeStats } from "../api/schema_types";
import { duration, short } from "../parts/text";

export interface Figure {
  name: string;
  /** Null if the span has no attempt to measure. */
  valueIn: (span?: TypeFigures) => number | null;
  format: (value: number) => string;
  /** Whether the node has flagged the type for this figure. */
  isBad?: (stats: TypeStats) => boolean;
}

/** Rounds to whole percent, but never to none or all. */
export function percent(share: number): string {
  if (share > 0 && share < 0.01) return "<1%";
  if (share > 0.99 && share < 1) return ">99%";
  return `${Math.round(share * 100)}%`;
}

const perMinute = (value: number): string => `${value < 10 ? Number(value.toPrecision(2)) : short(value)}/min`;

const rateOf = (name: string, key: "attempts_failed" | "started"): Figure => ({
  name,
  valueIn: (span) => (span?.covered_ms ? (span[key] * 60_000) / span.covered_ms : null),
  format: perMinute,
});

/** The percentile for which the node has marked a type as slower. The thresholds are those of metrics/type_activity.cpp. */
const slowerKeyOf = ({ current, previous }: TypeStats): string =>
  current.run_p50_ms >= Math.max(3 * previous.run_p50_ms, previous.run_p50_ms + 100) ? "run_p50_ms" : "run_p95_ms";

const runTime = (name: string, key: "run_p50_ms" | "run_p95_ms"): Figure => ({
  name,
  valueIn: (span) => (span && span.attempts_ended > span.attempts_failed ? span[key] : null),
  format: duration,
  isBad: (stats) => stats.is_slower && slowerKeyOf(stats) === key,
});

const waitTime = (name: string, key: "wait_p50_ms" | "wait_p95_ms"): Figure => ({
  name,
  valueIn: (span) => (span?.started ? span[key] : null),
  format: duration,
  isBad: (stats) => stats.waits_longer && key === "wait_p50_ms",
});

const failedShare: Figure = {
  name: "Failed",
  valueIn: (span) => (span?.attempts_ended ? span.attempts_failed / span.attempts_ended : null),
  format: percent,
  isBad: (stats) => stats.is_failing,
};

/** In the order of the table's columns. */
export const figures = {
  rate: rateOf("Attempts", "started"),
  failed: failedShare,
  run_p50: runTime("Run p50", "run_p50_ms"),
  run_p95: runTime("Run p95", "run_p95_ms"),
  wait_p50: waitTime("Wait p50", "wait_p50_ms"),
  wait_p95: waitTime("Wait p95", "wait_p95_ms"),
};

export const failureRate = rateOf("Failed attempts", "attempts_failed");

/** The figure of a span as text, or undefined if it has none. */
export function textOf(figure: Figure, span?: TypeFigures): string | undefined {
  const value = figure.valueIn(span);
  return value === null ? undefined : figure.format(value);
}

/** "3 h". */
function roughly(ms: number): string {
  const unitMs = [3_600_000, 60_000].find((one) => ms >= 2 * one) ?? 1_000;
  return duration(Math.floor(ms / unitMs) * unitMs);
}

/** The time that a type's current figures cover: "last 15 m". */
export const periodOf = ({ current }: TypeStats): string => `last ${roughly(current.covered_ms)}`;

/** The time that they are compared with: "on v1", "5 h ago", or "before v2" if it had no single version. */
export function baselineOf({ current, previous, since_version, versions }: TypeStats): string {
  const next = versions.findIndex((one) => Date.parse(one.first_seen_at) > Date.parse(previous.begin_at));
  if (next > 0 && versions[next].version === since_version) return `on ${versions[next - 1].version}`;
  if (since_version) return `before ${since_version}`;
  return `${roughly(Date.parse(current.begin_at) + current.covered_ms - Date.parse(previous.begin_at))} ago`;
}

/** What is wrong with a type, worst first. Each word is also a class of the style sheet. */
export function flagsOf(stats?: TypeStats): string[] {
  const flags = {
    hanging: stats?.hanging,
    failing: stats?.is_failing,
    stopped: stats?.stopped_ms,
    slower: stats?.is_slower,
    waits_longer: stats?.waits_longer,
    retrying: stats?.retrying,
  };
  return Object.entries(flags).flatMap(([word, applies]) => (applies ? word : []));
}

/** Whether the baseline had more than half of today's share of failures. Such a type ranks below the regressions. */
const hasFailedAlike = ({ current, previous }: TypeStats): boolean =>
  2 * (failedShare.valueIn(previous) ?? 0) > (failedShare.valueIn(current) ?? 0);

/** Higher for a type with more affected attempts. An occasional retry is normal, so it counts least. A hang blocks slots, so it counts most. */
export function urgencyOf(stats?: TypeStats): number {
  if (stats?.hanging) return Number.MAX_SAFE_INTEGER;
  if (stats?.is_slower) return stats.current.attempts_ended;
  if (stats?.is_failing) return hasFailedAlike(stats) ? 2 : stats.current.attempts_failed;
  if (stats?.stopped_ms) return Math.max(stats.previous.started, 2);
  if (stats?.waits_longer) return stats.current.started;
  return stats?.retrying ? 1 : 0;
}
