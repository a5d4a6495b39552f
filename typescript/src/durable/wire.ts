// The fields of journal level 22, until the generated types have them.
import type * as Api from "../generated/api.js";

export type WireRecord = Api.JournalRecord & {
  undo?: { after_number?: number };
  step?: { is_persistent?: boolean; dropped_message?: string };
  deliver?: {
    task_id?: string;
    unique_key?: string;
    start?: Api.TaskSpec;
    name?: string;
    value?: unknown;
    delay_ms?: number;
    timeout_ms?: number;
  };
};
export type WireRun = { is_guarded?: boolean; is_version_draining?: boolean };
