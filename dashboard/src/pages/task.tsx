import { useEffect, useRef, useState } from "preact/hooks";
import { isSeen, link, now } from "../api/live";
import { useQuery } from "../api/query";
import { Problem, send } from "../api/request";
import { isFinal, type Explanation, type PastAttempt, type Task, type TaskStatus } from "../api/types";
import { RerunButton, SignalButton } from "../journal/actions";
import { Journal } from "../journal/journal";
import { Action } from "../parts/actions";
import { ApprovalById } from "../parts/approval";
import { Files } from "../parts/files";
import { Items } from "../parts/items";
import { Facts, Json, Missing, Page } from "../parts/page";
import { Sentence, TaskLink, WorkerLink } from "../parts/links";
import { TaskRelatives } from "../parts/relatives";
import { State } from "../parts/state";
import { bytes, duration, pairs, plainText, plural, words } from "../parts/text";
import { Ago, Span } from "../parts/time";
import { StepRerunButton } from "../runs/rerun";

const logCharactersMax = 1_000_000;

/** The output as it is written; of a very long one the end. */
function Log({ id, status }: { id: string; status: TaskStatus }) {
  const [text, setText] = useState("");
  const [failure, setFailure] = useState("");
  const [tries, setTries] = useState(0);
  const known = useRef({ offset: Math.max(0, status.log_bytes - logCharactersMax), text: "", decoder: new TextDecoder() });
  const box = useRef<HTMLPreElement>(null);
  const isAtEnd = useRef(true);
  // A browser opens six connections to a node: only what is written and looked at keeps one.
  const isOn = isSeen.value && link.value.state !== "offline";
  const isWritten = status.state === "running";
  useEffect(() => {
    const at = known.current;
    if (!isOn || (!isWritten && at.offset >= status.log_bytes)) return;
    const stop = new AbortController();
    let timer = 0;
    const read = async () => {
      const response = await send("GET", `/tasks/${id}/logs?follow=${isWritten}&offset=${at.offset}`, { headers: { Accept: "text/plain" }, signal: stop.signal });
      setFailure("");
      const reader = response.body!.getReader();
      for (;;) {
        const { done, value } = await reader.read();
        if (done) return;
        at.offset += value.length;
        at.text = (at.text + at.decoder.decode(value, { stream: true })).slice(-logCharactersMax);
        timer ||= window.setTimeout(() => {
          timer = 0;
          setText(at.text);
        }, 100);
      }
    };
    let retry = 0;
    read().catch((problem) => {
      if (stop.signal.aborted) return;
      if (problem instanceof Problem) setFailure(problem.message);
      retry = window.setTimeout(() => setTries((count) => count + 1), 2_000);
    });
    return () => {
      stop.abort();
      clearTimeout(retry);
    };
  }, [isOn, isWritten || status.log_bytes, tries]);
  useEffect(() => {
    if (isAtEnd.current && box.current) box.current.scrollTop = box.current.scrollHeight;
  }, [text]);
  const onScroll = () => {
    const at = box.current!;
    isAtEnd.current = at.scrollHeight - at.scrollTop - at.clientHeight < 20;
  };
  return (
    <>
      <pre ref={box} class="log" tabIndex={0} aria-label="Output" onScroll={onScroll}>
        {plainText(text) || <span class="quiet">No output{isFinal(status.state) ? "" : " yet"}.</span>}
      </pre>
      {failure && <p class="problem">{failure}</p>}
    </>
  );
}

interface Stretch {
  kind: "queued" | "leased" | "running";
  from: number;
  to: number;
}

/** When an attempt waited, was on its way to a worker, and ran. */
function stretches(one: PastAttempt, end: number): Stretch[] {
  const at = (time?: string) => (time ? Date.parse(time) : undefined);
  const [queued, leased, started] = [at(one.queued_at), at(one.leased_at), at(one.started_at)];
  const list: Stretch[] = [];
  if (queued !== undefined) list.push({ kind: "queued", from: queued, to: leased ?? end });
  if (leased !== undefined) list.push({ kind: "leased", from: leased, to: started ?? end });
  if (started !== undefined) list.push({ kind: "running", from: started, to: end });
  return list;
}

