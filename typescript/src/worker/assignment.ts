// The parts of an assignment that a handler starts from.
import { invalid } from "../base/errors.js";
import { incompleteValues, withValues } from "../base/markers.js";
import { WITH_CLOSURE } from "../base/source_hashes.js";
import type { TaskRef } from "../base/target.js";
import { decode } from "../base/values.js";
import { hashWithClosure, sourceHashOf } from "../client/cache.js";
import type * as Api from "../generated/api.js";
import type { Connection, Query } from "../http/connection.js";
import type { JournalCache } from "./journal_cache.js";

function lacksInputs({ inputs, inputs_omitted }: Api.TaskAssignment): boolean {
  return inputs_omitted > 0 || inputs.some((input) => input.is_truncated);
}

/** Whether a part was too large to come with the assignment. */
export function isIncomplete(assignment: Api.TaskAssignment): boolean {
  return lacksInputs(assignment) || Boolean(assignment.journal?.next_page_token || assignment.journal?.cached_number);
}

/** Fetches the missing inputs and pages of the journal. */
export async function completeAssignment(
  connection: Connection,
  assignment: Api.TaskAssignment,
  cache?: JournalCache,
): Promise<void> {
  const { task_id: taskId, journal } = assignment;
  if (lacksInputs(assignment)) assignment.inputs = await readInputs(connection, taskId, assignment.attempt);
  if (journal?.cached_number) {
    const cached = cache?.take(assignment);
    journal.entries = cached ? cached.concat(journal.entries) : [];
    if (!cached) addPage(journal, await readJournal(connection, taskId, {}));
  }
  while (journal?.next_page_token) {
    addPage(journal, await readJournal(connection, taskId, { page_token: journal.next_page_token }));
  }
}

function addPage(journal: Api.JournalPage, page: Api.JournalPage): void {
  const { entries, stream_bytes } = journal;
  for (const entry of page.entries) entries.push(entry);
  Object.assign(journal, page, { next_page_token: page.next_page_token, entries, stream_bytes });
}

export async function readJournal(
  connection: Connection,
  taskId: string,
  query: Query,
  signal?: AbortSignal,
): Promise<Api.JournalPage> {
  const response = await connection.json<Api.GetJournalResponse>("GET", `/tasks/${taskId}/journal`, { query, signal });
  return response.journal as Api.JournalPage;
}

/** The results of a step's dependencies. With `attempt`, the node refuses unless that is the current one. */
export async function readInputs(connection: Connection, taskId: string, attempt?: number): Promise<Api.StepInput[]> {
  const inputs: Api.StepInput[] = [];
  let query = { attempt, first: 0, first_item: 0 };
  do {
    const page = await connection.json<Api.GetStepInputsResponse>("GET", `/tasks/${taskId}/inputs`, { query });
    const unfinished = query.first_item > 0 && inputs.at(-1)?.result; // an array that did not fit one response
    if (unfinished) unfinished.payload = `${unfinished.payload}${page.inputs.shift()?.result?.payload ?? ""}`;
    for (const input of page.inputs) inputs.push(input);
    query = { ...query, first: page.next, first_item: page.next_item };
  } while (query.first || query.first_item);
  return inputs;
}

/** The hash of the worker's own handler, if the node compares it with the step's. A handler declares no version. */
export function sourceHashFor(
  { cache }: Api.TaskSpec,
  task: TaskRef,
  warn: (message: string) => void,
): string | undefined {
  if (!cache?.source_hash || cache.version) return undefined;
  if (!cache.source_hash.includes(WITH_CLOSURE)) return sourceHashOf(task);
  const notCached = `a result of ${task.type} is not cached`;
  try {
    const hash = hashWithClosure(task);
    if (hash && !cache.source_hash.includes(hash)) {
      const cause = "its code or a value that it names differs from the program that built the plan";
      const advice = "if it names state that changes, such as a client, set cache.version";
      warn(`${notCached}, because ${cause}; ${advice}`);
    }
    return hash;
  } catch (error) {
    warn(`${notCached}: ${(error as Error).message}`);
    return undefined;
  }
}

/** The payload, with values in place of its markers. */
export function inputOf(attempt: {
  assignment: Api.TaskAssignment;
  inputs: Record<string, unknown>;
}): unknown {
  const { assignment } = attempt;
  const payload = decode(assignment.spec.payload, assignment.spec.content_type);
  const isItem = assignment.item_count > 0;
  if ((!isItem && assignment.inputs.length === 0) || assignment.is_payload_resolved) return payload;
  for (const problem of incompleteValues(payload, assignment.inputs, attempt.inputs)) throw invalid("payload", problem);
  return withValues(payload, attempt.inputs, isItem ? [assignment.item] : []);
}
