// The names of uploaded files. A reference has its name only in the plans of an app, because its JSON is part of the
// cache keys and journals of earlier programs.
import { basename, resolve } from "node:path";
import { isRecord } from "../base/json.js";
import type { FileRef } from "../base/values.js";
import { hasUploads } from "./renewal.js";

const names = new WeakMap<object, string>();

/** Remembers the name of an upload, unless a plan would take it for a template. */
export function rememberName(file: FileRef, path: string): void {
  const name = basename(resolve(path));
  if (!name.includes("${{")) names.set(file, name);
}

/** The value with a `name` in each upload. Parts without one are not copied, because `digestForms` goes by identity. */
export function withFileNames<Value>(value: Value): Value {
  return hasUploads() ? (namedCopy(value, new Map()) as Value) : value;
}

function namedCopy(value: unknown, copies: Map<unknown, unknown>): unknown {
  if (typeof value !== "object") return value;
  if (copies.has(value)) return copies.get(value);
  copies.set(value, value); // ends a cycle, which the encoder then refuses
  if (Array.isArray(value)) {
    const elements = value.map((part) => namedCopy(part, copies));
    if (elements.some((part, index) => part !== value[index])) copies.set(value, elements);
  } else if (isRecord(value) && names.has(value)) {
    copies.set(value, { ...value, name: value.name ?? names.get(value) });
  } else if (isRecord(value) && Object.getPrototypeOf(value) === Object.prototype) {
    const members = Object.entries(value).map(([key, part]) => [key, namedCopy(part, copies)] as const);
    if (members.some(([key, part]) => part !== value[key])) copies.set(value, Object.fromEntries(members));
  }
  return copies.get(value);
}
