import { caller, may } from "../api/caller";
import { useQuery } from "../api/query";
import type { Plan, Task } from "../api/types";
import { Action } from "./actions";
import { TaskLink } from "./links";
import { Json } from "./page";

/** An approver is a caller's whole name, such as "token ci", or that name without its kind. */
function isApprover(approvers: string[], name: string): boolean {
  return approvers.length === 0 || approvers.includes(name) || approvers.includes(name.slice(name.indexOf(" ") + 1));
}

/** The question of a step or item that waits for approval, with buttons for those who may answer it. */
export function Approval({ task, plan, onDone }: { task: Task; plan: Plan; onDone: () => void }) {
  const name = task.item === undefined ? task.step_name : `${task.step_name} (${task.item})`;
  const approvers = task.approvers ?? [];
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
    </>
  );
  const answer = { operation: "AnswerStep", path: `/plans/${plan.id}/steps/${task.id}/answer`, about: question, onDone };
  const mayAnswer = may("AnswerStep") && isApprover(approvers, caller.value?.name ?? "");
  return (
    <section class="ask" aria-label={`Approval of ${name}`}>
      <p>
        <TaskLink id={task.id}>{name}</TaskLink> is waiting for approval{approvers.length > 0 && ` by ${approvers.join(" or ")}`}.
      </p>
      {question}
      {mayAnswer ? (
        <div class="actions">
          <Action {...answer} isMain label="Approve" done="Approved" ask={`Approve ${name}? The plan will continue, and this cannot be undone.`} />
          <Action {...answer} label="Reject" body={{ is_rejected: true }} done="Rejected" ask={`Reject ${name}? The step will fail, which may fail the plan.`} />
        </div>
      ) : (
        caller.value && <p class="quiet">You are not allowed to answer it.</p>
      )}
    </section>
  );
}

/** Reads the task and its plan first, so that no button appears before the question. */
export function ApprovalById({ id, planId, onDone }: { id: string; planId: string; onDone: () => void }) {
  const task = useQuery<Task>(`/tasks/${id}`, false).data;
  const plan = useQuery<{ plan: Plan }>(`/plans/${planId}`, false).data?.plan;
  return task && plan ? <Approval task={task} plan={plan} onDone={onDone} /> : null;
}
