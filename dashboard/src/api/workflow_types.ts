// The HTTP API's journals, definitions and files, as far as the pages use them.
import type { JsonText } from "./json";

export interface JournalKey {
  kind: "step" | "sleep" | "approval" | "signal" | "call" | "timeout";
  name: string;
  count: number;
}

export interface JournalEntry {
  key: JournalKey;
  /** Absent while the entry is open. */
  outcome?: "completed" | "failed" | "timed_out" | "canceled";
  number: number;
  value?: JsonText;
  error?: { type?: string; traceback?: string };
  message?: string;
  tries: number;
  due_at?: string;
  opened_at?: string;
  closed_at?: string;
  worker_id?: string;
  by?: string;
  prompt?: string;
  approvers?: string[];
  child_task_id?: string;
  is_plan?: boolean;
  is_copied?: boolean;
}

export interface JournalPage {
  entries: JournalEntry[];
  next_page_token?: string;
}

export interface JournalStatus {
  generation: number;
  last_number: number;
  entries: number;
  open_approvals: number;
  untaken_signals: number;
  wakings: number;
  rerun_of_task_id?: string;
}

export interface Parameter {
  name: string;
  type?: "string" | "integer" | "number" | "boolean" | "list" | "object";
  is_required?: boolean;
  default_value?: JsonText;
  /** A JSON list. */
  allowed_values?: JsonText;
  description?: string;
}

export interface DefinitionRun {
  plan_id: string;
  version: number;
  state: string;
  created_at: string;
  finished_at?: string;
  created_by?: string;
}

export interface Definition {
  name: string;
  version: number;
  description?: string;
  step_count: number;
  created_at: string;
  created_by?: string;
  last_run?: DefinitionRun;
}

export interface NamedFile {
  name?: string;
  file?: { tree: string; bytes: number };
}

export interface TreeEntry {
  path?: string;
  kind?: "file" | "folder" | "link";
  bytes: number;
  target?: string;
}
