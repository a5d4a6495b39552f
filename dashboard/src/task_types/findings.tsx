// Says in words what is wrong with a task type.
import type { ComponentChildren } from "preact";
import { usePolled } from "../api/query";
import { queryOf } from "../api/request";
import type { TypeStats } from "../api/schema_types";
import type { TaskList } from "../api/types";
import { plural } from "../parts/text";
import { lastErrorOf, retryFilter } from "../task/retries";
import { figures, textOf } from "./figures";
import { usePeriod } from "./period";

/** Finding the error can take the node a long scan. */
const errorRefreshMs = 30_000;

function NewestError({ stats: { type, is_failing } }: { stats: TypeStats }) {
  const filter = is_failing ? { min_failures: 1 } : retryFilter;
  const task = usePolled<TaskList>(`/tasks${queryOf({ ...filter, type, newest_first: true, limit: 1 })}`, errorRefreshMs).data?.tasks[0];
  return task ? <small>{lastErrorOf(task)}</small> : null;
}

function regressionText({ current, previous, is_failing, is_slower }: TypeStats): string {
  const before = previous.attempts_failed ? ` (before: ${textOf(figures.failed, previous)})` : "";
  const failing = `failed ${textOf(figures.failed, current)} of its attempts${before}`;
  const slower = `took ${textOf(figures.run_p50, current)} instead of ${textOf(figures.run_p50, previous)}`;
  // A type also counts as failing while all its tasks wait out a long backoff.
  return [is_failing && current.attempts_failed && failing, is_slower && slower].filter(Boolean).join(" and ");
}

/** `subject` begins the sentence. With `isPartial`, the node has not counted all tasks that wait for a retry. */
export function Findings({ stats, subject, isPartial }: { stats: TypeStats; subject: ComponentChildren; isPartial: boolean }) {
  const { type, retrying, since_version } = stats;
  const period = usePeriod();
  const regression = regressionText(stats);
  return (
    <>
      {regression && (
        <>
          {subject} {regression} {since_version ? `since version ${since_version}` : `in the last ${period.name}`}.
          <br />
        </>
      )}
      {retrying > 0 && (
        <>
          {isPartial && "At least "}
          <a href={`tasks${queryOf({ ...retryFilter, type })}`}>{plural(retrying, regression ? "task" : `${type} task`)}</a> {retrying === 1 ? "is" : "are"} waiting for a retry.
        </>
      )}
      {(stats.is_failing || retrying > 0) && <NewestError stats={stats} />}
    </>
  );
}
