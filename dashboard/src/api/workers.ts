import { signal } from "@preact/signals";
import { may } from "./caller";
import { get } from "./request";
import type { ListWorkersResponse } from "./schema_types";

/** Names by id: people know workers by theirs. Read once, and again for one that is not known. */
const names = signal<Record<string, string>>({});
let reading: Promise<void> | null = null;
let readAt = 0;
const pauseMin = 10_000;

async function read() {
  readAt = Date.now();
  const { workers } = await get<ListWorkersResponse>("/workers?limit=1000");
  names.value = Object.fromEntries(workers.map((one) => [one.id, one.spec.name]));
}

export function workerName(id: string): string {
  const known = names.value[id];
  if (!known && may("ListWorkers") && !reading && Date.now() - readAt > pauseMin) reading = read().catch(() => undefined).finally(() => void (reading = null));
  return known ?? id;
}
