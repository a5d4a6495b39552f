import type { Task } from "../api/types";
import { Action } from "../parts/actions";
import { Facts } from "../parts/page";
import { count } from "../parts/text";
import { Ago } from "../parts/time";

/** Whether a parked run waits for its next try. It keeps its parking during that try, until it gets past the bug. */
const isPausing = ({ status }: Task) =>
  (status.state === "scheduled" || status.reason === "suspended") && status.journal?.parking !== undefined;

/** Whether an attempt or a step has failed, and the task waits out its backoff. */
export const isRetrying = (task: Task): boolean =>
  (Boolean(task.status.is_retrying) || task.status.reason === "retry_backoff") && !isPausing(task);

/** The word that a task's state is shown with. */
export function shownState(task: Task): string {
  if (isPausing(task)) return "parked";
  return isRetrying(task) ? "retrying" : task.status.state;
}

/** Whether a parked run goes on only after a retry or cancel. */
export const needsOperator = ({ status: { journal } }: Task): boolean =>
  journal?.parking?.cause === "attempts" || (journal?.parking?.cause === "step" && Boolean(journal.stalled_steps));

/** The heading and the advice for a parked run. */
function textsOf({ status }: Task): [string, string] {
  const cause = status.journal?.parking?.cause;
  if (cause === "attempts")
    return [
      "Needs an operator",
      "The run has used up its attempts. Retry it to continue, or cancel it to let it clean up.",
    ];
  if (cause === "step" && status.journal?.stalled_steps)
    return [
      "Needs an operator",
      "A step keeps timing out, and each try may have had its effect. Resolve it in the journal, retry it, or cancel the run.",
    ];
  if (cause === "step")
    return ["Parked by a failing step", "The step is retried, and the run continues by itself when it succeeds."];
  return [
    "Parked by a bug",
    status.run?.version
      ? "Deploy fixed code as a new version, and move the run to it."
      : "The run continues by itself when you deploy fixed code.",
  ];
}

function NextTry({ task }: { task: Task }) {
  const { status } = task;
  if (!isPausing(task)) return <>{status.worker_id ? "running now" : "when a worker takes it"}</>;
  if (status.due_at) return <Ago at={status.due_at} />;
  return <>{needsOperator(task) ? "when you retry it" : "after the step's backoff"}</>;
}

export function Parking({ task, onChange }: { task: Task; onChange: () => void }) {
  const { id, status } = task;
  const parking = status.journal?.parking;
  if (!parking) return null;
  const [heading, advice] = textsOf(task);
  return (
    <section class="details parking" aria-label="Parking">
      <h2>
        {heading}
        {isPausing(task) && (
          <Action
            isMain
            label="Retry now"
            operation="RetryTasks"
            path={`/tasks/${id}/retry`}
            done="Task requeued"
            onDone={onChange}
          />
        )}
      </h2>
      <p class="description">{parking.message}</p>
      <Facts
        facts={[
          ["Since", <Ago at={parking.since_at} />],
          ["Failed tries", parking.cause !== "attempts" && count(parking.count)],
          ["Next try", <NextTry task={task} />],
          ["Version", status.run?.version],
        ]}
      />
      <p class="quiet">{advice}</p>
    </section>
  );
}
