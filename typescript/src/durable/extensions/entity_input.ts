// Keeps an entity's input the same across its restarts, each of which parses the input again.
import { isDeepStrictEqual } from "node:util";
import { invalid } from "../../base/errors.js";
import { copyOf } from "../../base/json.js";
import { roundTrip, type Schema, validate } from "../../base/values.js";
import { formOf, hasFields, partOf, type RunInput, type Runtime } from "../extension.js";

/** What was sent, with the parts that the schema has filled in. */
function filledIn(sent: unknown, seen: unknown): unknown {
  if (seen === undefined) return sent;
  if (Array.isArray(sent)) return sent.map((item, index) => filledIn(item, partOf(seen, index)));
  if (!hasFields(sent) || !hasFields(seen)) return sent ?? seen;
  const names = Object.keys({ ...sent, ...seen });
  return Object.fromEntries(names.map((name) => [name, filledIn(partOf(sent, name), partOf(seen, name))]));
}

/** One field of a schema's output, in a form that can be compared. */
function fieldOf(output: unknown, name: string): unknown {
  return formOf(partOf(output, name), undefined);
}

/** A field as the schema gives it after a restart. Undefined if the input cannot be stored, or is refused. */
async function afterRestart(schema: Schema, input: unknown, name: string): Promise<unknown> {
  try {
    return fieldOf(await validate(schema, roundTrip(input, "payload"), "payload"), name);
  } catch {
    return undefined;
  }
}

/** Writes the defaults that the run has seen into its stored input, wherever the schema gives them back unchanged. */
export async function withDefaults(payload: RunInput, runtime: Runtime): Promise<RunInput> {
  const { schema } = payload;
  let stored = payload.stored ?? {};
  if (!schema || !hasFields(stored)) return payload;
  // The function may have changed its own copy.
  const seen = await runtime.seen.parse(schema, copyOf(payload.stored), { id: "input", field: "payload" });
  const { value: current } = Object(await schema["~standard"].validate(copyOf(payload.stored)));
  for (const name of Object.keys(seen ?? {})) {
    const isAsSent = (output: unknown) => isDeepStrictEqual(partOf(output, name), partOf(stored, name));
    if (name === "state" || [seen, current].every(isAsSent)) continue;
    const filled: object = { ...stored, [name]: filledIn(partOf(stored, name), partOf(seen, name)) };
    if (isDeepStrictEqual(await afterRestart(schema, filled, name), fieldOf(seen, name))) {
      stored = roundTrip(filled, "payload") as object;
      continue;
    }
    const next = await afterRestart(schema, stored, name);
    if (isDeepStrictEqual(next, fieldOf(seen, name))) continue;
    const advice = "to keep a value, put it into the state";
    if (!isDeepStrictEqual(next, await afterRestart(schema, stored, name))) {
      const problem = "the schema gives another value each time, and so would at each restart of ctx.serve";
      throw invalid(`input.${name}`, problem, advice);
    }
    runtime.warn(`the schema will change input.${name} at the next restart of ctx.serve; ${advice}`);
  }
  return { ...payload, stored };
}
