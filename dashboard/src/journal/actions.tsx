// The buttons of a durable function: approve, signal, resolve and rerun.
import { useState } from "preact/hooks";
import { useLocation } from "wouter-preact";
import { withJson } from "../api/json";
import { useRead } from "../api/query";
import { request } from "../api/request";
import type { RerunTaskResponse, ResolveStepResponse } from "../api/schema_types";
import type { JournalEntry, JournalKey } from "../api/workflow_types";
import { tell } from "../parts/actions";
import { Question } from "../parts/approval";
import { Back, DialogButton, Form } from "../parts/form";
import { Missing } from "../parts/page";
import { count, plural } from "../parts/text";
import { fullNameOf, nameOf } from "./entries";

export function JournalApproval({ id, entry, onDone }: { id: string; entry: JournalEntry; onDone: () => void }) {
  const name = nameOf(entry.key);
  // With its id, a late click cannot answer the next round.
  const answer = {
    operation: "ApproveTask",
    path: `/tasks/${id}/approve`,
    body: { name: entry.id ?? `${entry.key.name}#${entry.key.count}` },
  };
  const effects = {
    approve: "The function will continue, and this cannot be undone.",
    reject: "The function will be told, and this cannot be undone.",
  };
  return (
    <Question
      name={name}
      subject={<b>{name}</b>}
      approvers={entry.approvers ?? []}
      question={entry.prompt && <p class="question">{entry.prompt}</p>}
      answer={answer}
      effects={effects}
      onDone={onDone}
    />
  );
}

function SignalForm({ id, onDone, close }: { id: string; onDone: () => void; close: () => void }) {
  const [name, setName] = useState("");
  const [value, setValue] = useState("");
  const submit = async (key: string) => {
    await request(
      "POST",
      `/tasks/${id}/signals/${encodeURIComponent(name)}`,
      withJson({ idempotency_key: key }, { value: value.trim() || "null" }),
    );
    tell("Signal sent");
    close();
    onDone();
  };
  return (
    <Form label="Send" onSubmit={submit} buttons={<Back onClick={close} />}>
      <label>
        Name
        <input required value={name} onInput={(event) => setName(event.currentTarget.value)} />
      </label>
      <label>
        Value, as JSON
        <textarea
          rows={3}
          placeholder='"text", 42 or {"key": "value"}'
          value={value}
          onInput={(event) => setValue(event.currentTarget.value)}
        />
      </label>
    </Form>
  );
}

/** Sends a signal to a durable function or a plan. */
export const SignalButton = ({ id, onDone }: { id: string; onDone: () => void }) => (
  <DialogButton label="Send a signal" operation="SignalTask">
    {(close) => <SignalForm id={id} onDone={onDone} close={close} />}
  </DialogButton>
);

interface Resolving {
  /** The workflow or plan. */
  id: string;
  step: string;
  canFail?: boolean;
  onDone: () => void;
}

function ResolveForm({ id, step, canFail, onDone, close }: Resolving & { close: () => void }) {
  const [fails, setFails] = useState(false);
  const [text, setText] = useState("");
  const submit = async () => {
    const body = fails ? { step, fail: text } : withJson({ step }, { result: text.trim() });
    const { warning } = await request<ResolveStepResponse>("POST", `/tasks/${id}/resolve`, body);
    tell(warning ? `Step resolved, but ${warning}` : "Step resolved", Boolean(warning));
    close();
    onDone();
  };
  return (
    <Form label="Resolve" onSubmit={submit} buttons={<Back onClick={close} />}>
      <p>The step does not run again. Check first whether it had its effect, because later work relies on this.</p>
      {canFail && (
        <label class="check">
          <input type="checkbox" checked={fails} onChange={(event) => setFails(event.currentTarget.checked)} /> Fail the
          step, so that the workflow's own handling and undo run
        </label>
      )}
      <label>
        {fails ? "Error message" : "Result, as JSON"}
        <textarea
          required
          rows={3}
          placeholder={fails ? "" : 'null, "text", 42 or {"key": "value"}'}
          value={text}
          onInput={(event) => setText(event.currentTarget.value)}
        />
      </label>
    </Form>
  );
}

/** Sets the outcome of a workflow's or a plan's step. */
export const ResolveButton = (resolving: Resolving) => (
  <DialogButton label="Resolve the step" operation="ResolveStep">
    {(close) => <ResolveForm {...resolving} close={close} />}
  </DialogButton>
);

const keptShownMax = 20;

function RerunForm({ id, from, close }: { id: string; from?: JournalKey; close: () => void }) {
  const [, go] = useLocation();
  const [keepsApprovals, setKeepsApprovals] = useState(false);
  const asked = { from: from && fullNameOf(from), keep_approvals: keepsApprovals };
  const preview = useRead(
    JSON.stringify(asked),
    (signal) => request<RerunTaskResponse>("POST", `/tasks/${id}/rerun`, { ...asked, dry_run: true }, signal),
    false,
  );
  const submit = async (key: string) => {
    const started = await request<RerunTaskResponse>("POST", `/tasks/${id}/rerun`, { ...asked, idempotency_key: key });
    go(`/tasks/${started.task_id}`);
  };
  const kept = preview.data?.kept.slice(0, keptShownMax) ?? [];
  const keptCount = preview.data?.kept_count ?? 0;
  const rest = keptCount - kept.length;
  return (
    <Form label="Start the rerun" onSubmit={submit} buttons={<Back onClick={close} />}>
      <p>A new task starts {from ? `at ${nameOf(from)}` : "from the beginning"}. This task stays as it is.</p>
      {!preview.data && <Missing problem={preview.problem} />}
      {kept.length > 0 && (
        <p>
          It keeps {plural(keptCount, "entry", "entries")}: {kept.map(nameOf).join(", ")}
          {rest > 0 && ` and ${count(rest)} more`}.
        </p>
      )}
      {preview.data?.warning && <p class="why">Warning: {preview.data.warning}.</p>}
      {from && (
        <label class="check">
          <input
            type="checkbox"
            checked={keepsApprovals}
            onChange={(event) => setKeepsApprovals(event.currentTarget.checked)}
          />{" "}
          Keep approvals that were given
        </label>
      )}
    </Form>
  );
}

export const RerunButton = ({ id, from }: { id: string; from?: JournalKey }) => (
  <DialogButton label={from ? "Rerun from here" : "Rerun"} operation="RerunTask">
    {(close) => <RerunForm id={id} from={from} close={close} />}
  </DialogButton>
);
