// Checks of inputs. A run stores its input as it was sent, and its schema parses that again in every attempt.
import { invalid } from "../../base/errors.js";
import { isRecord, stringify } from "../../base/json.js";
import { outputOf, roundTrip, type Schema } from "../../base/values.js";

/** A run's input as it is stored, and as its schema has given it to the function. */
export interface RunInput {
  readonly stored: unknown;
  readonly parsed: unknown;
  readonly schema: Schema | undefined;
}

/** Whether two values have different JSON. Values that are not JSON cannot be compared, and count as equal. */
function differ(left: unknown, right: unknown): boolean {
  try {
    return stringify(left, "") !== stringify(right, "");
  } catch {
    return false;
  }
}

/** Throws if the input does not fit. A call cannot wait for an async schema, which is left to the receiver's worker. */
export function checkInput(schema: Schema, input: unknown): { parsed: unknown } | undefined {
  const verdict = schema["~standard"].validate(roundTrip(input, "payload"));
  if (!(verdict instanceof Promise)) return { parsed: outputOf(verdict, "payload") };
  verdict.catch(() => {});
  return undefined;
}

/** Throws if a restart would reset a part of the input, or transform it again. An explicit `undefined` resets it. */
export function checkNextInput({ stored, parsed, schema }: RunInput, next: unknown): void {
  const fields = isRecord(stored) && !ArrayBuffer.isView(stored) ? Object.keys(stored) : undefined;
  const missing = fields?.filter((name) => name in Object(parsed) && !(name in Object(next))).join(", ");
  const lost = missing ?? (stored !== undefined && stored !== null && next === undefined ? "an input" : "");
  const advice = missing ? "pass it again, or set it to undefined to drop it" : "pass it again";
  if (lost) throw invalid("input", `this run was given ${lost}, which the restart leaves out`, advice);
  const after = schema && checkInput(schema, next);
  for (const name of after ? (fields ?? [""]) : []) {
    const versions = [stored, parsed, next, after?.parsed];
    const [sent, now, passed, then] = versions.map((value) => (fields ? Object(value)[name] : value));
    if (then === undefined || !differ(passed, sent)) continue; // any difference comes from a newer schema
    if (differ(passed, now) || !differ(then, now)) continue;
    const problem = `the schema would transform ${name || "it"} a second time after the restart`;
    throw invalid("input", problem, "pass it as it was sent, or move the transform into the function");
  }
}
