// The parts of a task that its page and a plan's step panel both show.
import type { ComponentChildren } from "preact";
import { mayNot } from "../api/caller";
import { useQuery } from "../api/query";
import { type Explanation, isFinal, type Task, type TaskStatus } from "../api/types";
import { RerunButton, ResolveButton, SignalButton } from "../journal/actions";
import { Action } from "../parts/actions";
import { ApprovalById } from "../parts/approval";
import { Files } from "../parts/files";
import { Sentence, typePath, WorkerLink } from "../parts/links";
import { Code, Facts, Json } from "../parts/page";
import { retentionText } from "../parts/retention";
import { pairs, plural, words, withoutEscapes } from "../parts/text";
import { Span, Time } from "../parts/time";
import { MoveRunButton } from "../versions/move";
import { withoutCommands } from "./advice";
import { LostWork } from "./lost_work";
import { Parking } from "./parking";
import { RunNowButton } from "./run_now";

/** Reads a task with everything that these sections need. */
export const useTask = (id?: string) =>
  useQuery<Task>(
    id ? `/tasks/${encodeURIComponent(id)}?with_payload=true&with_result=true&with_item_states=true` : null,
  );

/** Arrays and plans run nothing themselves. */
export const hasLog = ({ status }: Task) =>
  status.log_bytes > 0 || !(status.is_plan_parent || status.is_array || status.sub_plan);

export function TaskActions({
  task,
  onChange,
  children,
}: {
  task: Task;
  onChange: () => void;
  children: ComponentChildren;
}) {
  const { id, status } = task;
  const isOver = isFinal(status.state);
  const isFunction = status.journal !== undefined && !status.is_plan_parent;
  return (
    <>
      {status.state === "completed" && task.items && task.items.failed + task.items.canceled > 0 && (
        <Action
          isMain
          label="Retry failed items"
          operation="RetryTasks"
          path={`/tasks/${id}/retry`}
          done="Retrying failed items"
          onDone={onChange}
        />
      )}
      {(status.state === "failed" || status.state === "canceled") && (!status.plan_id || task.array_task_id) && (
        <Action
          isMain
          label="Retry"
          operation="RetryTasks"
          path={`/tasks/${id}/retry`}
          done="Task requeued"
          onDone={onChange}
        />
      )}
      {status.state === "failed" && status.plan_id && task.step_name && !task.array_task_id && (
        <ResolveButton id={status.plan_id} step={task.step_name} onDone={onChange} />
      )}
      <RunNowButton task={task} onDone={onChange} />
      {isOver && isFunction && !status.plan_id && <RerunButton id={id} />}
      {children}
      {isFunction && status.state !== "completed" && status.state !== "skipped" && (
        <MoveRunButton task={task} onDone={onChange} />
      )}
      {!isOver && isFunction && <SignalButton id={id} onDone={onChange} />}
      {status.reason === "waits_for_signal" && status.plan_id && <SignalButton id={status.plan_id} onDone={onChange} />}
      {!isOver && (
        <Action
          label="Cancel"
          operation="CancelTasks"
          path={`/tasks/${id}/cancel`}
          done="Cancellation requested"
          onDone={onChange}
          ask={
            isFunction
              ? "The function will be told to stop, and gets time to undo its work."
              : status.worker_id
                ? "The worker will be asked to stop the task."
                : "The task will not run."
          }
        />
      )}
    </>
  );
}

function Why({ id }: { id: string }) {
  const why = useQuery<Explanation>(`/tasks/${id}/explain`).data;
  if (!why) return null;
  const details = why.details.map(withoutCommands).filter(Boolean);
  return (
    <section class="why" aria-label="Explanation">
      <p>
        <Sentence text={withoutCommands(why.summary)} />
      </p>
      {details.length > 0 && (
        <ul>
          {details.map((one) => (
            <li key={one}>
              <Sentence text={one} />
            </li>
          ))}
        </ul>
      )}
      {why.expressions.map((one) => (
        <p key={one.field}>
          {one.field}: <code>{one.expression}</code>{" "}
          {one.value ? `is ${one.value}` : `cannot be evaluated: ${one.failure}`}
        </p>
      ))}
    </section>
  );
}

/** A process that is a script alone is read as one. */
function scriptOf(payload: string): string | undefined {
  const fields = JSON.parse(payload) as Record<string, unknown> | null;
  const isAlone = typeof fields === "object" && fields !== null && Object.keys(fields).length === 1;
  return isAlone && typeof fields.script === "string" ? JSON.stringify(fields.script) : undefined;
}

