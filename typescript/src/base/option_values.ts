// The values of options that an app refuses, because they would silently mean something else.
import { atLeastZero, type Duration, DURATION_OPTIONS, milliseconds, requireUnit } from "./duration.js";
import { invalid } from "./errors.js";

const DURATIONS = new Set<string>(DURATION_OPTIONS);
/** For these, 0 stands for the default in a request. */
const POSITIVE = new Set(["maxAttempts", "backoff", "backoffMax", "backoffMultiplier", "submitTimeout"]);

/** Throws for the first such value. `path` is empty, or names the enclosing options and ends with a dot. */
export function checkOptionValues(options: object, path = ""): void {
  for (const [name, value] of Object.entries(options)) {
    if (value === undefined) continue;
    const field = path + name;
    if (DURATIONS.has(name)) requireUnit(value, field);
    // Only the call knows whether it takes a negative duration.
    const amount = DURATIONS.has(name) ? milliseconds(atLeastZero(value as Duration), field) : value;
    if (POSITIVE.has(name) && !(amount > 0)) throw invalid(field, "must be more than 0", "omit it for the default");
  }
}
