// Placeholders in a payload for values that exist only when the task runs. Python workers read the same ones.

import type * as Api from "../generated/api.js";
import { invalid } from "./errors.js";
import { isRecord, parse } from "./json.js";
import { decode } from "./values.js";

export const RESULT_OF = "hive_result_of";
export const VALUES_OF = "hive_values_of";
const ITEM = "hive_item";
const PROCESS_RESULT = "application/vnd.hive.process-result+json";
const OMITTED_RESULT = "application/vnd.hive.omitted+json";

/** Stands for the current item of an array. */
export const ITEM_MARKER = { [ITEM]: true };

/** The results of the steps that a task needs, by name. */
export function inputsOf(inputs: readonly Api.StepInput[]): Record<string, unknown> {
  return Object.fromEntries(
    inputs.map((input) => {
      const value = decode(input.result?.payload, input.result?.content_type);
      if (!input.is_array) return [input.step_name, value];
      const lines = String(value ?? "").split("\n");
      return [input.step_name, lines.filter(Boolean).map(parse)];
    }),
  );
}

/** A payload with values in place of its markers. `item` holds the current item, if the task is one. */
export function withValues(payload: unknown, inputs: Record<string, unknown>, item: [unknown] | []): unknown {
  if (Array.isArray(payload)) return payload.map((part) => withValues(part, inputs, item));
  if (!isRecord(payload) || payload instanceof Uint8Array) return payload;
  const { kind, path } = readMarker(payload);
  if (!kind) {
    return Object.fromEntries(Object.entries(payload).map(([key, part]) => [key, withValues(part, inputs, item)]));
  }
  if (kind === ITEM) return item.length > 0 ? item[0] : payload;
  const step = String(payload[kind]);
  let value = Object.hasOwn(inputs, step) ? inputs[step] : undefined;
  if (kind === VALUES_OF && Array.isArray(value)) {
    checkOutputs(step, value, path?.[0]);
    value = value.map(valueOfItem);
  }
  const first = path?.[0];
  if ((first === "stdout" || first === "stderr") && isRecord(value)) value = withDecodedOutput(step, value, first);
  for (const given of path ?? []) {
    const key = Array.isArray(value) && typeof given === "number" && given < 0 ? value.length + given : given;
    if (typeof value !== "object" || value === null || !Object.hasOwn(value, key)) {
      throw invalid("payload", `the result of the step ${step} has no ${JSON.stringify(path)}`);
    }
    value = (value as Record<string, unknown>)[key];
  }
  return value;
}

/** A worker stores a process's output as base64 if it is not UTF-8, but also if JSON's escapes would inflate it. */
function withDecodedOutput(step: string, result: Record<string, unknown>, name: string): Record<string, unknown> {
  const encoded = result[`${name}_base64`];
  if (Object.hasOwn(result, name) || typeof encoded !== "string") return result;
  try {
    return { [name]: new TextDecoder("utf-8", { fatal: true, ignoreBOM: true }).decode(Buffer.from(encoded, "base64")) };
  } catch {
    const advice = `pass the data as a file, or select ["${name}_base64"]`;
    throw invalid("payload", `the ${name} of the step ${step} is not UTF-8; ${advice}`);
  }
}

/** `kind` is the key that makes an object a marker. Users' own objects have none. */
function readMarker(object: Record<string, unknown>) {
  const path = Array.isArray(object.path) ? (object.path as (string | number)[]) : undefined;
  const isMarkerSize = Object.keys(object).length === (path ? 2 : 1);
  return { kind: isMarkerSize && [RESULT_OF, VALUES_OF, ITEM].find((key) => Object.hasOwn(object, key)), path };
}

/** The first key of the path of each marker that names `step`; undefined for a marker of the whole result. */
function partsTaken(payload: unknown, step: string): unknown[] {
  if (Array.isArray(payload)) return payload.flatMap((part) => partsTaken(part, step));
  if (!isRecord(payload) || payload instanceof Uint8Array) return [];
  const { kind, path } = readMarker(payload);
  if (!kind) return partsTaken(Object.values(payload), step);
  return payload[kind] === step ? [path?.[0]] : [];
}

/** Yields a message for each truncated stdout that is taken without a value that says so, and each omitted result. */
export function* incompleteValues(
  payload: unknown,
  inputs: readonly Api.StepInput[],
  results: Record<string, unknown>,
): Generator<string> {
  for (const { step_name: step, result } of inputs) {
    if (result?.content_type === OMITTED_RESULT && partsTaken(payload, step).length > 0) {
      const why = "the sub-plan's outputs are too large or not text; give the sub-plan a `result`";
      yield `the result of the step ${step} is missing: ${why}`;
    }
    const value = results[step];
    if (result?.content_type !== PROCESS_RESULT || !isRecord(value) || value.stdout_truncated !== true) continue;
    const taken = partsTaken(payload, step);
    if ([undefined, "stdout_truncated", "truncated"].some((part) => taken.includes(part))) continue;
    if (!taken.includes("stdout") && !taken.includes("stdout_base64")) continue;
    const why = "was truncated because it is longer than output_bytes_max; raise that limit, or pass the data as a file";
    yield `the output of the step ${step} ${why}`;
  }
}

/** Outputs that can be JSON although an item's `json` is null, for integers beyond 64 bits or deep nesting. */
const BEYOND_EXPRESSIONS = /^(?:[[{]|-?\d+$)/;

interface ItemRecord {
  state?: string;
  output?: string | null;
  output_error?: string;
  json?: unknown;
  exit_code?: number | null;
}

/** Throws if an item has completed, but its output cannot be read. With `key`, only the item that it selects counts. */
function checkOutputs(step: string, records: readonly (ItemRecord | null)[], key: string | number | undefined): void {
  for (const [index, record] of records.entries()) {
    if (record?.state !== "completed" || typeof record.output === "string") continue;
    if (key !== undefined && Number(key) !== index && key !== index - records.length) continue;
    if (!record.output_error && typeof record.exit_code !== "number") continue;
    // Below rules level 21, the record gives no reason.
    const why =
      record.output_error ?? `the output of item ${index} was truncated or stored as base64; pass the data as a file`;
    throw invalid("payload", `the step ${step} cannot pass its results: ${why}`);
  }
}

function valueOfItem(record: ItemRecord | null): unknown {
  if (record?.state !== "completed") return null;
  const { output, json } = record;
  const mayBeJson = typeof record.exit_code !== "number" && BEYOND_EXPRESSIONS.test(output ?? "");
  if ((json === null || json === undefined) && !mayBeJson) return output && output !== "null" ? output : null;
  try {
    return parse(output ?? ""); // unlike `json`, the text keeps every digit and the order of keys
  } catch {
    return json ?? output;
  }
}
