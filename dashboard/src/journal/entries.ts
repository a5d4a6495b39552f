import { get, queryOf } from "../api/request";
import type { GetJournalResponse } from "../api/schema_types";
import type { JournalEntry, JournalKey } from "../api/workflow_types";

/** NAME for the first entry of a name, and NAME#COUNT for later ones. */
export const nameOf = (key: JournalKey) => (key.count > 1 ? `${key.name}#${key.count}` : key.name);

/** Names exactly one entry, also if several kinds share its name. */
export const fullNameOf = (key: JournalKey) => `${key.kind}:${key.name}#${key.count}`;

/** The word that an entry's state is shown with. */
export function stateOf(
  { outcome, key, is_rejected, is_withdrawing, due_at }: JournalEntry,
  isTaskRunning: boolean,
): string {
  if (is_rejected) return "rejected";
  if (outcome) return outcome;
  if (is_withdrawing) return "withdrawing";
  return key.kind === "call" || (key.kind === "step" && !due_at && isTaskRunning) ? "running" : "waiting";
}

/** Whether an open step has timed out too often, and waits for a retry. Its due time only stands for "never". */
export const isStalled = ({ timed_out_tries, due_at }: JournalEntry): boolean =>
  Boolean(timed_out_tries && due_at?.startsWith("9999"));

/** Whether an operator may be able to set the entry's outcome. The node decides by what has followed it. */
export const isResolvable = ({ key, outcome, is_resolved }: JournalEntry): boolean =>
  key.kind === "step" && (!outcome || outcome === "failed" || Boolean(is_resolved));

/** The step that answers a request is named NAME.reply:COUNT. */
const replyName = /^(.+)\.reply:(\d+)$/s;
/** A longer name of a reply may have been cut to fit into 128 bytes. */
const uncutBytesMax = 124;

export function kindOf({ key, is_marker, is_request }: JournalEntry): string {
  if (is_marker) return "marker";
  if (is_request) return "request";
  return key.kind === "step" && replyName.test(key.name) ? "reply" : key.kind;
}

/** Whether `step` is the reply to `request`. */
export function isReplyTo(step: JournalEntry, request: JournalEntry): boolean {
  const parts = request.is_request && step.key.kind === "step" && replyName.exec(step.key.name);
  if (!parts || Number(parts[2]) !== request.key.count) return false;
  return (
    request.key.name === parts[1] ||
    (request.key.name.startsWith(parts[1]) && new TextEncoder().encode(step.key.name).length > uncutBytesMax)
  );
}

/** What is special about an entry: a few words for the timeline, and a sentence for its details. */
export function remarksOn(entry: JournalEntry): { short: string; long: string }[] {
  const { is_marker, is_memo, is_inserted, about_call } = entry;
  const child = about_call && nameOf(about_call);
  // The first marker of a name is inserted exactly if its answer is false. A later one may repeat an earlier answer.
  const isFirstMarker = is_marker && !is_memo && entry.key.count === 1;
  const remarks: [unknown, string, string][] = [
    [
      is_memo,
      "kept for replays",
      "The worker has recorded values such as defaults, so that every replay gets the same.",
    ],
    [
      isFirstMarker && !is_inserted,
      "took the new branch",
      "The run came to this guard after the code had changed, and took the new branch.",
    ],
    [
      isFirstMarker && is_inserted,
      "kept the old branch",
      "The run had passed this point before the guard was added, and keeps the old branch.",
    ],
    [!is_marker && is_inserted, "inserted", "Changed code added this entry behind the point that the run had reached."],
    [entry.is_resolved, `resolved by ${entry.by || "an operator"}`, "An operator has set the outcome of this step."],
    [entry.undo, "undo", "This entry undoes earlier work, which a retry or rerun therefore cannot reuse."],
    [entry.is_shielded, "shielded", "This entry is shielded: the task's cancel and total timeout do not reach it."],
    [entry.outcome === "withdrawn", "canceled by the function", "The function canceled this entry."],
    [
      !entry.outcome && entry.is_withdrawing,
      "canceled by the function",
      "The function canceled this child, which has not ended yet.",
    ],
    [entry.is_rejected, "did not fit its schema", "This signal did not fit its schema, so the function skips it."],
    [entry.is_request, "asks for a reply", "This signal is a request: its sender asks for a reply."],
    [
      kindOf(entry) === "reply",
      "answers a request",
      "This step replies to a request, or rejects it. Only the sender gets the answer.",
    ],
    [child, `for ${child}`, `This step signals the child ${child}, or reads its id.`],
  ];
  return remarks.flatMap(([applies, short, long]) => (applies ? { short, long } : []));
}

export const readPage = async (
  id: string,
  fields: Record<string, string | number | boolean | undefined>,
  signal: AbortSignal,
) => (await get<GetJournalResponse>(`/tasks/${id}/journal${queryOf(fields)}`, signal)).journal;

/** One entry with its value and arguments. Of many open entries, only the first page is searched. */
export async function readEntry(id: string, { key, number }: JournalEntry, signal: AbortSignal) {
  const page = await readPage(id, number ? { after: number - 1, only_closed: true } : { only_open: true }, signal);
  return page.entries.find((one) => fullNameOf(one.key) === fullNameOf(key));
}

/** All entries without their values. Only those after the closed entries in `known` are read. */
export async function readEntries(id: string, known: JournalEntry[], signal: AbortSignal): Promise<JournalEntry[]> {
  const entries = known.filter((one) => one.outcome);
  const after = entries.at(-1)?.number;
  let token: string | undefined;
  do {
    const page = await readPage(id, { after, page_token: token, without_values: true }, signal);
    for (const entry of page.entries) entries.push(entry);
    token = page.next_page_token;
  } while (token);
  return entries;
}
