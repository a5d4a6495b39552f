// Reads a saved journal, and says what is wrong with a malformed one.
import { readFileSync } from "node:fs";
import { inspect } from "node:util";
import { HiveError } from "../../base/errors.js";
import { isRecord, parse } from "../../base/json.js";
import type * as Api from "../../generated/api.js";

/** What `handle.journal()` returns, or the output of `hivectl task journal -o json`, parsed or as a path. */
export type SavedJournal = readonly Api.JournalEntry[] | Api.JournalPage | Api.GetJournalResponse | string;

type Fields = Record<string, unknown>;
type Form = readonly [description: string, fits: (value: unknown) => boolean];

const TEXT: Form = ["a string", (value) => typeof value === "string"];
const NUMBER: Form = ["a number", Number.isFinite];
const OBJECT: Form = ["an object", isRecord];
const LIST: Form = ["a list of journal entries", Array.isArray];
const TIME: Form = [
  "a time such as 2030-01-31T12:00:00Z",
  (value) => typeof value === "string" && /T.*(Z|[+-]\d\d:\d\d)$/.test(value) && !Number.isNaN(Date.parse(value)),
];
const BASE64: Form = [
  "base64",
  (value) => typeof value === "string" && /^[\w+/-]*={0,2}$/.test(value) && value.replaceAll("=", "").length % 4 !== 1,
];

const KEY_FIELDS = { kind: TEXT, name: TEXT, count: NUMBER };
const ENTRY_FIELDS = {
  number: NUMBER,
  position: NUMBER,
  outcome: TEXT,
  digest: TEXT,
  content_type: TEXT,
  error: OBJECT,
  items: OBJECT,
  due_at: TIME,
};
const PAGE_FIELDS = {
  last_number: NUMBER,
  first_new_number: NUMBER,
  suspended_position: NUMBER,
  lost_after_number: NUMBER,
  repeated_undo_number: NUMBER,
  now_at: TIME,
};

/** Throws `invalid_argument`, with the file and the field in its message. */
export function pageOf(saved: SavedJournal): Api.JournalPage {
  const source = typeof saved === "string" ? `the journal in ${saved}` : "the journal";
  const value = typeof saved === "string" ? read(saved, source) : saved;
  const page = (isRecord(value) ? ("journal" in value ? value.journal : value) : { entries: value }) as Fields;
  const [problem] = pageProblems(page);
  if (problem) throw refusal(`${source} is malformed: ${problem}`);
  if (page.next_page_token) throw refusal(`${source} is only the first page`, { nextStep: "use handle.journal()" });
  return page as Api.JournalPage;
}

function refusal(message: string, details: { cause?: unknown; nextStep?: string } = {}): HiveError {
  const nextStep = "save one with hivectl task journal -o json";
  return new HiveError("invalid_argument", message, { field: "journal", nextStep, ...details });
}

/** Reads and parses a JSON file, without its byte order mark. It may be UTF-16, as Windows PowerShell writes it. */
function read(path: string, source: string): unknown {
  const orRefuse = <Value>(problem: string, work: () => Value): Value => {
    try {
      return work();
    } catch (cause) {
      throw refusal(`${source} ${problem}: ${(cause as Error).message}`, { cause });
    }
  };
  const bytes = orRefuse("cannot be read", () => readFileSync(path));
  const decoder = new TextDecoder(bytes[0] === 0xff ? "utf-16le" : "utf-8", { fatal: true });
  const text = orRefuse("is not text", () => decoder.decode(bytes));
  return orRefuse("is not valid JSON", () => parse(text));
}

/** Yields what is wrong with a page. Read only the first problem, because each check relies on the earlier ones. */
function* pageProblems(page: Fields): Generator<string> {
  yield* misfit("journal", page, OBJECT);
  yield* optionalMisfits("", page, PAGE_FIELDS);
  yield* misfit("entries", page.entries, LIST);
  for (const [index, entry] of (page.entries as Fields[]).entries()) yield* entryProblems(`entries[${index}]`, entry);
}

function* entryProblems(path: string, entry: Fields): Generator<string> {
  yield* misfit(path, entry, OBJECT);
  yield* misfit(`${path}.key`, entry.key, OBJECT);
  const key = entry.key as Fields;
  for (const [name, form] of Object.entries(KEY_FIELDS)) yield* misfit(`${path}.key.${name}`, key[name], form);
  yield* optionalMisfits(`${path}.`, entry, ENTRY_FIELDS);
  const { outcome, value, content_type: type } = entry as Api.JournalEntry;
  if (key.kind === "approval" && outcome === "completed") yield* misfit(`${path}.value`, value, OBJECT);
  if (type && !type.includes("json") && isRecord(value)) yield* misfit(`${path}.value.base64`, value.base64, BASE64);
}

function* optionalMisfits(prefix: string, fields: Fields, forms: Record<string, Form>): Generator<string> {
  for (const [name, form] of Object.entries(forms)) {
    if (form === NUMBER ? fields[name] !== undefined : fields[name]) yield* misfit(prefix + name, fields[name], form);
  }
}

function* misfit(path: string, value: unknown, [description, fits]: Form): Generator<string> {
  if (fits(value)) return;
  const found = value === undefined || value === null ? "but has no value" : `got ${inspect(value).slice(0, 80)}`;
  yield `${path} must be ${description}, ${found}`;
}
