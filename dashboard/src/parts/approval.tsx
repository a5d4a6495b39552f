import type { ComponentChildren } from "preact";
import { caller, may } from "../api/caller";
import { useQuery } from "../api/query";
import { Problem, postOnce } from "../api/request";
import type { GetPlanStatusResponse } from "../api/schema_types";
import type { Plan, Task } from "../api/types";
import { LargeParameters } from "../plan/parameters";
import { tell } from "./actions";
import { TextField, useTexts } from "./fields";
import { Back, DialogButton, Form } from "./form";
import { TaskLink } from "./links";
import { Json } from "./page";

/** An approver is a caller's whole name, such as "token ci", or that name without its kind. Only the node can compare a claim. */
function isApprover(approvers: string[], name: string): boolean {
  if (name.startsWith("oidc ") && approvers.some((one) => one.startsWith("claim "))) return true;
  return approvers.length === 0 || approvers.includes(name) || approvers.includes(name.slice(name.indexOf(" ") + 1));
}

function AnswerForm({
  label,
  path,
  body,
  close,
  onDone,
  children,
}: {
  label: "Approve" | "Reject";
  path: string;
  body?: object;
  close: () => void;
  onDone: () => void;
  children: ComponentChildren;
}) {
  const [{ message }, bind] = useTexts({ message: "" });
  const submit = async (key: string) => {
    try {
      await postOnce(path, { ...body, message, is_rejected: label === "Reject" }, key);
      tell(label === "Reject" ? "Rejected" : "Approved");
    } catch (failure) {
      if (
        !(failure instanceof Problem) ||
        !["failed_precondition", "not_found", "already_exists"].includes(failure.code)
      )
        throw failure;
      // The question has closed. The next update removes this form, along with any error in it.
      tell(`Your answer was not recorded: ${failure.message}`, true);
    }
    close();
    onDone();
  };
  return (
    <Form label={label} onSubmit={submit} buttons={<Back onClick={close} />}>
      {children}
      <TextField label="Comment" rows={2} placeholder="optional" {...bind("message")} />
    </Form>
  );
}

/** A request for approval, with buttons for those who may answer it. */
export function Question({
  name,
  subject,
  approvers,
  question,
  answer,
  effects,
  onDone,
}: {
  name: string;
  subject: ComponentChildren;
  approvers: string[];
  question: ComponentChildren;
  answer: { operation: string; path: string; body?: object };
  effects: { approve: string; reject: string };
  onDone: () => void;
}) {
  const button = (label: "Approve" | "Reject", effect: string) => (
    <DialogButton label={label} operation={answer.operation} isMain={label === "Approve"}>
      {(close) => (
        <AnswerForm label={label} path={answer.path} body={answer.body} close={close} onDone={onDone}>
          {question}
          <p>{`${label} ${name}? ${effect}`}</p>
        </AnswerForm>
      )}
    </DialogButton>
  );
  const mayAnswer = may(answer.operation) && isApprover(approvers, caller.value?.name ?? "");
  return (
    <section class="ask" aria-label={`Approval of ${name}`}>
      <p>
        {subject} is waiting for approval{approvers.length > 0 && ` by ${approvers.join(" or ")}`}.
      </p>
      {question}
      {mayAnswer ? (
        <div class="actions">
          {button("Approve", effects.approve)}
          {button("Reject", effects.reject)}
        </div>
      ) : (
        caller.value && <p class="quiet">You are not allowed to answer it.</p>
      )}
    </section>
  );
}

/** The question of a step or item that waits for approval. */
export function Approval({ task, plan, onDone }: { task: Task; plan: Plan; onDone: () => void }) {
  const name = task.item === undefined || task.item_name ? task.step_name : `${task.step_name} (${task.item})`;
  const parameters = plan.spec.arguments;
  const question = (
    <>
      {task.spec.title && <p class="question">{task.spec.title}</p>}
      {parameters !== undefined && parameters !== "{}" && (
        <figure>
          <figcaption class="quiet">Parameters</figcaption>
          <Json text={parameters} />
        </figure>
      )}
      <LargeParameters plan={plan} />
    </>
  );
  const answer = { operation: "AnswerStep", path: `/plans/${plan.id}/steps/${task.id}/answer` };
  const effects = {
    approve: "The plan will continue, and this cannot be undone.",
    reject: "The step will fail, which may fail the plan.",
  };
  return (
    <Question
      name={name ?? task.id}
      subject={<TaskLink id={task.id}>{name}</TaskLink>}
      approvers={task.approvers ?? []}
      question={question}
      answer={answer}
      effects={effects}
      onDone={onDone}
    />
  );
}

/** Reads the task first, and its plan unless that is given, so that no button appears before the question. */
export function ApprovalById({ id, plan, onDone }: { id: string; plan: Plan | string; onDone: () => void }) {
  const task = useQuery<Task>(`/tasks/${id}`, false).data;
  const read = useQuery<GetPlanStatusResponse>(typeof plan === "string" ? `/plans/${plan}` : null, false).data?.plan;
  const known = typeof plan === "string" ? read : plan;
  return task && known ? <Approval task={task} plan={known} onDone={onDone} /> : null;
}
