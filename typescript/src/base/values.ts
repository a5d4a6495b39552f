// Users' values on their way to and from a node: payloads, results and the values of steps.
import { invalid } from "./errors.js";
import type * as Api from "../generated/api.js";
import { isRecord, parse, Raw, stringify } from "./json.js";

export const JSON_TYPE = "application/json";
export const BINARY_TYPE = "application/octet-stream";
const RESULT_CHARACTERS_MAX = 11 << 20; // the highest `tasks.payload_bytes_max`, in base64

type Json = string | number | boolean | null | undefined | readonly Json[] | { readonly [key: string]: Json };

/** The type of a value after it was stored. A Date comes back as a string, and a small bigint as a number. */
export type Stored<T> = unknown extends T
  ? T
  : T extends Json | Uint8Array
    ? T
    : T extends bigint
      ? bigint | number
      : T extends {
            /** A value with this method is stored as what the method returns. */
            toJSON(): infer Plain;
          }
        ? Plain
        : T extends object
          ? { [Key in keyof T]: Stored<T[Key]> }
          : T;

/** A stored file or folder. It is plain JSON, so it can stand anywhere in a payload or result. */
export interface FileRef {
  /** Identifies the content in the file store: the SHA-256 of its listing, as 64 hexadecimal digits. */
  $file: string;
  /** The size of the file, or the total size of a folder's files. */
  bytes: number;
  /** Its own name, if it comes from a plan. */
  name?: string;
}

export function isFileRef(value: unknown): value is FileRef {
  if (!isRecord(value) || typeof value.$file !== "string") return false;
  return /^[0-9a-f]{64}$/.test(value.$file) && Number.isInteger(value.bytes);
}

/** A snapshot of a value, in the API's form. */
export interface Content {
  value?: Raw;
  contentType?: string;
  /** The files that the value names. The node keeps them as long as the task. */
  files?: Api.FileRef[];
}

/** Throws if the value cannot be stored unchanged. */
export function encode(value: unknown, field: string): Content {
  if (value === undefined) return {};
  if (value instanceof Uint8Array) {
    const base64 = Buffer.from(value.buffer, value.byteOffset, value.byteLength).toString("base64");
    return { value: new Raw(`{"base64":"${base64}"}`), contentType: BINARY_TYPE };
  }
  let files: Map<string, Api.FileRef> | undefined;
  const text = stringify(value, field, (part) => {
    if (!isFileRef(part)) return;
    files ??= new Map();
    files.set(part.$file, { tree: part.$file, bytes: part.bytes });
  });
  return { value: new Raw(text), files: files && [...files.values()] };
}

/** The same for the result of a task or step. One that no node can store would only hold up the other reports. */
export function encodeResult(value: unknown): Content {
  const content = encode(value, "result");
  if ((content.value?.text.length ?? 0) <= RESULT_CHARACTERS_MAX) return content;
  throw invalid("result", "is too large", "store it with ctx.files.put, and return the reference");
}

/** A snapshot of a value where the API takes only JSON. */
export function encodeJson(value: unknown, field: string): Raw | undefined {
  return value === undefined ? undefined : new Raw(stringify(value, field));
}

/** The value that the API's form stands for. The node sends bytes as text if they are UTF-8, and omits empty ones. */
export function decode(value: unknown, contentType: string | undefined): unknown {
  if (!contentType || contentType.includes("json")) return value;
  if (isRecord(value) && typeof value.base64 === "string") return Buffer.from(value.base64, "base64");
  return contentType === BINARY_TYPE ? Buffer.from(String(value ?? "")) : (value ?? "");
}

/** The value that the other side will get. */
export function roundTrip(value: unknown, field: string): unknown {
  return value === undefined || value instanceof Uint8Array ? value : parse(stringify(value, field));
}

export interface Issue {
  readonly message: string;
  readonly path?: readonly (PropertyKey | { readonly key: PropertyKey })[] | undefined;
}
type Verdict = { readonly value: unknown; readonly issues?: undefined } | { readonly issues: readonly Issue[] };

/** A validator that follows Standard Schema, such as those of Zod, Valibot and ArkType. */
export interface Schema<Input = unknown, Output = Input> {
  /** The property that Standard Schema specifies. Validation libraries define it on each of their schemas. */
  readonly "~standard": {
    /** Returns `{ value }` with the parsed value, or `{ issues }`, of which hive reports the first. May be async. */
    readonly validate: (value: unknown) => Verdict | Promise<Verdict>;
    /** Lets TypeScript infer the schema's types. It needs no value at run time. */
    readonly types?: {
      /** The type that the schema accepts. */
      readonly input: Input;
      /** The type after parsing, with defaults and transforms applied. */
      readonly output: Output;
    } | undefined;
  };
}

/** The schema's output for a value. Throws an error that names the first field that does not fit. */
export async function validate(schema: Schema, value: unknown, field: string): Promise<unknown> {
  return outputOf(await schema["~standard"].validate(value), field);
}

/** The output in a schema's verdict. Throws like {@link validate}. */
export function outputOf(verdict: Verdict, field: string): unknown {
  if (!verdict.issues) return verdict.value;
  const { field: path, problem } = refusalOf(verdict.issues, field);
  throw invalid(path, problem);
}

/** The path to the part of a value that an issue concerns. */
export function keysOf(issue: Issue | undefined): PropertyKey[] {
  return Array.from(issue?.path ?? [], (part) => (typeof part === "object" ? part.key : part));
}

/** Describes the first issue. */
export function refusalOf([issue]: readonly Issue[], field: string): { field: string; problem: string } {
  const path = keysOf(issue).map((key) => (typeof key === "number" ? `[${key}]` : `.${String(key)}`));
  return { field: field + path.join(""), problem: issue?.message ?? "is invalid" };
}
