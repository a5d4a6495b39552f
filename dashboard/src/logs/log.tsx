// A task's log, with search, filters and a download.
import { signal } from "@preact/signals";
import { useMemo, useState } from "preact/hooks";
import { isFinal, type Task } from "../api/types";
import { DownloadLink } from "../parts/files";
import { TaskLink } from "../parts/links";
import { bytes, count } from "../parts/text";
import { useLog } from "./read_log";
import { matchesMax, Search } from "./search";
import { type Target, Viewer } from "./viewer";

/** Shared, so that the choice holds for the next log too. */
const withTimes = signal(false);

function SearchBox({
  text,
  position,
  total,
  onText,
  onMove,
}: {
  text: string;
  position: number;
  total: number;
  onText: (text: string) => void;
  onMove: (step: number) => void;
}) {
  const onKeyDown = (event: KeyboardEvent) => {
    if (event.key === "Enter") onMove(event.shiftKey ? -1 : 1);
    // Escape empties the field first, and closes a surrounding panel only after that.
    if (event.key === "Escape" && text) event.stopPropagation();
  };
  return (
    <div class="log-search">
      <input
        type="search"
        aria-label="Search the log"
        placeholder="Search the log"
        maxLength={1_000}
        value={text}
        onInput={(event) => onText(event.currentTarget.value)}
        onKeyDown={onKeyDown}
      />
      <output class="quiet">
        {text &&
          (total === 0 ? "No matches" : `${count(position + 1)} of ${count(total)}${total === matchesMax ? "+" : ""}`)}
      </output>
      <button
        type="button"
        aria-label="Previous match"
        title="Previous match (Shift+Enter)"
        disabled={total === 0}
        onClick={() => onMove(-1)}
      >
        ↑
      </button>
      <button
        type="button"
        aria-label="Next match"
        title="Next match (Enter)"
        disabled={total === 0}
        onClick={() => onMove(1)}
      >
        ↓
      </button>
    </div>
  );
}

function Choice({
  label,
  all,
  value,
  choices,
  onChoose,
}: {
  label: string;
  all: string;
  value: string;
  choices: [value: string, text: string][];
  onChoose: (value: string) => void;
}) {
  return (
    <select aria-label={label} value={value} onInput={(event) => onChoose(event.currentTarget.value)}>
      <option value="">{all}</option>
      {choices.map(([one, text]) => (
        <option key={one} value={one}>
          {text}
        </option>
      ))}
    </select>
  );
}

/** Give it the task's id as its key. */
export function Log({ task: { id, status, step_name } }: { task: Task }) {
  const { log, failure, loadedBytes, loadAll } = useLog(id, status);
  const [text, setText] = useState("");
  const [attempt, setAttempt] = useState("");
  const [stream, setStream] = useState("");
  const blocks = useMemo(
    () =>
      log.blocks().filter((one) => (!attempt || one.attempt === Number(attempt)) && (!stream || one.stream === stream)),
    [log, log.offset, attempt, stream],
  );
  const search = useMemo(() => new Search(text), [text]);
  const matches = useMemo(() => search.matchesIn(blocks), [search, blocks]);

  // Each new search or filter starts at its first match, or else at the end.
  const start = useMemo(
    (): Target => (matches.length > 0 ? { to: "match", match: matches[0] } : { to: "end" }),
    [log, search, attempt, stream, matches.length > 0],
  );
  const [moved, setMoved] = useState<{ start: Target; target: Target; position: number }>();
  const { target, position } = moved?.start === start ? moved : { target: start, position: 0 };
  const move = (step: number) => {
    const next = (position + step + matches.length) % matches.length;
    if (matches.length > 0) setMoved({ start, target: { to: "match", match: matches[next] }, position: next });
  };

  const isLoading = log.offset === log.start && status.log_bytes > log.start;
  const empty = isLoading
    ? "Loading…"
    : attempt || stream
      ? "No output matches the filter."
      : `No output${isFinal(status.state) ? "" : " yet"}.`;
  const earlier = status.reused_task_id ?? (status.reason === "cached" ? status.cache?.source_task_id : undefined);
  if (status.log_bytes === 0 && earlier)
    return (
      <p class="empty">
        This step took its result from <TaskLink id={earlier}>an earlier run</TaskLink>, which has the log.
      </p>
    );
  if (status.log_bytes === 0 && log.offset === 0 && status.state !== "running") return <p class="empty">{empty}</p>;
  return (
    <div class="log-view">
      <div class="log-tools">
        <SearchBox text={text} position={position} total={matches.length} onText={setText} onMove={move} />
        {(log.attempts.size > 1 || attempt) && (
          <Choice
            label="Attempt"
            all="All attempts"
            value={attempt}
            choices={[...log.attempts].map((one) => [String(one), `Attempt ${one}`])}
            onChoose={setAttempt}
          />
        )}
        <Choice
          label="Stream"
          all="Both streams"
          value={stream}
          choices={[
            ["stdout", "stdout"],
            ["stderr", "stderr"],
          ]}
          onChoose={setStream}
        />
      </div>
      {log.start > 0 && (
        <p class="log-note">
          The first {bytes(log.start)} are not shown or searched.{" "}
          {loadedBytes === undefined ? (
            <button type="button" class="link-like" onClick={loadAll}>
              Load the whole log
            </button>
          ) : (
            <progress aria-label="Loading the whole log" max={log.offset} value={loadedBytes} />
          )}
        </p>
      )}
      <Viewer
        blocks={blocks}
        target={target}
        search={search}
        withTimes={withTimes.value}
        withAttempts={log.attempts.size > 1 && !attempt}
        withNumbers={log.start === 0}
        empty={empty}
      />
      <div class="log-tools">
        <label class="check">
          <input type="checkbox" checked={withTimes.value} onChange={() => (withTimes.value = !withTimes.value)} />{" "}
          Timestamps
        </label>
        {(["start", "end"] as const).map((to) => (
          <button
            key={to}
            type="button"
            class="link-like"
            onClick={() => setMoved({ start, target: { to }, position })}
          >
            {to === "start" ? "Top" : status.state === "running" ? "Follow" : "Bottom"}
          </button>
        ))}
        <span class="log-download">
          <DownloadLink route={`/tasks/${id}/logs`} fileName={`${step_name ? `${step_name}-` : ""}${id}.log`}>
            Download
          </DownloadLink>{" "}
          <span class="quiet">{bytes(Math.max(log.offset, status.log_bytes))}</span>
        </span>
      </div>
      {status.log_truncated && (
        <p class="log-note">
          The node dropped a part of the output, because the log reached <code>tasks.log_bytes_max</code>.
        </p>
      )}
      {failure && <p class="problem">{failure}</p>}
    </div>
  );
}
