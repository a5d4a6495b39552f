// Says in words what is wrong with a task type.
import type { ComponentChildren } from "preact";
import { usePolled } from "../api/query";
import { queryOf } from "../api/request";
import type { TypeStats } from "../api/schema_types";
import type { TaskList } from "../api/types";
import { duration, plural } from "../parts/text";
import { Ago } from "../parts/time";
import { lastErrorOf, retryFilter } from "../task/retries";
import { baselineOf, type Figure, figures, periodOf, textOf } from "./figures";

/** Finding the error can take the node a long scan. */
const errorRefreshMs = 30_000;

function NewestError({ stats: { type, is_failing, last_failed_at } }: { stats: TypeStats }) {
  const filter = is_failing ? { min_failures: 1 } : retryFilter;
  const task = usePolled<TaskList>(
    `/tasks${queryOf({ ...filter, type, newest_first: true, limit: 1 })}`,
    errorRefreshMs,
  ).data?.tasks[0];
  return (
    <small>
      {is_failing && (
        <>
          Last failed <Ago at={last_failed_at} />.{" "}
        </>
      )}
      {task && <span>{lastErrorOf(task)}</span>}
    </small>
  );
}

/** "failed 67% of its attempts in the last 15 m". Empty unless the type is failing, is slower or waits longer. */
export function regressionText(stats: TypeStats): string {
  const claims: [Figure, string][] = [
    [figures.failed, `failed ${textOf(figures.failed, stats.current)} of its attempts`],
    [figures.run_p50, `took ${textOf(figures.run_p50, stats.current)}`],
    [figures.run_p95, `had a p95 of ${textOf(figures.run_p95, stats.current)}`],
    [figures.wait_p50, `waited ${textOf(figures.wait_p50, stats.current)} for a worker`],
  ];
  const made = claims.filter(([figure]) => figure.isBad?.(stats));
  if (made.length === 0) return "";
  const before = made.flatMap(([figure]) => textOf(figure, stats.previous) ?? []).join(" and ");
  return `${made.map(([, text]) => text).join(" and ")} in the ${periodOf(stats)}${before && ` (${baselineOf(stats)}: ${before})`}`;
}

interface FindingsProps {
  stats: TypeStats;
  /** Begins the first sentence. */
  subject: ComponentChildren;
  /** How many of the type's tasks have failed for good in the last hour. */
  failed?: number;
}

export function Findings({ stats, subject, failed = 0 }: FindingsProps) {
  const { type, retrying, hanging } = stats;
  const regression = regressionText(stats);
  return (
    <>
      {hanging > 0 && (
        <>
          {subject} has{" "}
          <a href={`tasks${queryOf({ type, state: "running", order: "oldest" })}`}>{plural(hanging, "attempt")}</a>{" "}
          running for up to {duration(stats.hanging_ms)}
          {stats.longest_run_ms > 0 && ` (longest earlier run: ${duration(stats.longest_run_ms)})`}.{" "}
        </>
      )}
      {stats.stopped_ms > 0 && (
        <>
          {subject} has had no attempt for {duration(stats.stopped_ms)}
          {stats.current.started === 0 && ` (before: ${textOf(figures.rate, stats.previous)})`}.{" "}
        </>
      )}
      {regression && (
        <>
          {subject} {regression}.{" "}
        </>
      )}
      {failed > 0 && (
        <>
          <a href={`tasks${queryOf({ type, view: "errors", finished_after: "1h" })}`}>{plural(failed, "task")}</a>{" "}
          failed for good in 1 h.{" "}
        </>
      )}
      {retrying > 0 && (
        <>
          <a href={`tasks${queryOf({ ...retryFilter, type })}`}>
            {plural(retrying, regression ? "task" : `${type} task`)}
          </a>{" "}
          {retrying === 1 ? "is" : "are"} waiting for a retry.
        </>
      )}
      {(stats.is_failing || retrying > 0) && <NewestError stats={stats} />}
    </>
  );
}
