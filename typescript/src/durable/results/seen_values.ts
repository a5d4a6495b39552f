// Keeps the output of a schema the same in every replay, whatever its defaults or the clock do.
import { isDeepStrictEqual } from "node:util";
import { deflateSync, inflateSync } from "node:zlib";
import { invalid, TooLargeError } from "../../base/errors.js";
import { copyOf, isRecord } from "../../base/json.js";
import { type Issue, keysOf, outputOf, refusalOf, type Schema, validate } from "../../base/values.js";
import { Key } from "../entries.js";
import type { Policy } from "../machine/policy.js";
import { changedValue, delicateParts, type Form, formOf, partOf, restore } from "./seen_forms.js";

const MEMO_PREFIX = "ctx.seen:";

/** A longer memo is compressed, because the rows of a list repeat their defaults. */
const PLAIN_CHARACTERS_MAX = 16 << 10;
/** The node's default for a step's value. */
const MEMO_BYTES_MAX = 1 << 20;

type Memo = { output?: Form; refusal?: { field: string; problem: string } };

/** Where a value comes from. */
export interface Source {
  /** The number of its entry. */
  readonly id: number | "input";
  /** Its name in errors. */
  readonly field: string;
  /**
   * Whether to record a refusal, because the function goes on after it, and so a replay must meet it too. Otherwise a
   * corrected schema applies.
   */
  readonly keepsRefusal?: boolean;
}

/** Encodes a memo's JSON as a string, compressed if long. As JSON it could be nested more deeply than a node allows. */
function pack(text: string, field: string): string {
  if (text.length <= PLAIN_CHARACTERS_MAX) return text;
  const packed = deflateSync(text).toString("base64");
  if (packed.length + 2 <= MEMO_BYTES_MAX) return packed;
  throw new TooLargeError(field, "the record of what the schema has changed", packed.length + 2, MEMO_BYTES_MAX);
}

function unpack(text: string): Memo {
  return JSON.parse(text.startsWith("{") ? text : inflateSync(Buffer.from(text, "base64")).toString());
}

/**
 * Throws if a default cannot be recorded, before any work depends on it. A second parse shows that for these parts: no
 * replay could rebuild an instance that differs, and a secret that does not would be the program's own.
 */
async function checkRecordable(parts: Map<string, Form>, schema: Schema, sent: unknown, field: string): Promise<void> {
  const again = new Map(delicateParts(formOf(await validate(schema, copyOf(sent), field), sent), sent, field));
  for (const [path, form] of parts) {
    const [isInstance, isSame] = [Object.hasOwn(Object(form), "digest"), isDeepStrictEqual(form, again.get(path))];
    if (isInstance && !isSame) {
      const problem = "is another instance of a class each time, which cannot be recorded";
      throw changedValue(path.slice(0, 200), problem, "make it plain data, or generate it in a step");
    }
    if (!isInstance && isSame) {
      const problem = "is named as a secret, but the journal would store the default that its schema gives";
      const advice = "make it optional, and give the default in the function, as in ({ apiKey = KEY }, ctx) => ...";
      throw changedValue(path.slice(0, 200), problem, advice);
    }
  }
}

/** The memos of one journal: steps that no call asks for, in which the runtime notes what the function has seen. */
export class SeenValues {
  readonly #memos = new Map<string, Memo[]>();

  constructor(
    private readonly link: { readonly policy: Policy; readonly current: { warn(message: string): void } },
    private readonly store: { read(key: Key): unknown; write(key: Key, value: unknown): void },
  ) {}

  has(name: string): boolean {
    return this.#read(name).length > 0;
  }

  /** Records a memo before any later call, unless the journal has an equal one of this name. */
  add(name: string, memo: Memo = {}, field = name): void {
    const [memos, text] = [this.#read(name), JSON.stringify(memo)];
    if (!this.link.policy.hasDigests || memos.some((earlier) => JSON.stringify(earlier) === text)) return;
    this.store.write(new Key("step", MEMO_PREFIX + name, memos.length + 1), pack(text, field));
    memos.push(memo);
  }

  /** Lets the input's field `state` follow the current schema, because an entity records and migrates that itself. */
  releaseState(): void {
    this.add("state");
  }

  /** Like `validate`. The fields that an earlier attempt has seen keep their values. */
  parse(schema: Schema, sent: unknown, source: Source): Promise<unknown> {
    return this.link.policy.hasDigests ? this.#parse(schema, sent, source) : validate(schema, sent, source.field);
  }

  async #parse(schema: Schema, sent: unknown, { id, field, keepsRefusal }: Source): Promise<unknown> {
    const verdict = await schema["~standard"].validate(copyOf(sent));
    const memos = this.#read(`${id}`);
    const [first] = memos;
    if (first?.refusal) throw invalid(first.refusal.field, first.refusal.problem);
    const isEntity = id === "input" && this.has("state");
    if (verdict.issues && !first && keepsRefusal) this.add(`${id}`, { refusal: refusalOf(verdict.issues, field) });
    const current = verdict.issues && first && !isEntity ? undefined : outputOf(verdict, field);
    // The earliest memo wins. A field that a deployment has added goes again if that deployment is rolled back.
    let value = current;
    for (const memo of memos.toReversed()) {
      value = restore(memo.output ?? null, { sent, current: value, path: field, dropsFields: memo !== first });
    }
    if (verdict.issues) this.#overrule(verdict.issues, value, field);
    else {
      const output = formOf(value, sent);
      const parts = new Map(delicateParts(output, sent, field));
      for (const [path] of memos.flatMap((memo) => [...delicateParts(memo.output ?? null, sent, field)])) {
        parts.delete(path); // a recorded default stays valid
      }
      if (parts.size > 0) await checkRecordable(parts, schema, sent, field);
      this.add(`${id}`, { output }, field);
    }
    return isEntity && isRecord(value) ? Object.assign(value, { state: partOf(current, "state") }) : value;
  }

  /** Warns that the schema refuses a value that it has accepted before. Throws if it needs a field the value lacks. */
  #overrule(issues: readonly Issue[], value: unknown, path: string): void {
    const missing = issues.filter((issue) => keysOf(issue).reduce(partOf, value) === undefined);
    const { field, problem } = refusalOf(missing.length > 0 ? missing : issues, path);
    if (missing.length > 0) throw changedValue(field, problem, "this run has no such field, so give it a default");
    const warning = "the run keeps a value that its schema has accepted before, and now refuses";
    this.link.current.warn(`${warning}: ${field}: ${problem}`);
  }

  #read(name: string): Memo[] {
    const memos = this.#memos.get(name) ?? [];
    this.#memos.set(name, memos);
    for (;;) {
      const value = this.store.read(new Key("step", MEMO_PREFIX + name, memos.length + 1));
      if (value === undefined) return memos;
      memos.push(unpack(value as string));
    }
  }
}
