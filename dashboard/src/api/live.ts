// The one event stream of the page. It tells every two seconds how the node is, and the events that the view asked for.
// After a loss it goes on behind the last one that it saw. While nobody looks at the page there is none.
// A caller with a scope may not read the node's status, so the page then polls for the end of the event log.
import { effect, signal } from "@preact/signals";
import { caller, may } from "./caller";
import { readStream } from "./event_stream";
import { get, loginNeeded, Problem } from "./request";
import type { Caller, EventPage } from "./schema_types";
import type { Activity, Cluster, HiveEvent, Status } from "./types";

export const status = signal<Status | null>(null);
export const cluster = signal<Cluster | null>(null);
export const activity = signal<Activity[]>([]);
/** "live": something came within the last seconds. */
export const link = signal<{ state: "connecting" | "live" | "silent" | "offline"; since: number; why?: string }>({ state: "connecting", since: Date.now() });
/** The time of the node, in ms since 1970, moved on each second. */
export const now = signal(Date.now());
/** Grows whenever something has changed at the node. */
export const changes = signal(0);
/** Grows every two seconds while the node answers. */
export const beats = signal(0);
/** Whether somebody may look at the page: it is not in a tab behind others. */
export const isSeen = signal(!document.hidden);

const periodsKept = 180;
const silentAfter = 4_500;
const deadAfter = 10_000;
const pauseMax = 8_000;
/** Streams that are cut more often than this count as an outage. */
const resumeIntervalMin = 1_000;
const pollInterval = 2_000;
/** A cursor that no log reaches. */
export const farBehind = "e999999999999999";

/** Operators' business, which is rare: what every view listens to if it asks for nothing else. */
const quietFilter = "name=worker.lost&name=queue.*&name=hold.*&name=token.*";

let filter = quietFilter;
let onEvent: ((event: HiveEvent) => void) | null = null;
let cursor = "";
let lastWord = 0;
let clockAhead = 0;
let running: AbortController | null = null;

export const nodeTime = () => Date.now() + clockAhead;

function mergeActivity(known: Activity[], news: Activity[]): Activity[] {
  if (news.length === 0) return known;
  const first = news[0].begin_at;
  return [...known.filter((one) => one.begin_at < first), ...news].slice(-periodsKept);
}

function takeStatus(told: Status) {
  clockAhead = Date.parse(told.now_at) - Date.now();
  now.value = nodeTime();
  activity.value = mergeActivity(activity.value, told.activity);
  status.value = told;
  ++beats.value;
  changes.value = told.event_seq_last;
}

async function readStatus(signal: AbortSignal) {
  const [told, members] = await Promise.all([get<Status>(`/status?activity_periods=${periodsKept}`, signal), get<Cluster>("/cluster", signal)]);
  takeStatus(told);
  cluster.value = members;
}

async function readLogEnd(signal: AbortSignal) {
  const { last_cursor } = await get<EventPage>(`/events?limit=1&after=${farBehind}`, signal);
  ++beats.value;
  changes.value = Number(last_cursor.slice(1));
}

const pause = (ms: number, signal: AbortSignal) =>
  new Promise<void>((resolve) => {
    const stop = () => {
      clearTimeout(timer);
      signal.removeEventListener("abort", stop);
      removeEventListener("online", stop);
      resolve();
    };
    const timer = setTimeout(stop, ms);
    signal.addEventListener("abort", stop);
    addEventListener("online", stop);
  });

/** A failure counts as silence. */
async function pollLogEnd(signal: AbortSignal, onWord: () => void) {
  for (await pause(pollInterval, signal); !signal.aborted; await pause(pollInterval, signal)) await readLogEnd(signal).then(onWord, () => undefined);
}

async function run(own: AbortController) {
  let wait = 500;
  let resumedAt = 0;
  const onWord = () => {
    lastWord = Date.now();
    wait = 500;
    if (link.value.state !== "live") link.value = { state: "live", since: lastWord };
  };
  while (!own.signal.aborted) {
    const attempt = new AbortController();
    const stop = () => attempt.abort();
    own.signal.addEventListener("abort", stop, { once: true });
    const watch = setInterval(() => {
      if (Date.now() - lastWord > deadAfter) attempt.abort();
    }, 1_000);
    lastWord = Date.now();
    let why = "the event stream ended";
    let isResumable = false;
    try {
      caller.value = await get<Caller>("/whoami", attempt.signal);
      const hasStatus = may("GetStatus");
      if (hasStatus) {
        // The stream's first word may take two seconds, and leaves out a quarter of an hour of history.
        await readStatus(attempt.signal);
      } else {
        status.value = cluster.value = null; // of an earlier login
        await readLogEnd(attempt.signal);
        void pollLogEnd(attempt.signal, onWord);
      }
      await readStream(
        `/events?with_status=${hasStatus}&${filter}`,
        cursor,
        attempt.signal,
        (event) => {
          isResumable = event.name !== "end";
          if (event.id) cursor = event.id;
          if (event.name === "status") {
            const told = JSON.parse(event.data);
            if (told.cluster) cluster.value = told.cluster;
            takeStatus(told.status);
          } else if (event.name === "end") {
            why = JSON.parse(event.data).detail ?? why;
            cursor = ""; // what is gone from the log cannot be gone on from
          } else if (event.data) {
            onEvent?.(JSON.parse(event.data));
          }
        },
        onWord,
      );
    } catch (failure) {
      if (failure instanceof Problem) why = failure.message;
      else if (!own.signal.aborted) why = "the connection was lost";
    } finally {
      attempt.abort();
      clearInterval(watch);
      own.signal.removeEventListener("abort", stop);
    }
    if (own.signal.aborted) return;
    // Proxies end healthy streams after a fixed time. The page is offline only if it cannot open the next one.
    if (isResumable && link.value.state === "live" && Date.now() - resumedAt > resumeIntervalMin) {
      resumedAt = Date.now();
      continue;
    }
    if (link.value.state !== "offline") link.value = { state: "offline", since: lastWord, why };
    if (loginNeeded.value !== null) return;
    await pause(wait, own.signal);
    wait = Math.min(wait * 2, pauseMax);
  }
}

function restart() {
  running?.abort();
  running = null;
  if (document.hidden || loginNeeded.value !== null) return;
  running = new AbortController();
  void run(running);
}

/** Has the stream tell of events, from behind `after` on. Without a filter it is silent about them. */
export function listen(asked: { filter: string; after?: string; onEvent: (event: HiveEvent) => void } | null) {
  filter = asked?.filter ?? quietFilter;
  onEvent = asked?.onEvent ?? null;
  cursor = asked?.after ?? "";
  restart();
}

export function startLive() {
  document.addEventListener("visibilitychange", () => {
    isSeen.value = !document.hidden;
    restart();
  });
  setInterval(() => {
    now.value = nodeTime();
    const isSilent = Date.now() - lastWord > silentAfter;
    if (link.value.state === "live" && isSilent) link.value = { state: "silent", since: lastWord };
  }, 1_000);
  effect(() => {
    if (loginNeeded.value === null) restart();
  });
}
