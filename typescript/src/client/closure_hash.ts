// A hash of a handler with every outer value that it names, followed through all code but that of libraries.
import { createHash } from "node:crypto";
import { EventEmitter } from "node:events";
import { types } from "node:util";
import type { TaskRef } from "../base/target.js";
import { SlotReader } from "./internal_slots.js";

const VALUES_MAX = 100_000;
const DEPTH_MAX = 64;
const SCOPES = "[[Scopes]]";
const LOCATION = "[[FunctionLocation]]";
const VALUE_SLOTS = ["[[TargetFunction]]", "[[BoundThis]]", "[[BoundArgs]]", "[[PrimitiveValue]]"];
const NAME = String.raw`[\p{ID_Start}$_][\p{ID_Continue}$]*`;
/** A variable, and the members that follow it. */
const PATH = new RegExp(String.raw`(?<![\p{ID_Continue}$]|[^.]\.)${NAME}(?:\s*\.${NAME})*`, "gu");
const USES_OWNER = /\b(this|super|native code)\b/;
const LIBRARY_URL = /^(node|ext):|[\\/]node_modules[\\/]/;
/** The tags of objects whose state lies inside the runtime. */
const OPAQUE_TAG = /^\[object (Promise|Weak\w+|\w*Generator|.* Iterator|Intl\.\w+|Blob|File|KeyObject|CryptoKey)\]$/;
/** The classes of this package whose state differs between processes and releases. */
const STATEFUL_CLASSES = new Set(["Client", "Connection", "Files", "Hive", "TaskFunction", "Worker"]);

interface Scope {
  description: string;
  object: Record<string, unknown>;
}

/** The fault lies with a value, not with the runtime. */
export class UnhashableValue extends Error {}

let ownUrl: string | undefined;

/** Equal for equal values in every process. Throws if they cannot be read, or exceed the limits above. */
export function closureHashOf(handler: object, inputSchema: unknown): string {
  const slots = new SlotReader();
  try {
    return new ClosureHasher(slots).hashTask(handler, inputSchema);
  } finally {
    slots.close();
  }
}

/** An ES module, also after its conversion to CommonJS. */
function isModule(value: unknown): boolean {
  if (typeof value !== "object" || value === null) return false;
  return Object.hasOwn(value, "__esModule") || Reflect.get(value, Symbol.toStringTag) === "Module";
}

/** Whether code that uses this member cannot reach the rest of its owner, as a getter or a method could. */
function isIndependent(owner: unknown, member: string): boolean {
  if (isModule(owner)) return true;
  const property = Object.getOwnPropertyDescriptor(Object(owner), member);
  if (!property || property.get) return false;
  return typeof property.value !== "function" || !USES_OWNER.test(Function.prototype.toString.call(property.value));
}

/** The outer values that the source names, by their paths. `z.string` names only that member of `z`. */
function variablesOf(source: string, scopes: Scope[]): Map<string, unknown> {
  const found = new Map<string, unknown>();
  for (const text of new Set(source.match(PATH))) {
    let [path = "", ...members] = text.split(/\s*\./);
    const scope = scopes.find(({ object }) => Object.hasOwn(object, path));
    if (!scope) continue;
    let value = scope.object[path];
    for (const member of members) {
      if (!isIndependent(value, member)) break;
      [path, value] = [`${path}.${member}`, Object(value)[member]];
    }
    found.set(path, value);
  }
  return found;
}

class ClosureHasher {
  /** The variables that lead to the value that is being hashed. */
  readonly #trail: string[] = [];
  /** By object. While it is being hashed, an object has its number instead, which ends a cycle. */
  readonly #hashes = new Map<unknown, string>();
  /** The handler's file is no library, even if it is installed. */
  #handlerUrl: string | undefined;
  #depth = 0;
  #count = 0;

  constructor(private readonly slots: SlotReader) {}

