// The state of an entity, which must be the same before and after it has gone through JSON at a restart.
import { hasCode, invalid, TooLargeError } from "../../base/errors.js";
import { copyOf, isPlain, isRecord, jsonBytes, parse, stringify } from "../../base/json.js";
import { validate } from "../../base/values.js";
import type { RunInput } from "../extension.js";
import { Misfit } from "./entity_failures.js";

const ORDINARY_DEPTH_MAX = 100;
/** The node's default. */
const PAYLOAD_BYTES_MAX = 1 << 20;
const COVERAGE = "ctx.serve restarts the function with { ...input, state }, so the schema must cover all of the state";
const MIGRATION =
  "keep the field as a nullable one, move its value and set it to null; remove it after all runs restart";

function checkPlain(value: unknown, path: string): void {
  if (typeof value !== "object" || value === null) return;
  if (!Array.isArray(value) && (!isPlain(value) || typeof Reflect.get(value, "toJSON") === "function")) {
    const problem = `is a ${value.constructor?.name || "class instance"}, which a restart would turn into plain JSON`;
    throw invalid(path.slice(0, 200), problem, "store only plain objects, arrays, strings, numbers, booleans and null");
  }
  for (const [key, part] of Object.entries(value)) {
    if (typeof part === "object") checkPlain(part, Array.isArray(value) ? `${path}[${key}]` : `${path}.${key}`);
  }
}

/** Whether the built-in JSON.stringify writes a value unchanged. That is much faster, which matters in a replay. */
function isOrdinary(value: unknown, depthLeft: number): boolean {
  switch (typeof value) {
    case "string":
      return value.isWellFormed();
    case "number":
      return Math.abs(value) <= Number.MAX_SAFE_INTEGER && !Object.is(value, -0);
    case "object":
      if (value === null) return true;
      if (depthLeft === 0) return false;
      if (Array.isArray(value)) return value.every((item) => isOrdinary(item, depthLeft - 1));
      if (!isPlain(value) || Symbol.toStringTag in value) return false;
      return Object.keys(value).every(
        (key) => key.isWellFormed() && isOrdinary(Reflect.get(value, key), depthLeft - 1),
      );
    default:
      return typeof value === "boolean" || value === undefined;
  }
}

/** The state's JSON. Throws if a part would come back as another type. */
export function stateText(state: unknown): string {
  if (typeof state !== "object" || state === null) {
    throw invalid("state", "must be an object or an array, which the handlers change in place");
  }
  if (isOrdinary(state, ORDINARY_DEPTH_MAX)) return JSON.stringify(state);
  const text = stringify(state, "state"); // refuses cycles, so it comes first
  checkPlain(state, "state");
  return text;
}

/** How many bytes the input of a restart has beside its state. */
export function bytesBesideState({ stored }: RunInput): number {
  return jsonBytes({ ...(stored as object), state: 0 }) - 1;
}

/** Throws if the state has grown too large for the input of a restart. */
export function checkRoom(otherBytes: number, text: string, earlierText: string): void {
  const bytes = Buffer.byteLength(text);
  if (otherBytes + bytes <= PAYLOAD_BYTES_MAX || bytes <= Buffer.byteLength(earlierText)) return;
  throw new TooLargeError("state", "the input with the state", otherBytes + bytes, PAYLOAD_BYTES_MAX);
}

export function stateOf(input: unknown): unknown {
  return isRecord(input) ? input.state : undefined;
}

/** Whether `value` has all that was saved. It may add defaults. */
function contains(value: unknown, saved: unknown): boolean {
  if (typeof saved !== "object" || saved === null) return value === saved;
  if (typeof value !== "object" || value === null) return false;
  return Object.entries(saved).every(([key, part]) => contains(Reflect.get(value, key), part));
}

