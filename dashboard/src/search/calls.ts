// Finds tasks by their type and arguments. The node filters only by whole types, so the page compares the rest.
import { caller, mayNot } from "../api/caller";
import { get } from "../api/request";
import { type ReadPage, scan, taskPages } from "../api/scan";
import type { Status, Task } from "../api/types";
import { shortArguments } from "../parts/names";
import { exactNames } from "../parts/scope";

const typesMax = 10;
const pageTasks = 500;
const pagesPerRound = 4;

/** A caller with a scope cannot list the types, so it gets those that its scope names, and those of its newest tasks. */
async function readTypes(signal: AbortSignal): Promise<string[]> {
  if (mayNot("GetStatus")) {
    const { items } = await taskPages({ newest_first: true, limit: 1_000 })(undefined, signal);
    return [...new Set([...exactNames(caller.value?.task_types), ...items.flatMap(({ spec }) => spec.type ?? [])])];
  }
  const { tasks } = await get<Status>("/status", signal);
  return tasks.filter((one) => Object.values(one.by_state).some((count) => count > 0)).map((one) => one.type);
}

/** The newest tasks whose type contains `text`. Of many such types, the shortest are the closest matches. */
export function tasksByType(text: string, wanted: number): ReadPage<Task> {
  return async (_, signal) => {
    const types = (await readTypes(signal)).filter((type) => type.toLowerCase().includes(text.toLowerCase()));
    const closest = types.sort((left, right) => left.length - right.length).slice(0, typesMax);
    const items: Task[] = [];
    for (const type of closest)
      items.push(...(await scan(taskPages({ type, newest_first: true, limit: wanted }), wanted, signal)).items);
    return { items: items.sort((left, right) => (left.id < right.id ? 1 : -1)) };
  };
}

const wordsOf = (text: string): string[] =>
  text
    .toLowerCase()
    .replaceAll('"', "")
    .split(/[\s(),…]+/)
    .filter(Boolean);

function hasWords({ spec }: Task, words: string[]): boolean {
  const call = `${spec.type} ${shortArguments(spec.payload)} ${spec.payload?.replaceAll('":', "=") ?? ""}`
    .toLowerCase()
    .replaceAll('"', "");
  // JSON doubles each backslash.
  return words.every((word) => call.includes(word) || call.includes(word.replaceAll("\\", "\\\\")));
}

export interface ArgumentSearch {
  items: Task[];
  /** The number of tasks that have been compared. */
  searched: number;
  /** Set if the text begins with a type, whose tasks are then the only ones read. */
  type?: string;
  next?: string;
}

/** Compares the next 2,000 tasks or 2 MiB with the words of `text`, newest first. */
export async function searchArguments(
  text: string,
  before: ArgumentSearch | undefined,
  signal: AbortSignal,
): Promise<ArgumentSearch> {
  const words = wordsOf(text);
  if (words.length === 0) return { items: [], searched: 0 };
  const hasType = /[\s(]/.test(text);
  let found = before ?? {
    items: [],
    searched: 0,
    type: hasType ? (await readTypes(signal)).find((type) => type === text.split(/[\s(]/)[0]) : undefined,
  };
  const read = taskPages({ type: found.type, newest_first: true, with_payload: true, limit: pageTasks });
  const isFoundByName = ({ spec }: Task) =>
    [spec.type, spec.title].some((name) => name?.toLowerCase().includes(text.toLowerCase()));
  for (let pages = 0; pages < pagesPerRound; ++pages) {
    const { items, next } = await read(found.next, signal);
    found = {
      ...found,
      next,
      searched: found.searched + items.length,
      items: [...found.items, ...items.filter((task) => !isFoundByName(task) && hasWords(task, words))],
    };
    if (!next) break;
  }
  return found;
}
