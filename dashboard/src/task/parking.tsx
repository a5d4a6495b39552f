import type { Task } from "../api/types";
import { Action } from "../parts/actions";
import { Facts } from "../parts/page";
import { count } from "../parts/text";
import { Ago } from "../parts/time";

/** Whether a parked run waits for its next try. It keeps its parking during that try, until it gets past the bug. */
const isPausing = ({ status }: Task) => status.state === "scheduled" && status.journal?.parking !== undefined;

/** The word that a task's state is shown with. */
export const shownState = (task: Task) => (isPausing(task) ? "parked" : task.status.state);

export function Parking({ task, onChange }: { task: Task; onChange: () => void }) {
  const { id, status } = task;
  const parking = status.journal?.parking;
  if (!parking) return null;
  return (
    <section class="details parking" aria-label="Parking">
      <h2>
        Parked by a bug
        {isPausing(task) && <Action isMain label="Retry now" operation="RetryTasks" path={`/tasks/${id}/retry`} done="Task requeued" onDone={onChange} />}
      </h2>
      <p class="description">{parking.message}</p>
      <Facts
        facts={[
          ["Since", <Ago at={parking.since_at} />],
          ["Failed tries", count(parking.count)],
          ["Next try", isPausing(task) ? <Ago at={status.due_at} /> : status.worker_id ? "running now" : "when a worker takes it"],
          ["Version", status.run?.version],
        ]}
      />
      <p class="quiet">{status.run?.version ? "Deploy fixed code as a new version, and move the run to it." : "The run continues by itself when you deploy fixed code."}</p>
    </section>
  );
}