/** Why the task waits or has failed, and how far it is. */
export function Situation({ task, onChange }: { task: Task; onChange: () => void }) {
  const { id, status } = task;
  const isOver = isFinal(status.state);
  return (
    <>
      {status.reason === "waits_for_approval" && status.plan_id && (
        <ApprovalById id={id} plan={status.plan_id} onDone={onChange} />
      )}
      <Parking task={task} onChange={onChange} />
      <LostWork task={task} />
      {!isOver && status.reason !== "parked" && <Why id={id} />}
      {status.state === "failed" && <p class="problem">{status.reason_text || words(status.reason)}</p>}
      {status.progress_ppm > 0 && !isOver && (
        <p>
          <progress max={1_000_000} value={status.progress_ppm} aria-label="Progress" />{" "}
          {(status.progress_ppm / 10_000).toFixed(0)} % {status.progress_message}
        </p>
      )}
    </>
  );
}

export function Traceback({ task: { status } }: { task: Task }) {
  if (!status.error?.traceback || status.state === "completed") return null;
  return (
    <section>
      <h2>
        {status.error.type ?? "Error"} in attempt {status.error.attempt}
      </h2>
      <Code text={withoutEscapes(status.error.traceback)} />
    </section>
  );
}

/** The tries of a parked run do not count against the maximum, so a function can exceed it. */
function attemptsText({ attempt, journal, parent }: TaskStatus, most = 0): string {
  const made = attempt - (journal?.wakings ?? 0);
  return parent?.is_persistent || (journal && (journal.parking || made > most)) ? String(made) : `${made} of ${most}`;
}

export function Details({ task: { spec, status } }: { task: Task }) {
  return (
    <Facts
      facts={[
        ["Type", spec.type && <a href={typePath(spec.type)}>{spec.type}</a>],
        ["Version", status.run?.version],
        ["Stage", status.stage],
        ["Queue", spec.queue ?? "default"],
        ["Priority", spec.priority || undefined],
        [
          "Created",
          <>
            <Time at={status.created_at} /> {status.created_by && `by ${status.created_by}`}
          </>,
        ],
        ["Started by", status.keyed?.is_started_by_signal && "a signal"],
        ["Unique key", status.keyed && spec.unique?.key],
        ["Updated", status.updated_at && <Time at={status.updated_at} />],
        [
          "Duration",
          !status.is_array && status.started_at && <Span from={status.started_at} to={status.finished_at} />,
        ],
        ["Worker", status.worker_id && <WorkerLink id={status.worker_id} />],
        ["Required capabilities", spec.required_capabilities.join(", ")],
        [
          "Limits",
          spec.limits.length > 0 &&
            spec.limits.map((one) => (
              <a
                key={one.name + one.key}
                href={mayNot("GetLimit") ? undefined : `limits/${encodeURIComponent(one.name)}`}
              >{`${one.name}${one.key ? `:${one.key}` : ""} `}</a>
            )),
        ],
        ["Retention", retentionText(spec.retention)],
        ["Labels", pairs(spec.labels)],
        ["Annotations", pairs(status.annotations)],
        ["Attempts", !status.is_array && spec.retry && attemptsText(status, spec.retry.max_attempts)],
        ["Resumed", status.journal && status.journal.wakings > 0 && plural(status.journal.wakings, "time")],
        [
          "Not stored in the cache",
          status.cache?.has_other_source
            ? "The worker's function has other source code"
            : status.cache?.has_changed_needs
              ? "A dependency was retried meanwhile"
              : undefined,
        ],
        ["Changed since the cached run", status.cache?.changed?.join(", ")],
      ]}
    />
  );
}

export function Payload({ task }: { task: Task }) {
  const { spec } = task;
  return (
    <>
      {task.item !== undefined && <Json text={`{"item":${task.item}}`} />}
      {spec.payload === undefined ? <p class="empty">None</p> : <Json text={scriptOf(spec.payload) ?? spec.payload} />}
    </>
  );
}

export function TaskFiles({ task }: { task: Task }) {
  const { spec } = task;
  return (
    <>
      <Files
        title="Input files"
        files={[
          ...(spec.input_files ?? []).map(({ path, file }) => ({ name: path, file })),
          ...(spec.files ?? []).map((file) => ({ file })),
        ]}
      />
      <Files title="Output files" files={task.result?.files ?? []} />
    </>
  );
}
