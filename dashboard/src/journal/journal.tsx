// The journal of a durable function, as a timeline.
import type { ComponentChildren } from "preact";
import { useEffect, useMemo, useRef, useState } from "preact/hooks";
import { now } from "../api/live";
import { useRead } from "../api/query";
import { isFinal, type Task } from "../api/types";
import type { JournalEntry } from "../api/workflow_types";
import { WorkerLink } from "../parts/links";
import { Code, Facts, Json, Missing } from "../parts/page";
import { State } from "../parts/state";
import { Table, type Column } from "../parts/table";
import { duration, plural, withoutEscapes } from "../parts/text";
import { Ago, Time } from "../parts/time";
import { JournalApproval, RerunButton, ResolveButton } from "./actions";
import { JournalAxis } from "./axis";
import {
  fullNameOf,
  isReplyTo,
  isResolvable,
  isStalled,
  kindOf,
  nameOf,
  readEntries,
  readEntry,
  remarksOn,
  stateOf,
} from "./entries";

const approvalsMax = 10;

const Child = ({ entry }: { entry: JournalEntry }) =>
  entry.is_plan ? (
    <a href={`plans/${entry.child_task_id}`}>child plan</a>
  ) : (
    <a href={`tasks/${entry.child_task_id}`}>child task</a>
  );

function noteOf(entry: JournalEntry) {
  if (entry.child_task_id) return <Child entry={entry} />;
  if (entry.receiver_task_id) return <a href={`tasks/${entry.receiver_task_id}`}>asked task</a>;
  if (entry.is_resolved) return entry.message;
  if (entry.outcome) return entry.is_copied ? "copied" : (entry.message ?? (entry.by && `by ${entry.by}`));
  if (!entry.due_at) return null;
  if (isStalled(entry)) return "needs an operator";
  return (
    <>
      {entry.key.kind === "step" ? "next try" : "ends"} <Ago at={entry.due_at} />
    </>
  );
}

function Note({ entry }: { entry: JournalEntry }) {
  const remarks = remarksOn(entry).map((one) => one.short);
  const note = noteOf(entry);
  return (
    <>
      {remarks.join(" · ")}
      {remarks.length > 0 && note && " · "}
      {note}
    </>
  );
}

function Details({
  task,
  entry,
  entries,
  choice,
  onChange,
}: {
  task: Task;
  entry: JournalEntry;
  entries: JournalEntry[];
  choice: (entry: JournalEntry) => ComponentChildren;
  onChange: () => void;
}) {
  const { id } = task;
  const isReply = kindOf(entry) === "reply";
  const request = useMemo(() => isReply && entries.find((one) => isReplyTo(entry, one)), [entry, entries]);
  const reply = useMemo(() => entry.is_request && entries.find((one) => isReplyTo(one, entry)), [entry, entries]);
  const hasData = (entry.outcome || entry.key.kind === "step") && !request;
  const readKey = hasData ? `${id} ${fullNameOf(entry.key)} ${entry.number} ${entry.closed_at}` : null;
  const whole = useRead(readKey, (signal) => readEntry(id, entry, signal), false).data;
  const value = whole?.value;
  return (
    <section class="details" aria-label={`Entry ${nameOf(entry.key)}`}>
      <h2>
        {nameOf(entry.key)} <State state={stateOf(entry, task.status.state === "running")} />
        {isFinal(task.status.state) && entry.outcome && <RerunButton id={id} from={entry.key} />}
        {task.status.state !== "completed" && isResolvable(entry) && (
          <ResolveButton id={id} step={`${entry.key.name}#${entry.key.count}`} canFail onDone={onChange} />
        )}
      </h2>
      {remarksOn(entry).map((one) => (
        <p key={one.short}>{one.long}</p>
      ))}
      <Facts
        facts={[
          ["Kind", kindOf(entry)],
          ["Began", entry.opened_at && <Time at={entry.opened_at} />],
          ["Arguments", whole?.arguments && <code>{whole.arguments}</code>],
          ["Tries", entry.tries > 1 && entry.tries],
          ["Worker", entry.worker_id && <WorkerLink id={entry.worker_id} />],
          ["By", entry.by],
          ["Request", request && choice(request)],
          ["Reply", entry.is_request && (reply ? choice(reply) : "None")],
          ["Child", entry.child_task_id && <Child entry={entry} />],
        ]}
      />
      {entry.message && entry.outcome !== "completed" && (
        <p class="problem">{[entry.error?.type, entry.message].filter(Boolean).join(": ")}</p>
      )}
      {entry.error?.traceback && entry.outcome !== "completed" && <Code text={withoutEscapes(entry.error.traceback)} />}
      {value !== undefined && <Json text={value} />}
    </section>
  );
}

