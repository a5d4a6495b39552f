import { useEffect, useRef, useState } from "preact/hooks";
import { isSeen, link } from "../api/live";
import { send } from "../api/request";
import type { GetTaskLogsResponse } from "../api/schema_types";
import type { TaskStatus } from "../api/types";
import { messageOf } from "../parts/form";
import { LogText } from "./log_text";

/** The most that the node returns for one request. */
const pageBytes = 512 << 10;
const parallelPages = 4;
/** Of a longer log, only this much of the end is read until the user asks for all of it. */
const tailBytes = parallelPages * pageBytes;
const pollMs = 500;
const retryMs = 2_000;

async function readPage(id: string, offset: number, signal: AbortSignal): Promise<GetTaskLogsResponse> {
  const response = await send("GET", `/tasks/${id}/logs?offset=${offset}&limit_bytes=${pageBytes}`, {
    headers: { Accept: "application/json" },
    signal,
  });
  return response.json();
}

/** Adds the next pages to `log`, which has at least `size` bytes at the node. Returns whether more is there already. */
async function readMore(id: string, log: LogText, size: number, signal: AbortSignal): Promise<boolean> {
  const count = Math.max(1, Math.min(parallelPages, Math.ceil((size - log.offset) / pageBytes)));
  const offsets = Array.from({ length: count }, (_, at) => log.offset + at * pageBytes);
  const pages = await Promise.all(offsets.map((offset) => readPage(id, offset, signal)));
  signal.throwIfAborted();
  for (const [at, page] of pages.entries()) {
    for (const chunk of page.chunks) log.add(chunk);
    log.offset = page.next_offset;
    // A page that skips the dropped middle of a log ends later than expected, so the next ones would repeat its text.
    const end = offsets[at] + pageBytes;
    if (page.next_offset !== end) return page.next_offset > end;
  }
  return true;
}

/** Reads a task's log, and follows it while the task runs. It polls, because a browser has only six connections to a node. */
export function useLog(id: string, status: TaskStatus) {
  const [reading, setReading] = useState(() => new LogText(Math.max(0, status.log_bytes - tailBytes)));
  const [failure, setFailure] = useState("");
  const [, setOffset] = useState(0);
  const size = useRef(0);
  size.current = status.log_bytes;
  const isOn = isSeen.value && link.value.state !== "offline";
  const isRunning = status.state === "running";
  useEffect(() => {
    if (!isOn || (!isRunning && reading.offset >= size.current)) return;
    const stop = new AbortController();
    let timer = 0;
    const read = async () => {
      try {
        const hasMore = await readMore(id, reading, size.current, stop.signal);
        setFailure("");
        setOffset(reading.offset);
        if (hasMore || isRunning) timer = window.setTimeout(read, hasMore ? 0 : pollMs);
      } catch (problem) {
        if (stop.signal.aborted) return;
        setFailure(messageOf(problem));
        timer = window.setTimeout(read, retryMs);
      }
    };
    void read();
    return () => {
      stop.abort();
      clearTimeout(timer);
    };
  }, [id, reading, isOn, isRunning, isRunning ? 0 : status.log_bytes]);
  // The end stays on show until the whole log has caught up with it.
  const shown = useRef(reading);
  if (reading.offset >= shown.current.offset) shown.current = reading;
  return {
    log: shown.current,
    failure,
    /** While the whole log is being read: the bytes so far. */
    loadedBytes: shown.current === reading ? undefined : reading.offset,
    loadAll: () => setReading(new LogText()),
  };
}