/** Throws if `kept` lacks a field of `saved` that is not null. */
function checkFields(kept: unknown, saved: unknown, path = "state"): void {
  if (typeof kept !== "object" || kept === null || typeof saved !== "object" || saved === null) return;
  if (Array.isArray(saved) && (kept as unknown[]).length !== saved.length) return;
  for (const [key, part] of Object.entries(saved)) {
    const field = `${path}.${key}`.slice(0, 200);
    if (Object.hasOwn(kept, key)) checkFields(Reflect.get(kept, key), part, field);
    else if (part !== null) {
      throw invalid(field, "is stored, but the state no longer has that field, so it would be lost", MIGRATION);
    }
  }
}

/** The fields that the initial state has gained since `savedText` was recorded. */
export function addedFields(text: string, savedText: string): [string, unknown][] {
  const [given, saved] = [parse(text), parse(savedText)];
  if (!isRecord(given) || !isRecord(saved)) return [];
  return Object.entries(given).filter(([key]) => !Object.hasOwn(saved, key));
}

/** A recorded state with the defaults of newer fields. Throws if the function's schema no longer fits it. */
export async function upgraded(
  { stored, schema }: RunInput,
  text: string,
  added: [string, unknown][],
): Promise<string> {
  let state = parse(text) as object;
  if (schema) {
    state = stateOf(await validate(schema, copyOf({ ...(stored as object), state }), "payload")) as object;
    checkFields(state, parse(text));
  }
  const missing = added.filter(([key]) => !Object.hasOwn(state, key));
  return stateText(missing.length > 0 ? { ...state, ...Object.fromEntries(missing) } : state);
}

/** Throws unless a restart can hand the state to the function, and the function has passed the last one on. */
export async function checkHandOver(payload: RunInput, state: object): Promise<void> {
  const { stored, parsed } = payload;
  if (stored !== undefined && stored !== null && !(isRecord(stored) && isPlain(stored))) {
    throw invalid("payload", "must be an object, because ctx.serve restarts the function with { ...input, state }");
  }
  const saved = stateOf(stored);
  if (payload.schema) checkFields(stateOf(parsed), saved);
  if (saved === undefined || saved === null) await nextInput(payload, stateText(state));
  else if (state !== stateOf(parsed) && !contains(state, saved)) {
    const nextStep = "write ctx.serve({ ...initial, ...input.state }, ...), and load a state only if there is none";
    throw invalid("state", "is not the state in the function's input, so that one would be lost", nextStep);
  }
}

/** Checks a handler's result. Throws a Misfit if the schema refuses it, and a bug if a restart would change it. */
export async function checkState({ stored, schema }: RunInput, text: string, isNew: boolean): Promise<void> {
  if (!schema) return;
  const parsed = await validate(schema, copyOf({ ...(stored as object), state: parse(text) }), "payload").catch(
    (error) => {
      throw hasCode(error, "invalid_argument") ? new Misfit(`the state would be invalid: ${error.message}`) : error;
    },
  );
  if (!isNew) return; // the recorded state counts, and a newer schema may migrate it
  const state = parse(text);
  if (!contains(stateOf(parsed), state)) throw invalid("input", "drops or changes the state", COVERAGE);
  if (!contains(state, stateOf(parsed))) {
    const problem = "lacks a field that has a default in the input schema, so a restart would fill it in";
    throw invalid("state", problem, "set the field, for example to null, or remove its default");
  }
}

/** The input of a restart with this state. Throws if the function's schema would not let the state through. */
export async function nextInput({ stored, schema }: RunInput, text: string): Promise<object> {
  const input = { ...(stored as object), state: parse(text) };
  if (!schema) return input;
  const parsed = await validate(schema, copyOf(input), "payload").catch((error) => {
    if (!hasCode(error, "invalid_argument")) throw error;
    throw invalid("input", `refuses the state (${error.message})`, COVERAGE);
  });
  if (!contains(stateOf(parsed), input.state)) throw invalid("input", "drops or changes the state", COVERAGE);
  return input;
}
