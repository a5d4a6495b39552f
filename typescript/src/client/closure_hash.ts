// A hash of a handler with the current values of the outer variables that its body and its defaults name.
import { createHash } from "node:crypto";
import { types } from "node:util";
import { SlotReader } from "./internal_slots.js";

const VALUES_MAX = 100_000;
const DEPTH_MAX = 64;
const SCOPES = "[[Scopes]]";
const VALUE_SLOTS = ["[[TargetFunction]]", "[[BoundThis]]", "[[BoundArgs]]", "[[PrimitiveValue]]"];
/** A name, unless it follows the dot of a member access. */
const VARIABLE = /(?<![\p{ID_Continue}$]|[^.]\.)[\p{ID_Start}$_][\p{ID_Continue}$]*/gu;

interface Scope {
  description: string;
  object: Record<string, unknown>;
}

/** Equal for equal values in every process. Throws if they cannot be read, or exceed the limits above. */
export function closureHashOf(handler: object): string {
  const slots = new SlotReader();
  try {
    return new ClosureHasher(slots).hash(handler);
  } finally {
    slots.close();
  }
}

class ClosureHasher {
  /** By object. While it is being hashed, an object has its number instead, which ends a cycle. */
  readonly #hashes = new Map<unknown, string>();
  #depth = 0;
  #count = 0;

  constructor(private readonly slots: SlotReader) {}

  hash(value: unknown): string {
    if (++this.#count > VALUES_MAX || this.#depth > DEPTH_MAX)
      throw new Error(`it has more than ${VALUES_MAX} values or ${DEPTH_MAX} levels`);
    if (Object(value) !== value) return `${typeof value} ${Object.is(value, -0) ? "-0" : String(value)}`;
    const known = this.#hashes.get(value);
    if (known) return known;
    this.#hashes.set(value, `cycle ${this.#hashes.size}`);
    this.#depth++;
    const parts = typeof value === "function" ? this.#partsOfFunction(value) : this.#partsOfObject(value as object);
    const text = JSON.stringify([Object.prototype.toString.call(value), ...parts.map((part) => this.hash(part))]);
    this.#depth--;
    const hash = createHash("sha256").update(text).digest("hex");
    this.#hashes.set(value, hash);
    return hash;
  }

  #partsOfObject(value: object): unknown[] {
    if (Array.isArray(value) || types.isMap(value) || types.isSet(value)) return [...value];
    if (types.isDate(value)) return [value.getTime()];
    if (types.isRegExp(value)) return [String(value)];
    if (types.isAnyArrayBuffer(value)) return [new Uint8Array(value)];
    if (types.isArrayBufferView(value)) return [createHash("sha256").update(value).digest("hex")];
    const maker = Object.getPrototypeOf(value)?.constructor;
    const hidden = maker && maker.name !== "Object" ? [maker, ...this.slots.read(value, VALUE_SLOTS)] : [];
    const properties = Reflect.ownKeys(value).flatMap((name) => {
      const property = Object.getOwnPropertyDescriptor(value, name);
      return [name, property?.get ?? property?.value]; // calling a getter could have effects
    });
    return [...hidden, ...properties];
  }

  #partsOfFunction(value: object): unknown[] {
    // A task function also holds its app and client, whose state differs between processes.
    if ("type" in value && "handler" in value) return [value.type, value.handler];
    const source = Function.prototype.toString.call(value).replaceAll("\r\n", "\n");
    const slots = this.slots.read(value, [SCOPES, ...VALUE_SLOTS]);
    const all = Array.from((new Map(slots).get(SCOPES) ?? []) as ArrayLike<Scope>);
    const scopes = all.filter(({ description }) => description !== "Global" && description !== "Script");
    // The modules of other functions would lead through all libraries. That of CommonJS is a closure without a name.
    const isHandler = this.#depth === 1;
    if (!isHandler && ["Module", "Closure"].includes(scopes.at(-1)?.description ?? "")) scopes.pop();
    const variables = [...new Set(source.match(VARIABLE))].flatMap((name) => {
      const scope = scopes.find(({ object }) => Object.hasOwn(object, name));
      return scope ? [name, scope.object[name]] : [];
    });
    return [source, ...slots.filter(([name]) => name !== SCOPES), ...variables];
  }
}
