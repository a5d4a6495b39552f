// Converts between a task's spec and the texts of a form.
import { checkJson, editableJson, type JsonText, membersOf, withMembers } from "../api/json";

export type TaskDraft = Record<"type" | "payload" | "title" | "queue" | "priority", string>;

export function taskDraftOf(spec: JsonText = "{}"): TaskDraft {
  const { type = "", title = "", queue = "", priority } = JSON.parse(spec);
  return {
    type,
    title,
    queue,
    priority: priority ? String(priority) : "",
    payload: editableJson(new Map(membersOf(spec)).get("payload")),
  };
}

function priorityOf(text: string): JsonText {
  if (!/^(-?\d{1,10})?$/.test(text.trim())) throw new Error("Priority: enter a whole number, such as 10 or -5.");
  return String(Number(text));
}

/** `spec` with the fields that were edited. Throws an error that names an invalid field. */
export function taskSpecOf(draft: TaskDraft, spec: JsonText = "{}"): JsonText {
  const before = taskDraftOf(spec);
  const changes: Record<string, JsonText | undefined> = { priority: priorityOf(draft.priority) };
  for (const name of ["type", "title", "queue"] as const) {
    if (draft[name] !== before[name]) changes[name] = JSON.stringify(draft[name].trim());
  }
  // The module belongs to the earlier function, and a worker would refuse the new one for it.
  if (draft.type.trim() !== before.type) changes.type_module = undefined;
  if (draft.payload !== before.payload)
    changes.payload = draft.payload.trim() ? checkJson("Arguments", draft.payload) : undefined;
  return withMembers(spec, changes);
}
