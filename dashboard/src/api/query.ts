import { useCallback, useEffect, useLayoutEffect, useRef, useState } from "preact/hooks";
import { beats, changes, link, status } from "./live";
import { get, Problem, queryOf } from "./request";
import type { TaskList } from "./types";

export interface Query<T> {
  data?: T;
  problem?: Problem;
  isLoading: boolean;
  reload: () => void;
}

const spacingMin = 1_500;
/** What is read again takes a twentieth of the time at most. */
const spacingFactor = 20;

/** Calls `read` now, whenever `key` changes, after a loss of the link, and (`isLive`) when something has changed at the node. null: not now. */
export function useRead<T>(key: string | null, read: (signal: AbortSignal) => Promise<T>, isLive = true): Query<T> {
  const [answer, setAnswer] = useState<{ key: string | null; data?: T; problem?: Problem }>({ key });
  const reader = useRef(read);
  reader.current = read;
  const follows = useRef(isLive);
  follows.current = isLive;
  /** isDue: with the next status it is read again. */
  const state = useRef({ began: 0, took: 0, isBusy: false, isDue: false, timer: 0 });
  const abort = useRef<AbortController | null>(null);

  const load = useCallback(async () => {
    if (key === null) return;
    const at = state.current;
    abort.current?.abort();
    const own = (abort.current = new AbortController());
    at.isBusy = true;
    at.isDue = false;
    at.began = performance.now();
    try {
      const data = await reader.current(own.signal);
      if (!own.signal.aborted) setAnswer({ key, data });
    } catch (failure) {
      const problem = failure instanceof Problem ? failure : new Problem(0, "internal", String(failure));
      if (own.signal.aborted) return;
      at.isDue = problem.status < 400 || problem.status >= 500;
      // What was read before stays, unless it is gone: the banner says that it is old.
      setAnswer((known) => ({ key, data: known.key === key && problem.status !== 404 ? known.data : undefined, problem }));
    }
    if (own.signal.aborted) return;
    at.isBusy = false;
    at.took = performance.now() - at.began;
  }, [key]);

  // Not useEffect, which waits until something has been drawn: the answer is what there is to draw.
  useLayoutEffect(() => {
    void load();
    const at = state.current;
    const stopRetries = beats.subscribe(() => {
      // The link is still offline at the first status after a loss. What is under way since then may hang.
      if ((at.isDue && !at.isBusy) || link.peek().state === "offline") void load();
    });
    let seen = changes.peek();
    const stop = changes.subscribe((value) => {
      if (value === seen) return;
      seen = value;
      if (at.timer) return;
      const spacing = Math.max(spacingMin, at.took * spacingFactor);
      at.timer = window.setTimeout(
        () => {
          at.timer = 0;
          if (!follows.current) return;
          if (at.isBusy) at.isDue = true;
          else void load();
        },
        Math.max(0, at.began + spacing - performance.now()),
      );
    });
    return () => {
      stop();
      stopRetries();
      clearTimeout(at.timer);
      at.timer = 0;
      abort.current?.abort();
    };
  }, [load]);

  const isOwn = answer.key === key;
  return { data: isOwn ? answer.data : undefined, problem: isOwn ? answer.problem : undefined, isLoading: !isOwn || (answer.data === undefined && !answer.problem), reload: load };
}

export const useQuery = <T>(path: string | null, isLive = true): Query<T> => useRead(path, (signal) => get<T>(path!, signal), isLive);

/** Reads `path` again every `everyMs` by the node's status, for answers that change as time passes. */
export function usePolled<T>(path: string | null, everyMs: number): Query<T> {
  const query = useQuery<T>(path, false);
  const turn = status.value && Math.floor(Date.parse(status.value.now_at) / everyMs);
  useEffect(() => {
    if (!query.isLoading) query.reload();
  }, [turn]);
  return query;
}

const pageRows = 200;
const liveRowsMax = 1_000;

/** A list of tasks that grows as one scrolls. Up to 1,000 rows it follows what happens; more are read again on demand. */
export function useTasks(fields: Record<string, string | string[] | boolean | undefined>) {
  const key = queryOf(fields);
  const begin = { key, limit: pageRows, wanted: 1, isBusy: false };
  const state = useRef(begin);
  if (state.current.key !== key) state.current = begin;
  const at = state.current;
  const [long, setLong] = useState<(TaskList & { key: string }) | null>(null);
  const isFrozen = long?.key === key;
  const first = useRead(
    `/tasks${key}`,
    async (signal) => {
      const { limit } = state.current;
      return { ...(await get<TaskList>("/tasks" + queryOf({ ...fields, limit }), signal)), limit };
    },
    !isFrozen,
  );
  // The rows and the token behind them are always of the same answer.
  const list = isFrozen ? long : first.data;
  const tasks = list?.tasks ?? [];
  const token = list?.next_page_token;

  const goOn = async () => {
    if (!token || tasks.length >= at.wanted || at.isBusy) return;
    at.isBusy = true;
    try {
      if (!isFrozen && tasks.length >= first.data!.limit && at.limit < liveRowsMax) {
        at.limit += pageRows;
        await first.reload();
      } else {
        const page = await get<TaskList>("/tasks" + queryOf({ ...fields, with_counts: false, limit: liveRowsMax, page_token: token }));
        if (state.current === at) setLong({ ...page, key, tasks: [...tasks, ...page.tasks] });
      }
    } catch {
      // The next status tries again.
    } finally {
      at.isBusy = false;
    }
  };
  // The node looks at so many tasks a time: an answer may have no rows, and yet more behind it.
  useEffect(() => void goOn(), [list, beats.value]);

  return {
    ...first,
    problem: list ? undefined : first.problem,
    isLoading: first.isLoading || (tasks.length === 0 && Boolean(token)),
    tasks,
    hasMore: Boolean(token),
    loadMore: () => {
      at.wanted = tasks.length + 1;
      void goOn();
    },
    isFrozen,
    restart: async () => {
      state.current = begin;
      await first.reload();
      setLong(null);
    },
  };
}
