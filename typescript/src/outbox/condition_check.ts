// Applies the conditions that scripts/dev/api/spec_conditions.py defines and explains.
import { invalid } from "../base/errors.js";
import { SPEC_CONDITIONS } from "../generated/spec_conditions.js";

type Fields = Record<string, unknown>;

interface Condition {
  path: string;
  problem: string;
  default?: string;
  if?: string;
  pattern?: string;
  below?: number | string;
  repeats?: string[];
  overlaps?: string;
  levels?: number;
  entries?: number;
  bytes?: number;
  amounts?: { pattern: string; units: Record<string, number>; max: number };
}

const CONDITIONS: Condition[] = SPEC_CONDITIONS;

/** Throws `invalid_argument`. The fields must have their types. */
export function checkConditions(spec: Fields): void {
  for (const condition of CONDITIONS) {
    for (const [field, found, owner] of select(spec, condition.path.split("."), "")) {
      const value = found || condition.default;
      const applies = value !== undefined && (!condition.if || owner[condition.if]);
      if (applies && isMet(condition, value, owner)) throw invalid(field, condition.problem);
    }
  }
}

/** Each value at the path, with its field and the message or map that has it. */
function* select(owner: Fields, [step = "", ...rest]: string[], prefix: string): Generator<[string, unknown, Fields]> {
  for (const name of step === "*" || step === "@key" ? Object.keys(owner) : [step]) {
    const field = Array.isArray(owner) ? `${prefix.slice(0, -1)}[${name}]` : prefix + (step === "@key" ? "key" : name);
    const value = step === "@key" ? name : owner[name];
    if (rest.length === 0) yield [field, value, owner];
    else if (value) yield* select(value as Fields, rest, `${field}.`);
  }
}

function isDeeper(value: unknown, levelsMax: number): boolean {
  if (typeof value !== "object" || value === null || value instanceof Uint8Array) return false;
  return levelsMax === 0 || Object.values(value).some((part) => isDeeper(part, levelsMax - 1));
}

function isMet(condition: Condition, value: unknown, owner: Fields): boolean {
  const { pattern, below, repeats, overlaps, levels, entries, bytes, amounts } = condition;
  const list = value as Fields[];
  if (pattern) return new RegExp(pattern).test(Buffer.from(value as string).toString("latin1"));
  if (below) return Number(value) < Number(typeof below === "string" ? (owner[below] ?? 0) : below);
  if (repeats) return new Set(list.map((one) => repeats.map((name) => one[name] ?? "").join("\0"))).size < list.length;
  if (overlaps) {
    const folders = list.map((one) => `${String(one[overlaps]).replace(/^(\.\/)+|\/+$/g, "")}/`).sort();
    return folders.some((folder, index) => folders[index + 1]?.startsWith(folder));
  }
  if (levels) return isDeeper(value, levels);
  if (entries) return Object.keys(list).length > entries;
  if (bytes) return Buffer.byteLength(Object.entries(list).flat().join("")) > bytes;
  if (!amounts) return true;
  const terms = [...String(value).matchAll(new RegExp(amounts.pattern, "g"))];
  return terms.some(([, number, unit = ""]) => Number(number) * (amounts.units[unit] ?? 1) > amounts.max);
}