function Timeline({
  task,
  entries,
  selection: [chosen, setChosen],
  onChange,
}: {
  task: Task;
  entries: JournalEntry[];
  selection: [chosen: string, choose: (name: string) => void];
  onChange: () => void;
}) {
  const first = Date.parse(task.status.created_at);
  const last = task.status.finished_at ? Date.parse(task.status.finished_at) : now.value;
  const endOf = (one: JournalEntry) => (one.closed_at ? Date.parse(one.closed_at) : last);
  const lengthOf = (one: JournalEntry) => (one.opened_at ? Math.max(0, endOf(one) - Date.parse(one.opened_at)) : 0);
  const share = (ms: number) => (100 * ms) / Math.max(1, last - first);
  // An entry that was copied from an earlier task has no place on this task's time axis.
  const track = (one: JournalEntry) => (
    <div class="track" aria-hidden="true">
      {!one.is_copied && (
        <i
          class={stateOf(one, task.status.state === "running")}
          style={{
            left: `min(${share(endOf(one) - lengthOf(one) - first)}%, 100% - 3px)`,
            width: `max(3px, ${share(lengthOf(one))}%)`,
          }}
        />
      )}
    </div>
  );
  const choice = (one: JournalEntry) => (
    <button
      type="button"
      class="link-like"
      aria-pressed={chosen === fullNameOf(one.key)}
      onClick={() => setChosen(fullNameOf(one.key))}
    >
      {nameOf(one.key)}
    </button>
  );
  const columns: Column<JournalEntry>[] = [
    { name: "Entry", width: "minmax(5rem, 1.5fr)", cell: choice },
    { name: "Kind", width: "5rem", cell: kindOf, isExtra: true },
    { name: "State", width: "6.5rem", cell: (one) => <State state={stateOf(one, task.status.state === "running")} /> },
    {
      name: "Timeline",
      heading: <JournalAxis endMs={Math.max(1, last - first)} />,
      width: "minmax(8rem, 3fr)",
      cell: track,
    },
    {
      name: "Duration",
      width: "6rem",
      cell: (one) => (one.key.kind === "signal" || one.is_marker ? "" : duration(lengthOf(one))),
      isNumber: true,
      isExtra: true,
    },
    { name: "Note", width: "minmax(6rem, 2fr)", cell: (one) => <Note entry={one} />, isExtra: true },
  ];
  const entry = useMemo(
    () => (chosen ? entries.find((one) => fullNameOf(one.key) === chosen) : undefined),
    [chosen, entries],
  );
  return (
    <>
      <Table
        label="Journal"
        columns={columns}
        rows={entries}
        keyOf={(one) => fullNameOf(one.key)}
        height="28rem"
        empty="No entries yet."
      />
      {entry && <Details task={task} entry={entry} entries={entries} choice={choice} onChange={onChange} />}
    </>
  );
}

export function Journal({ task, onChange }: { task: Task; onChange: () => void }) {
  const { id, status } = task;
  const selection = useState(""); // outlasts the timeline, which goes while the journal is read again
  // A restart or a retry removes entries, so the journal is then read from its beginning.
  const key = `journal ${id} ${status.journal?.generation} ${status.rerun?.count}`;
  const known = useRef({ key, entries: [] as JournalEntry[] });
  const query = useRead(key, async (signal) => {
    const entries = await readEntries(id, known.current.key === key ? known.current.entries : [], signal);
    known.current = { key, entries };
    return entries;
  });
  // The end of an attempt can reject a signal, and an operator can resolve a step. No other closed entry changes.
  useEffect(() => {
    const first = known.current.entries.findIndex(
      (one) => one.outcome && (one.key.kind === "signal" ? !one.is_rejected : isResolvable(one)),
    );
    if (first < 0) return;
    known.current = { ...known.current, entries: known.current.entries.slice(0, first) };
    query.reload();
  }, [status.attempt, status.state]);
  const entries = query.data;
  const approvals = isFinal(status.state)
    ? []
    : (entries ?? []).filter((one) => one.key.kind === "approval" && !one.outcome);
  const reload = () => {
    known.current = { key, entries: [] };
    query.reload();
    onChange();
  };
  return (
    <>
      {approvals.slice(0, approvalsMax).map((one) => (
        <JournalApproval key={one.id ?? fullNameOf(one.key)} id={id} entry={one} onDone={reload} />
      ))}
      <section>
        <h2>Journal {entries && <small class="quiet">{plural(entries.length, "entry", "entries")}</small>}</h2>
        {entries ? (
          <Timeline task={task} entries={entries} selection={selection} onChange={reload} />
        ) : (
          <Missing problem={query.problem} />
        )}
      </section>
    </>
  );
}
