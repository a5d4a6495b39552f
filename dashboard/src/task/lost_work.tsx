import type { ErrorGroup, Task } from "../api/types";
import { Facts } from "../parts/page";
import { count } from "../parts/text";
import { Ago } from "../parts/time";

const losses: Record<string, string> = { cleanup_failed: "could not clean up", message_dropped: "dropped a signal" };

/** What the tasks of an error group did. */
export const failureOf = (group: ErrorGroup) => losses[group.reason ?? ""] ?? "failed";

/** The state filter for the tasks of an error group. A task with lost work can be in any state. */
export const stateOfGroup = (group: ErrorGroup) => (losses[group.reason ?? ""] ? undefined : "failed");

/** A cleanup or an entity's signal that has failed for good. */
export function LostWork({ task }: { task: Task }) {
  const lost = task.status.lost_work;
  if (!lost) return null;
  return (
    <section class="details parking" aria-label="Lost work">
      <h2>The run {losses[lost.reason ?? ""]}</h2>
      <p class="description">{lost.message}</p>
      <Facts
        facts={[
          ["Last time", <Ago at={lost.time_at} />],
          ["Times", count(lost.count)],
        ]}
      />
    </section>
  );
}
