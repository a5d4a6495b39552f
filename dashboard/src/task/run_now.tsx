// Ends the backoff of tasks that wait for a retry.
import type { Task } from "../api/types";
import { BulkWork } from "../pages/bulk";
import { Action } from "../parts/actions";
import { DialogButton } from "../parts/form";
import { isRetrying } from "./parking";
import { retryFilter } from "./retries";

/** Shown only for a task that waits for a retry. The revision protects a task that has changed since it was read. */
export function RunNowButton({ task, onDone }: { task: Task; onDone: () => void }) {
  if (!isRetrying(task)) return null;
  return (
    <Action
      isMain
      label="Run now"
      operation="MoveTasks"
      path={`/tasks/${task.id}/move`}
      body={{ delay_ms: 0, expected_revision: task.revision }}
      done="Task requeued"
      onDone={onDone}
    />
  );
}

/** Counts the tasks that match `filter` and wait for a retry, asks, and runs them. */
export const RunRetriesButton = ({ filter }: { filter: Record<string, string> }) => (
  <DialogButton label="Run retries now" operation="StartBulkChange">
    {(close) => (
      <BulkWork
        action="requeue"
        settings={{ delay_ms: 0 }}
        filter={{ ...filter, ...retryFilter }}
        what="the matching tasks that wait for a retry"
        onClose={close}
      />
    )}
  </DialogButton>
);
