// How a run continues that an earlier release began. No other file reads the fields that tell such a run.
import type * as Api from "../generated/api.js";
import type { RunFacts } from "./machine/policy.js";

type RunFields = Pick<Api.TaskAssignment, "step_key_prefix" | "is_guarded" | "is_structured">;

/** Runs of release 1.1.0 lack digests, runs from outside an app the guards, and runs of plain tasks a final cancel. */
export function factsOf({ step_key_prefix, is_guarded, is_structured }: RunFields): RunFacts {
  return {
    hasDigests: Boolean(step_key_prefix),
    isGuarded: Boolean(is_guarded),
    hasFinalCancel: Boolean(is_structured),
  };
}

/** The start of the run's step keys. A run of release 1.1.0 keeps its old one, which other systems have seen. */
export function stepKeyPrefix({ step_key_prefix, task_id }: Api.TaskAssignment, generation = 0): string {
  return step_key_prefix || `${task_id}/${generation}`;
}

/** The fields that a node would copy from this journal into an assignment. An older page lacks `is_guarded`. */
export function runFieldsOf(page: Api.JournalPage): RunFields {
  const { step_key_prefix, is_structured, is_guarded = is_structured } = page;
  return { step_key_prefix, is_structured, is_guarded };
}

/** The fields of a new run's journal. */
export function newRunFields(stepKeyPrefix: string): RunFields {
  return { step_key_prefix: stepKeyPrefix, is_structured: true, is_guarded: true };
}

/** A saved journal with the fields that a plain list of entries lacks. Only release 1.1.0 has left out digests. */
export function withRunFields(page: Api.JournalPage): Api.JournalPage {
  if (page.is_structured !== undefined) return page;
  const work = page.entries.filter(({ key, is_marker }) => !is_marker && (key.kind === "step" || key.kind === "call"));
  return work.every(({ digest }) => digest) ? { ...page, ...newRunFields("replay/0") } : page;
}
