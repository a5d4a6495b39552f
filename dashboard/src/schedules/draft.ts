// Converts between a schedule's spec and the texts of its form. The spec stays JSON text, so that all fields which
// were not edited return to the node exactly as they came, including those of a newer release.
import { checkJson, editableJson, type JsonText, membersOf, withMembers } from "../api/json";
import { type TaskDraft, taskDraftOf, taskSpecOf } from "../task/draft";

export type ScheduleDraft = TaskDraft &
  Record<"name" | "timing" | "cron" | "zone" | "interval" | "overlap" | "work" | "definition" | "parameters", string>;

const unitsMs: Record<string, number> = { d: 86_400_000, h: 3_600_000, m: 60_000, s: 1_000, ms: 1 };

function intervalText(ms: number): string {
  const unit = Object.keys(unitsMs).find((one) => ms % unitsMs[one] === 0) ?? "ms";
  return `${ms / unitsMs[unit]}${unit}`;
}

function intervalMs(text: string): number {
  const [, amount, unit] = text.trim().match(/^(\d+) ?(ms|[smhd])$/) ?? [];
  const ms = Number(amount) * unitsMs[unit];
  if (!Number.isSafeInteger(ms) || ms < 1_000)
    throw new Error("Interval: enter a whole number with a unit, such as 30s, 90m, 6h or 1d. The minimum is 1s.");
  return ms;
}

const memberOf = (object: JsonText | undefined, name: string): JsonText | undefined =>
  new Map(membersOf(object ?? "{}")).get(name);

export function scheduleDraftOf(spec: JsonText): ScheduleDraft {
  const { name = "", cron = [], time_zone = "", every_ms, overlap = "skip", definition, plan } = JSON.parse(spec);
  return {
    ...taskDraftOf(memberOf(spec, "task")),
    name,
    timing: every_ms ? "interval" : "cron",
    cron: cron.join("\n"),
    zone: time_zone,
    interval: every_ms ? intervalText(every_ms) : "",
    overlap,
    work: plan ? "plan" : definition ? "definition" : "task",
    definition: definition?.name ?? "",
    parameters: editableJson(memberOf(memberOf(spec, "definition"), "arguments")),
  };
}

function definitionCallOf(draft: ScheduleDraft, before: ScheduleDraft, call: JsonText = "{}"): JsonText {
  const changes: Record<string, JsonText | undefined> = { name: JSON.stringify(draft.definition.trim()) };
  if (draft.definition.trim() !== before.definition) changes.version = undefined;
  if (draft.parameters !== before.parameters) {
    const values = checkJson("Parameters", draft.parameters.trim() || "{}");
    if (!values.startsWith("{")) throw new Error('Parameters: enter a JSON object, such as {"region": "eu"}.');
    // A spelling such as "007" stands for the earlier value of its parameter.
    const spellings = Object.entries(JSON.parse(call).number_spellings ?? {}).filter(
      ([name]) => memberOf(values, name) === memberOf(before.parameters, name),
    );
    changes.arguments = values;
    changes.number_spellings = JSON.stringify(Object.fromEntries(spellings));
  }
  return withMembers(call, changes);
}

function timingOf(draft: ScheduleDraft, before: ScheduleDraft): Record<string, JsonText | undefined> {
  if (draft.timing === "interval")
    return {
      every_ms: String(intervalMs(draft.interval)),
      ...(before.timing === "cron" && { cron: undefined, time_zone: undefined }),
    };
  const lines = draft.cron.split("\n").filter((line) => line.trim());
  return {
    cron: JSON.stringify(lines),
    time_zone: JSON.stringify(draft.zone.trim()),
    every_ms: undefined,
    offset_ms: undefined,
  };
}

/** `spec` with the fields that were edited. Throws an error that names an invalid field. */
export function scheduleSpecOf(draft: ScheduleDraft, spec: JsonText): JsonText {
  const before = scheduleDraftOf(spec);
  const changes = timingOf(draft, before);
  const { offset_ms } = JSON.parse(spec);
  if (offset_ms >= Number(changes.every_ms))
    throw new Error(
      `Interval: enter more than the schedule's offset of ${intervalText(offset_ms)}, or change the offset with hivectl schedule update --offset.`,
    );
  if (draft.name !== before.name) changes.name = JSON.stringify(draft.name.trim());
  if (draft.overlap !== before.overlap) changes.overlap = JSON.stringify(draft.overlap);
  if (draft.work === "task") changes.task = taskSpecOf(draft, memberOf(spec, "task"));
  if (draft.work === "definition") changes.definition = definitionCallOf(draft, before, memberOf(spec, "definition"));
  return withMembers(spec, changes);
}
