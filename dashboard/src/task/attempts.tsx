import { now } from "../api/live";
import { isFinal, type PastAttempt, type Task } from "../api/types";
import { WorkerLink } from "../parts/links";
import { duration, plural, words } from "../parts/text";
import { Resources, Usage } from "./resources";

interface Stretch {
  kind: "queued" | "leased" | "running";
  from: number;
  to: number;
}

/** When an attempt waited, was on its way to a worker, and ran. */
function stretches(one: PastAttempt, end: number): Stretch[] {
  const at = (time?: string) => (time ? Date.parse(time) : undefined);
  const [queued, leased, started] = [at(one.queued_at), at(one.leased_at), at(one.started_at)];
  const list: Stretch[] = [];
  if (queued !== undefined) list.push({ kind: "queued", from: queued, to: leased ?? end });
  if (leased !== undefined) list.push({ kind: "leased", from: leased, to: started ?? end });
  if (started !== undefined) list.push({ kind: "running", from: started, to: end });
  return list;
}

/** A bar for each attempt, with what it used beside what the task asked for. */
export function Attempts({ task }: { task: Task }) {
  const { status } = task;
  const past = status.past_attempts ?? [];
  const isWaiting = status.state === "queued" || status.state === "scheduled" || status.state === "blocked";
  // The node does not list an attempt that ended in a suspension, but the status still has its times.
  const suspension = status.reason === "suspended" &&
    status.state === "blocked" && { ended_at: status.journal?.suspended_at ?? status.updated_at };
  const current: PastAttempt =
    isWaiting && !suspension
      ? { attempt: status.attempt + 1, queued_at: status.state === "queued" ? status.queued_at : undefined }
      : {
          attempt: status.attempt,
          worker_id: status.worker_id,
          worker_version: status.worker_version,
          queued_at: status.queued_at,
          leased_at: status.leased_at,
          started_at: status.started_at,
          ended_at: status.finished_at,
          reason: status.reason,
          text: status.reason_text,
          usage: status.usage,
          ...suspension,
        };
  const end = isFinal(status.state)
    ? Date.parse(status.finished_at ?? status.created_at)
    : current.ended_at
      ? Date.parse(current.ended_at)
      : now.value;
  const rows = [...past, ...(current.queued_at ? [current] : [])];
  const first = Math.min(
    Date.parse(status.created_at),
    ...rows.flatMap((one) => (one.queued_at ? [Date.parse(one.queued_at)] : [])),
  );
  const wakings = status.journal?.wakings ?? 0;
  const whole = Math.max(1, end - first);
  return (
    <>
      <Resources task={task} />
      {rows.length === 0 && (
        <p class="empty">{status.attempt === 0 ? "No attempt has been made." : "No attempt is running."}</p>
      )}
      {wakings > 0 && (
        <p class="quiet">
          The function has resumed {plural(wakings, "time")}, each with a new attempt number. The journal shows its
          earlier work.
        </p>
      )}
      <ol class="attempts">
        {rows.map((one) => {
          const parts = stretches(one, one.ended_at ? Date.parse(one.ended_at) : end);
          const text = parts
            .map(
              (part) =>
                `${{ queued: "waited", leased: "leased for", running: "ran" }[part.kind]} ${duration(part.to - part.from)}`,
            )
            .join(", ");
          return (
            <li key={one.attempt}>
              <span>{one.attempt}</span>
              <div class="track" role="img" aria-label={text} title={text}>
                {parts.map((part) => (
                  <i
                    key={part.kind}
                    class={part.kind}
                    style={{
                      left: `${(100 * (part.from - first)) / whole}%`,
                      width: `max(2px, ${(100 * (part.to - part.from)) / whole}%)`,
                    }}
                  />
                ))}
              </div>
              <p>
                {text}
                {one.worker_id && (
                  <>
                    {" "}
                    on <WorkerLink id={one.worker_id} />
                  </>
                )}
                {one.worker_version && ` (version ${one.worker_version})`}
                {one.reason && one.ended_at && (
                  <span class="quiet">
                    : {words(one.reason)}
                    {one.text && `, ${one.text}`}
                  </span>
                )}
                <Usage task={task} attempt={one} />
              </p>
            </li>
          );
        })}
      </ol>
    </>
  );
}
