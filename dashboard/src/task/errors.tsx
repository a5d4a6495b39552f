// The errors of the tasks that match a filter, in the node's groups.
import { useQuery } from "../api/query";
import { queryOf } from "../api/request";
import type { ErrorGroup, TaskList } from "../api/types";
import { BulkActions, BulkWork } from "../pages/bulk";
import { DialogButton } from "../parts/form";
import { FailedPlans, TaskLink } from "../parts/links";
import { Missing } from "../parts/page";
import { count, plural, short, words } from "../parts/text";
import { Ago } from "../parts/time";
import { stateOfGroup } from "./lost_work";
import { needsOperator } from "./parking";
import { retryFilter } from "./retries";
import { RunRetriesButton } from "./run_now";

type Filter = Record<string, string>;

function Group({ group, fields }: { group: ErrorGroup; fields: Filter }) {
  const { retrying = 0, recovered = 0 } = group;
  const failed = group.count - retrying - recovered;
  const all: Filter = { ...fields, error_group: group.id };
  // A purge must not take the tasks that have completed since.
  const { with_retried, ...onlyFailed } = all;
  // The count includes tasks that the button does not select: running, parked and sleeping ones.
  const inBackoff = useQuery<TaskList>(
    retrying > 0 ? `/tasks${queryOf({ ...all, ...retryFilter, limit: 1 })}` : null,
  ).data;
  const canRunRetries = Boolean(inBackoff?.tasks.length || inBackoff?.next_page_token);
  const parked = { ...all, is_parked: "true" };
  const parkedRun = useQuery<TaskList>(retrying > 0 ? `/tasks${queryOf({ ...parked, limit: 1 })}` : null).data
    ?.tasks[0];
  // The node keeps the runs that need an operator in groups of their own.
  const unfinished = parkedRun && needsOperator(parkedRun) ? "waiting for an operator" : "being retried";
  const outcomes = Object.entries({ failed, [unfinished]: retrying, "completed after a retry": recovered }).filter(
    ([, tasks]) => tasks > 0,
  );
  return (
    <li>
      <b>{short(group.count)}</b>
      <div>
        <p class="message">{group.message || words(group.reason)}</p>
        {failed < group.count && <p>{outcomes.map(([outcome, tasks]) => `${count(tasks)} ${outcome}`).join(", ")}</p>}
        {group.plan_count > 0 && (
          <p>
            Failed <FailedPlans group={group} />
          </p>
        )}
        <p class="quiet">
          {!fields.type && `${group.type} · `}
          {words(group.reason)} · last seen <Ago at={group.last_at} /> · first seen <Ago at={group.first_at} />
        </p>
        <p class="actions">
          <a href={`tasks${queryOf({ ...all, state: with_retried ? undefined : stateOfGroup(group) })}`}>
            Show {group.count === 1 ? "task" : `all ${count(group.count)}`}
          </a>
          <TaskLink id={group.task_id}>Newest</TaskLink>
          {canRunRetries && <RunRetriesButton filter={all} />}
          {parkedRun && (
            <DialogButton label="Retry parked runs now" operation="StartBulkChange">
              {(close) => (
                <BulkWork action="retry" filter={parked} what="the parked runs with this error" onClose={close} />
              )}
            </DialogButton>
          )}
          {failed > 0 && (
            <BulkActions
              filter={onlyFailed}
              actions={["retry", "purge"]}
              isOne={failed === 1}
              what={`${plural(failed, failed < group.count ? "failed task" : "task")} with this error`}
            />
          )}
        </p>
      </div>
    </li>
  );
}

export function Errors({ fields, empty }: { fields: Filter; empty: string }) {
  const { data, problem } = useQuery<TaskList>(`/tasks${queryOf({ ...fields, with_error_groups: true, limit: 1 })}`);
  // Parked runs are listed even without the other tasks that are being retried.
  const ofParked = { ...fields, is_parked: "true", with_retried: "true" };
  const parked = useQuery<TaskList>(
    fields.with_retried ? null : `/tasks${queryOf({ ...ofParked, with_error_groups: true, limit: 1 })}`,
  ).data?.error_groups?.filter((one) => one.retrying);
  if (!data) return <Missing problem={problem} />;
  const groups = data.error_groups ?? [];
  return (
    <>
      {data.are_error_groups_partial && (
        <p class="quiet">These groups cover the newest 100,000 {fields.with_retried ? "tasks" : "failed tasks"}.</p>
      )}
      {groups.length === 0 && !parked?.length ? (
        <p class="empty">{empty}</p>
      ) : (
        <ul class="errors">
          {parked?.map((one) => (
            <Group key={`parked ${one.id}`} group={one} fields={ofParked} />
          ))}
          {groups.map((one) => (
            <Group key={one.id} group={one} fields={fields} />
          ))}
        </ul>
      )}
    </>
  );
}
