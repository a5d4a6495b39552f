// Checks a task's fields as a node with default limits would. For the outbox and direct calls, which have no node.
import { invalid } from "../base/errors.js";
import { isRecord, jsonBytes, parse } from "../base/json.js";
import { SPEC_RULES } from "../generated/spec_rules.js";
import { checkConditions } from "./condition_check.js";

interface Rule {
  /** A kind of value, or the name of a message. */
  type: string;
  min?: number;
  max?: number;
  choices?: string[];
  items?: Rule;
}

const MESSAGES: Record<string, Record<string, Rule>> = SPEC_RULES;
const MAP_KEY: Rule = { type: "name", min: 1, max: 128 };
const SIZE_ADVICE = "store the data in your database, and pass its id; a higher limit on the node does not apply here";
const ASCII_CONTROL = /[^ -~\u0080-\uffff]/;

/** Throws `invalid_argument`, which names the field as a node does. */
export function checkRequest(request: string): void {
  const spec = parse(request) as Record<string, unknown>;
  const { payload, content_type = "application/json" } = spec;
  const isJson = String(content_type).includes("json");
  if (!isJson) {
    const { base64 } = Object(payload);
    if (typeof base64 === "string" && !/[^\w+/=-]/.test(base64)) spec.payload = Buffer.from(base64, "base64");
    else if (typeof payload === "string") spec.payload = Buffer.from(payload);
  }
  checkMessage(spec, SPEC_RULES.TaskSpec, "");
  if (!isJson && payload !== undefined && !(spec.payload instanceof Uint8Array)) {
    throw invalid("content_type", "must have json in its name, unless the payload is bytes or text");
  }
  checkConditions(spec);
}

function checkMessage(message: Record<string, unknown>, rules: Record<string, Rule>, prefix: string): void {
  for (const [name, rule] of Object.entries(rules)) {
    const value = message[name] ?? undefined;
    if (value !== undefined || (rule.min ?? 0) > 0) check(value, rule, prefix + name);
  }
  const unknown = Object.keys(message).find((name) => !Object.hasOwn(rules, name));
  if (unknown !== undefined) throw invalid(prefix + unknown, "is not a field of a task outside a plan");
}

function check(value: unknown, rule: Rule, field: string): void {
  function demand(fits: boolean, wanted: string): asserts fits {
    if (!fits) throw invalid(field, `must be ${wanted}`);
  }
  const { type, choices, items } = rule;
  if (type === "json") {
    const size = value instanceof Uint8Array ? value.length : jsonBytes(value);
    checkSize(size, " bytes", rule, field, SIZE_ADVICE);
  } else if (type === "boolean") {
    demand(typeof value === "boolean", "true or false");
  } else if (type === "integer") {
    const takesDigits = (rule.max ?? 2 ** 64) >= 2 ** 32 && /^-?\d+$/.test(typeof value === "string" ? value : "");
    demand(Number.isInteger(value) || takesDigits, "an integer");
    checkSize(Number(value), "", rule, field);
  } else if (choices) {
    demand(typeof value === "string" && choices.includes(value.toLowerCase()), `one of ${choices.join(", ")}`);
  } else if (type === "string" || type === "name") {
    demand(typeof value === "string", "a string");
    demand(type === "string" || !ASCII_CONTROL.test(value), "a string without control characters");
    checkSize(Buffer.byteLength(value), " bytes", rule, field);
  } else if (type === "array") {
    demand(Array.isArray(value), "a list");
    checkSize(value.length, " entries", rule, field);
    for (const [index, one] of value.entries()) check(one, items as Rule, `${field}[${index}]`);
  } else if (type === "object") {
    demand(isRecord(value), "an object");
    checkSize(Object.keys(value).length, " entries", rule, field);
    for (const [key, one] of Object.entries(value)) {
      check(key, MAP_KEY, `${field}.key`);
      check(one, items as Rule, `${field}.${key}`);
    }
  } else {
    demand(isRecord(value), "an object");
    checkMessage(value, MESSAGES[type] ?? {}, `${field}.`);
  }
}

function checkSize(size: number, unit: string, { min, max }: Rule, field: string, nextStep?: string): void {
  if (min !== undefined && size < min) throw invalid(field, `must be at least ${min}${unit}, got ${size}`);
  if (max !== undefined && size > max) throw invalid(field, `must be at most ${max}${unit}, got ${size}`, nextStep);
}
