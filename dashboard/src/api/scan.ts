// The node looks at 100,000 rows for one page, so a rare match takes several requests to find.
import { useLayoutEffect, useState } from "preact/hooks";
import { get, Problem, queryOf } from "./request";
import type { ListPlansResponse } from "./schema_types";
import type { Plan, Task, TaskList } from "./types";

export interface Found<Item> {
  items: Item[];
  /** Where the search can go on; absent if it has looked at everything. */
  next?: string;
}

export type ReadPage<Item> = (next: string | undefined, signal: AbortSignal) => Promise<Found<Item>>;
type Filter = Parameters<typeof queryOf>[0];

export const taskPages =
  (filter: Filter): ReadPage<Task> =>
  async (next, signal) => {
    const page = await get<TaskList>(`/tasks${queryOf({ ...filter, page_token: next })}`, signal);
    return { items: page.tasks, next: page.next_page_token };
  };

export const planPages =
  (filter: Filter): ReadPage<Plan> =>
  async (next, signal) => {
    const page = await get<ListPlansResponse>(`/plans${queryOf({ ...filter, before_id: next })}`, signal);
    return { items: page.plans, next: page.next_before_id };
  };

/** Reads pages until it has `wanted` items or there are no more. `onPage` gets all that were found so far. */
export async function scan<Item>(
  read: ReadPage<Item>,
  wanted: number,
  signal: AbortSignal,
  onPage?: (found: Found<Item>) => void,
): Promise<Found<Item>> {
  let found: Found<Item> = { items: [] };
  do {
    const page = await read(found.next, signal);
    found = { items: [...found.items, ...page.items], next: page.next };
    onPage?.(found);
  } while (found.next && found.items.length < wanted);
  return found;
}

export interface Scan<Item> extends Found<Item> {
  isDone: boolean;
  problem?: Problem;
}

/** Scans once, when the component appears, and shows matches as they are found. */
export function useScan<Item>(read: ReadPage<Item>, wanted: number): Scan<Item> {
  const [state, setState] = useState<Scan<Item>>({ items: [], isDone: false });
  useLayoutEffect(() => {
    const abort = new AbortController();
    scan(read, wanted, abort.signal, (found) => setState({ ...found, isDone: false })).then(
      (found) => setState({ ...found, isDone: true }),
      (failure) =>
        setState((known) => ({
          ...known,
          isDone: true,
          problem: failure instanceof Problem ? failure : new Problem(0, "internal", String(failure)),
        })),
    );
    return () => abort.abort();
  }, []);
  return state;
}