  /** The schema counts because it can change what the handler gets. */
  hashTask(handler: unknown, inputSchema: unknown): string {
    return this.hash([this.hash(handler), this.#hashNamed("the input schema", inputSchema)]);
  }

  hash(value: unknown): string {
    if (++this.#count > VALUES_MAX || this.#depth > DEPTH_MAX)
      this.#refuse(`more than ${VALUES_MAX} values or ${DEPTH_MAX} levels`);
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

  #refuse(what: string): never {
    const place = this.#trail.length > 0 ? ` (in ${this.#trail.slice(0, 3).join(", ")})` : "";
    throw new UnhashableValue(`it uses ${what}${place}`);
  }

  #partsOfObject(value: object): unknown[] {
    if (value === process || value === process.env || value === globalThis) return [];
    if (isModule(value)) return Object.entries(value).flat();
    // Connections, pools and streams emit events: their state is elsewhere.
    if (value instanceof EventEmitter || OPAQUE_TAG.test(Object.prototype.toString.call(value)))
      this.#refuse(`an object of type ${value.constructor.name}, whose state cannot be read`);
    if (Array.isArray(value) || types.isMap(value) || types.isSet(value)) return [...value];
    if (types.isDate(value)) return [value.getTime()];
    if (types.isRegExp(value)) return [String(value)];
    if (types.isAnyArrayBuffer(value)) return [new Uint8Array(value)];
    if (types.isArrayBufferView(value)) return [createHash("sha256").update(value).digest("hex")];
    const maker = Object.getPrototypeOf(value)?.constructor;
    if (STATEFUL_CLASSES.has(maker?.name) && this.#isOwn(this.#urlOf(maker))) return this.#partsOfStateful(value);
    const hidden = maker && maker.name !== "Object" ? [maker, ...this.slots.read(value, VALUE_SLOTS)] : [];
    return [...hidden, ...propertiesOf(value, Reflect.ownKeys(value))];
  }

  /** Only a task function holds anything that can change a result. */
  #partsOfStateful(value: object): unknown[] {
    if (!("handler" in value)) return [value.constructor.name];
    const { type, handler, options, config } = value as TaskRef;
    return [type, options, this.hashTask(handler, config.input), config.output];
  }

  #partsOfFunction(value: { name: string }): unknown[] {
    const source = Function.prototype.toString.call(value).replaceAll("\r\n", "\n");
    const slots = new Map(this.slots.read(value, [SCOPES, LOCATION, ...VALUE_SLOTS]));
    const held = [...slots].filter(([name]) => name !== SCOPES && name !== LOCATION);
    if (source.endsWith("{ [native code] }")) return [source, ...held];
    if (!slots.has(SCOPES)) throw new Error("this runtime does not show the variables of a function");
    const all = Array.from(slots.get(SCOPES) as ArrayLike<Scope>);
    const scopes = all.filter(({ description }) => description !== "Global");
    const url = slots.has(LOCATION) ? this.slots.urlOf(slots.get(LOCATION)) : "";
    this.#handlerUrl ??= url;
    if (this.#isOwn(url)) return [value.name]; // or every upgrade of this package would empty the cache
    if (url === this.#handlerUrl || !LIBRARY_URL.test(url)) {
      const statics = [Object.getPrototypeOf(value), ...propertiesOf(value, Object.keys(value))];
      return [source, ...held, ...statics, ...this.#hashVariables(source, scopes)];
    }
    // A library's function may wrap the user's, so only its module is left out. In CommonJS, that is a nameless closure.
    const inner = scopes.filter(({ description }) => description !== "Script");
    if (["Module", "Closure"].includes(inner.at(-1)?.description ?? "")) inner.pop();
    return [source, ...this.#hashVariables(source, inner)];
  }

  #hashVariables(source: string, scopes: Scope[]): string[] {
    return [...variablesOf(source, scopes)].map(([path, value]) => this.#hashNamed(path, value));
  }

  #hashNamed(name: string, value: unknown): string {
    this.#trail.push(name);
    const hash = this.hash(value);
    this.#trail.pop();
    return `${name} ${hash}`;
  }

  #urlOf(code: object): string {
    const [[, location] = []] = this.slots.read(code, [LOCATION]).filter(([name]) => name === LOCATION);
    return location ? this.slots.urlOf(location) : "";
  }

  /** Whether a file belongs to this package. In a bundle, none does. */
  #isOwn(url: string): boolean {
    ownUrl ??= this.#urlOf(closureHashOf);
    const [, folder] = /^(.+)client.closure_hash\.js$/.exec(ownUrl) ?? [];
    return folder !== undefined && url.startsWith(folder);
  }
}

function propertiesOf(value: object, names: (string | symbol)[]): unknown[] {
  return names.flatMap((name) => {
    const property = Object.getOwnPropertyDescriptor(value, name);
    return [name, property?.get ?? property?.value]; // calling a getter could have effects
  });
}
