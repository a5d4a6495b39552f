// Changes of many tasks: first counted by the node, then asked about, then made by it, whatever becomes of the page.
import { useEffect, useRef, useState } from "preact/hooks";
import { may } from "../api/caller";
import { get, Problem, request } from "../api/request";
import type { GetBulkChangeResponse } from "../api/schema_types";
import type { BulkChange } from "../api/types";
import { Dialog, tell } from "../parts/actions";
import { Warnings } from "../parts/form";
import { count, plural } from "../parts/text";

/** "requeue" is a move that ends a backoff. */
type Kind = "cancel" | "retry" | "purge" | "move" | "requeue";
const names: Record<Kind, string> = { cancel: "Cancel", retry: "Retry", purge: "Purge", move: "Move", requeue: "Requeue" };
const past: Record<Kind, string> = { cancel: "canceled", retry: "requeued", purge: "purged", move: "moved", requeue: "requeued" };

/** The API's filter out of what stands in the address. */
function filterOf(fields: Record<string, string>) {
  const { state, reason, label, ...rest } = fields;
  const filter: Record<string, unknown> = { ...rest };
  if (state) filter.states = state.split(",");
  if (reason) filter.reasons = reason.split(",");
  if (rest.with_retried) filter.with_retried = true;
  if (rest.waits_for_approval) filter.waits_for_approval = true;
  if (rest.is_parked) filter.is_parked = true;
  if (label) filter.labels = { [label.split("=")[0]]: label.split("=").slice(1).join("=") };
  return filter;
}

/** "2 tasks with 300 array items". */
const changedText = ({ changed, changed_items }: BulkChange): string => plural(changed, "task") + (changed_items ? ` with ${plural(changed_items, "array item")}` : "");

const pause = (ms: number) => new Promise((resolve) => setTimeout(resolve, ms));

async function run(asked: object, isDry: boolean, onProgress: (change: BulkChange) => void): Promise<BulkChange> {
  let { change } = await request<GetBulkChangeResponse>("POST", "/bulk-changes", { ...asked, is_dry_run: isDry });
  for (let wait = 100; !change.ended_at; wait = Math.min(1_000, wait * 1.5)) {
    onProgress(change);
    await pause(wait);
    change = (await get<GetBulkChangeResponse>(`/bulk-changes/${change.id}`)).change;
  }
  return change;
}

/** The content of a dialog that counts the tasks, asks, and changes them. `settings` are further fields of the change. */
export function BulkWork({ action, settings, filter, what, onClose }: { action: Kind; settings?: object; filter: Record<string, string>; what: string; onClose: () => void }) {
  const asked = { ...settings, action: action === "requeue" ? "move" : action, filter: filterOf(filter) };
  const [found, setFound] = useState<BulkChange | null>(null);
  const [progress, setProgress] = useState<BulkChange | null>(null);
  const [failure, setFailure] = useState("");
  const fail = (problem: unknown) => setFailure(problem instanceof Problem ? problem.message : String(problem));
  const isOpen = useRef(true);
  useEffect(() => {
    run(asked, true, setProgress).then(setFound, fail);
    return () => void (isOpen.current = false);
  }, []);
  const start = async () => {
    setFound(null);
    try {
      const done = await run(asked, false, setProgress);
      const refused = done.refused ? `, ${count(done.refused)} could not be changed: ${done.refusals[0]?.message ?? ""}` : "";
      tell(`${changedText(done)} ${past[action]}${refused}`, done.refused > 0);
      if (isOpen.current) onClose();
    } catch (problem) {
      fail(problem);
    }
  };
  if (failure) return <p class="problem">{failure}</p>;
  if (!found) return <p aria-live="polite">{progress ? `Checked ${plural(progress.looked_at, "task")}…` : "Counting…"}</p>;
  return (
    <>
      <p>
        {names[action]} {what}? This will {action === "purge" ? "permanently delete" : action} <b>{changedText(found)}</b>.
      </p>
      {action === "cancel" && <p class="quiet">A running task is asked to stop, and may still complete.</p>}
      {action === "retry" && filter.is_parked && found.changed === 0 && <p class="quiet">A run that already waits for a worker needs no retry. If its version is gone, use Move runs.</p>}
      <Warnings warnings={found.warning ? [found.warning] : []} />
      {found.refused > 0 && (
        <>
          <p>{plural(found.refused, "matching task")} cannot be {past[action]}:</p>
          <ul class="quiet">
            {found.refusals.map((one) => (
              <li key={one.task_id}>
                {plural(one.count, "task")}: {one.message}
              </li>
            ))}
          </ul>
        </>
      )}
      <footer>
        <button type="button" onClick={onClose}>
          Back
        </button>
        <button type="button" class={action === "cancel" || action === "purge" ? "danger" : "main"} disabled={found.changed === 0} onClick={start}>
          {names[action]} {count(found.changed)}
        </button>
      </footer>
    </>
  );
}

/** Only with a filter that says which tasks: "all there are" is nobody's wish. */
export function BulkActions({ filter, actions, what, isOne }: { filter: Record<string, string>; actions: Kind[]; what: string; isOne?: boolean }) {
  const [open, setOpen] = useState<Kind | null>(null);
  const isNarrow = Object.keys(filter).some((name) => !["state", "reason", "with_retried"].includes(name));
  if (!may("StartBulkChange")) return null;
  return (
    <span class="bulk">
      {actions.map((action) => (
        <button key={action} type="button" disabled={!isNarrow} onClick={() => setOpen(action)}>
          {names[action]}{isOne ? "" : " all"}…
        </button>
      ))}
      {!isNarrow && <span class="quiet">Filter by type, queue or time to enable bulk actions.</span>}
      <Dialog title={open ? `${names[open]} tasks` : ""} isOpen={open !== null} onClose={() => setOpen(null)}>
        {open && <BulkWork action={open} filter={filter} what={what} onClose={() => setOpen(null)} />}
      </Dialog>
    </span>
  );
}
