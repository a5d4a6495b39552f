// Ends the backoff of tasks that wait for a retry. A bulk change cannot tell them from tasks that are scheduled for
// later, so the page finds them and moves each one.
import { useEffect, useRef, useState } from "preact/hooks";
import { Problem, request } from "../api/request";
import { type ReadPage, taskPages, useScan } from "../api/scan";
import type { Task } from "../api/types";
import { Action, tell } from "../parts/actions";
import { Back, DialogButton, messageOf } from "../parts/form";
import { count, plural } from "../parts/text";
import { isRetrying } from "./parking";

type Filter = Record<string, string>;

const pageSize = 1_000;
const tasksMax = 5_000;

/** The revision protects a task that has changed since it was read, such as one that somebody has postponed. */
const moveOf = (task: Task) => ({ delay_ms: 0, expected_revision: task.revision });

/** Shown only for a task that waits for a retry. */
export function RunNowButton({ task, onDone }: { task: Task; onDone: () => void }) {
  if (!isRetrying(task)) return null;
  return <Action isMain label="Run now" operation="MoveTasks" path={`/tasks/${task.id}/move`} body={moveOf(task)} done="Task requeued" onDone={onDone} />;
}

/** Reads pages of `limit` scheduled tasks, newest first, and keeps those that wait for a retry. */
export const retryPages =
  (filter: Filter, limit: number): ReadPage<Task> =>
  async (next, signal) => {
    const page = await taskPages({ ...filter, state: "scheduled", newest_first: true, limit })(next, signal);
    return { ...page, items: page.items.filter(isRetrying) };
  };

/** Moves the tasks and reports the outcome. It skips a task that has changed, and stops at any other error. */
async function runAll(tasks: Task[], onProgress: (done: number) => void): Promise<void> {
  let moved = 0;
  for (const [done, task] of tasks.entries()) {
    onProgress(done);
    try {
      await request("POST", `/tasks/${task.id}/move`, moveOf(task));
      ++moved;
    } catch (failure) {
      const hasChanged = failure instanceof Problem && (failure.field === "expected_revision" || failure.code === "not_found");
      if (!hasChanged) return tell(`Stopped after requeuing ${count(moved)} of ${plural(tasks.length, "task")}: ${messageOf(failure)}`, true);
    }
  }
  const skipped = tasks.length - moved;
  tell(`${plural(moved, "task")} requeued${skipped > 0 ? `, ${count(skipped)} had changed in the meantime` : ""}`);
}

function RunRetries({ filter, onClose }: { filter: Filter; onClose: () => void }) {
  const found = useScan(retryPages(filter, pageSize), tasksMax);
  const [done, setDone] = useState<number | null>(null);
  const isOpen = useRef(true);
  useEffect(() => {
    return () => {
      isOpen.current = false;
    };
  }, []);
  if (found.problem) return <p class="problem">{found.problem.message}</p>;
  if (!found.isDone) return <p aria-live="polite">Counting…</p>;

  const tasks = found.items;
  if (done !== null) return <p>Requeuing {count(done + 1)} of {count(tasks.length)}. Keep this tab open.</p>;
  const start = async () => {
    await runAll(tasks, setDone);
    if (isOpen.current) onClose();
  };
  return (
    <>
      <p>
        This will requeue <b>{plural(tasks.length, "task")}</b> waiting for a retry. Tasks that are scheduled for later keep their start time.
      </p>
      {found.next && <p class="quiet">These are the newest matches. Repeat this or narrow the filter to reach older ones.</p>}
      <footer>
        <Back onClick={onClose} />
        <button type="button" class="main" disabled={tasks.length === 0} onClick={start}>
          Run {count(tasks.length)} now
        </button>
      </footer>
    </>
  );
}

/** Counts the tasks that match `filter` and wait for a retry, asks, and runs them. */
export const RunRetriesButton = ({ filter }: { filter: Filter }) => (
  <DialogButton label="Run retries now" operation="MoveTasks">
    {(close) => <RunRetries filter={filter} onClose={close} />}
  </DialogButton>
);