function Attempts({ task }: { task: Task }) {
  const { status } = task;
  const past = status.past_attempts ?? [];
  const isWaiting = status.state === "queued" || status.state === "scheduled" || status.state === "blocked";
  const current: PastAttempt = isWaiting
    ? { attempt: status.attempt + 1, queued_at: status.state === "queued" ? status.queued_at : undefined }
    : { attempt: status.attempt, worker_id: status.worker_id, queued_at: status.queued_at, leased_at: status.leased_at, started_at: status.started_at, ended_at: status.finished_at, reason: status.reason, text: status.reason_text };
  const end = isFinal(status.state) ? Date.parse(status.finished_at ?? status.created_at) : now.value;
  const rows = [...past, ...(current.queued_at ? [current] : [])];
  const first = Math.min(Date.parse(status.created_at), ...rows.flatMap((one) => (one.queued_at ? [Date.parse(one.queued_at)] : [])));
  const whole = Math.max(1, end - first);
  if (rows.length === 0) return null;
  return (
    <section>
      <h2>Attempts</h2>
      <ol class="attempts">
        {rows.map((one) => {
          const parts = stretches(one, one.ended_at ? Date.parse(one.ended_at) : end);
          const text = parts.map((part) => `${{ queued: "waited", leased: "leased for", running: "ran" }[part.kind]} ${duration(part.to - part.from)}`).join(", ");
          return (
            <li key={one.attempt}>
              <span>{one.attempt}</span>
              <div class="track" role="img" aria-label={text} title={text}>
                {parts.map((part) => (
                  <i key={part.kind} class={part.kind} style={{ left: `${(100 * (part.from - first)) / whole}%`, width: `max(2px, ${(100 * (part.to - part.from)) / whole}%)` }} />
                ))}
              </div>
              <p>
                {text}
                {one.worker_id && (
                  <>
                    {" "}
                    on <WorkerLink id={one.worker_id} />
                  </>
                )}
                {one.reason && one.ended_at && (
                  <span class="quiet">
                    : {words(one.reason)}
                    {one.text && `, ${one.text}`}
                  </span>
                )}
              </p>
            </li>
          );
        })}
      </ol>
    </section>
  );
}

