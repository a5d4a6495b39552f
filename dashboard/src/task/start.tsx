// The form that starts a task. Schedules use its fields too.
import { useLocation } from "wouter-preact";
import { caller, may } from "../api/caller";
import { JsonBody, withMembers } from "../api/json";
import { status } from "../api/live";
import { useQuery } from "../api/query";
import { request } from "../api/request";
import type { ListWorkersResponse } from "../api/schema_types";
import { type Binding, TextField, useTexts } from "../parts/fields";
import { Back, DialogButton, Form } from "../parts/form";
import { exactNames } from "../parts/scope";
import { type TaskDraft, taskDraftOf, taskSpecOf } from "./draft";

export function TaskFields({ bind }: { bind: (name: keyof TaskDraft) => Binding }) {
  const workers =
    useQuery<ListWorkersResponse>(may("ListWorkers") ? "/workers?limit=1000" : null, false).data?.workers ?? [];
  const types = [
    ...exactNames(caller.value?.task_types),
    ...workers.flatMap((one) => one.spec.task_types),
    ...(status.peek()?.tasks.map((one) => one.type) ?? []),
  ];
  return (
    <>
      <TextField
        label="Function or task type"
        required
        suggestions={types.filter((type) => !/^plan(\.|$)/.test(type)).sort()}
        {...bind("type")}
      />
      <TextField label="Arguments, as JSON" rows={4} placeholder='{"order": 17}' {...bind("payload")} />
      <div class="fields">
        <TextField label="Title" placeholder="optional" {...bind("title")} />
        <TextField
          label="Queue"
          placeholder="default"
          suggestions={[...exactNames(caller.value?.queues), ...workers.flatMap((one) => one.spec.queues)]}
          {...bind("queue")}
        />
        <TextField label="Priority" placeholder="0" {...bind("priority")} />
      </div>
    </>
  );
}

function StartTaskForm({ type, close }: { type: string; close: () => void }) {
  const [, go] = useLocation();
  const [draft, bind] = useTexts({ ...taskDraftOf(), type, attempts: "" });
  const submit = async (key: string) => {
    const attempts = draft.attempts.trim();
    if (!/^([1-9]\d{0,2}|1000)?$/.test(attempts))
      throw new Error("Maximum attempts: enter a whole number from 1 to 1000.");
    const spec = withMembers(taskSpecOf(draft), {
      idempotency_key: JSON.stringify(key),
      retry: attempts ? `{"max_attempts":${attempts}}` : undefined,
    });
    go(`/tasks/${(await request<{ task_id: string }>("POST", "/tasks", new JsonBody(spec))).task_id}`);
  };
  return (
    <Form label="Start" onSubmit={submit} buttons={<Back onClick={close} />}>
      <TaskFields bind={bind} />
      <TextField label="Maximum attempts" placeholder="the queue's default, or 3" {...bind("attempts")} />
      <p class="quiet">
        Options in the function's code, such as its queue, retries and limits, do not apply to a task that you start
        here.
      </p>
    </Form>
  );
}

export const StartTaskButton = ({ type = "" }: { type?: string }) => (
  <DialogButton label="Start a task" operation="CreateTasks">
    {(close) => <StartTaskForm type={type} close={close} />}
  </DialogButton>
);