function Why({ id }: { id: string }) {
  const why = useQuery<Explanation>(`/tasks/${id}/explain`).data;
  if (!why) return null;
  return (
    <section class="why" aria-label="Explanation">
      <p>
        <Sentence text={why.summary} />
      </p>
      {why.details.length > 0 && (
        <ul>
          {why.details.map((one) => (
            <li key={one}>
              <Sentence text={one} />
            </li>
          ))}
        </ul>
      )}
      {why.expressions.map((one) => (
        <p key={one.field}>
          {one.field}: <code>{one.expression}</code> {one.value ? `is ${one.value}` : `cannot be evaluated: ${one.failure}`}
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

export function TaskPage({ id }: { id: string }) {
  const query = useQuery<Task>(`/tasks/${id}?with_payload=true&with_result=true&with_item_states=true`);
  const task = query.data;
  if (!task)
    return (
      <Page title={id} name={id}>
        <Missing problem={query.problem} />
      </Page>
    );
  const { spec, status } = task;
  const name = spec.title || task.step_name || id;
  const isOver = isFinal(status.state);
  const isAsked = status.reason === "waits_for_approval";
  const isFunction = status.journal !== undefined && !status.is_plan_parent;
  const actions = (
    <>
      {status.state === "completed" && task.items && task.items.failed + task.items.canceled > 0 && <Action isMain label="Retry failed items" operation="RetryTasks" path={`/tasks/${id}/retry`} done="Retrying failed items" onDone={query.reload} />}
      {(status.state === "failed" || status.state === "canceled") && (!status.plan_id || task.array_task_id) && <Action isMain label="Retry" operation="RetryTasks" path={`/tasks/${id}/retry`} done="Task requeued" onDone={query.reload} />}
      {isOver && isFunction && !status.plan_id && <RerunButton id={id} />}
      {isOver && status.plan_id && task.step_name && <StepRerunButton planId={status.plan_id} step={task.step_name} />}
      {!isOver && isFunction && <SignalButton id={id} onDone={query.reload} />}
      {status.reason === "waits_for_signal" && status.plan_id && <SignalButton id={status.plan_id} onDone={query.reload} />}
      {!isOver && <Action label="Cancel" operation="CancelTasks" path={`/tasks/${id}/cancel`} done="Cancellation requested" onDone={query.reload} ask={isFunction ? "The function will be told to stop, and gets time to undo its work." : status.worker_id ? "The worker will be asked to stop the task." : "The task will not run."} />}
    </>
  );
  return (
    <Page title={<>{name} <State state={status.state} /></>} name={name} actions={actions}>
      <p class="crumbs">
        <code>{id}</code>
        {status.plan_id && (
          <>
            {" "}
            · step {task.step_name} of <a href={`plans/${status.plan_id}`}>its plan</a>
          </>
        )}
        {status.is_plan_parent && (
          <>
            {" "}
            · <a href={`plans/${id}`}>its plan</a>
          </>
        )}
        {task.array_task_id && (
          <>
            {" "}
            · item of <TaskLink id={task.array_task_id}>an array</TaskLink>
          </>
        )}
        <TaskRelatives task={task} />
      </p>
      {spec.description && <p class="description">{spec.description}</p>}
      {isAsked && status.plan_id && <ApprovalById id={id} plan={status.plan_id} onDone={query.reload} />}
      {!isOver && <Why id={id} />}
      {status.state === "failed" && <p class="problem">{status.reason_text || words(status.reason)}</p>}
      {status.error?.traceback && status.state !== "completed" && (
        <section>
          <h2>
            {status.error.type ?? "Error"} in attempt {status.error.attempt}
          </h2>
          <pre tabIndex={0}>{status.error.traceback}</pre>
        </section>
      )}
      {status.progress_ppm > 0 && !isOver && (
        <p>
          <progress max={1_000_000} value={status.progress_ppm} aria-label="Progress" /> {(status.progress_ppm / 10_000).toFixed(0)} % {status.progress_message}
        </p>
      )}
      {status.journal && <Journal task={task} onChange={query.reload} />}
      {!status.is_array && <Attempts task={task} />}
      {task.items && <Items array={task} items={task.items} />}
      <div class="columns">
        <section>
          <h2>Details</h2>
          <Facts
            facts={[
              ["Type", spec.type],
              ["Stage", status.stage],
              ["Queue", spec.queue ?? "default"],
              ["Priority", spec.priority || undefined],
              ["Created", <><Ago at={status.created_at} /> {status.created_by && `by ${status.created_by}`}</>],
              ["Updated", status.updated_at && <Ago at={status.updated_at} />],
              ["Duration", !status.is_array && status.started_at && <Span from={status.started_at} to={status.finished_at} />],
              ["Worker", status.worker_id && <WorkerLink id={status.worker_id} />],
              ["Required capabilities", spec.required_capabilities.join(", ")],
              ["Limits", spec.limits.length > 0 && spec.limits.map((one) => <a key={one.name + one.key} href={`limits/${encodeURIComponent(one.name)}`}>{`${one.name}${one.key ? `:${one.key}` : ""} `}</a>)],
              ["Labels", pairs(spec.labels)],
              ["Annotations", pairs(status.annotations)],
              ["Attempts", !status.is_array && spec.retry && `${status.attempt - (status.journal?.wakings ?? 0)} of ${spec.retry.max_attempts}`],
              ["Resumed", status.journal && status.journal.wakings > 0 && plural(status.journal.wakings, "time")],
              ["Changed since the cached run", status.cache?.changed?.join(", ")],
            ]}
          />
        </section>
        <section>
          <h2>Payload</h2>
          {task.item !== undefined && <Json text={`{"item":${task.item}}`} />}
          {spec.payload === undefined ? <p class="empty">None</p> : <Json text={scriptOf(spec.payload) ?? spec.payload} />}
        </section>
      </div>
      {!status.is_plan_parent && !status.is_array && (
        <section>
          <h2>Output {status.log_bytes > 0 && <small class="quiet">{bytes(status.log_bytes)}</small>}</h2>
          <Log id={id} status={status} />
        </section>
      )}
      <Files title="Input files" files={[...(spec.input_files ?? []).map(({ path, file }) => ({ name: path, file })), ...(spec.files ?? []).map((file) => ({ file }))]} />
      <Files title="Output files" files={task.result?.files ?? []} />
      {task.result?.payload !== undefined && (
        <section>
          <h2>Result</h2>
          <Json text={task.result.payload} />
        </section>
      )}
    </Page>
  );
}
