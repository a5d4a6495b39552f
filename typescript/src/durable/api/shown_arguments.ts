// The arguments of a step, as the journal stores them for people to read: small, plain, and without secrets.
import { isPlain, stringify } from "../../base/json.js";

export const BYTES_MAX = 1024;
/** Arguments that do not fit the limits of one pass get the next. */
const PASSES = [
  { characters: BYTES_MAX, members: BYTES_MAX, depth: 8 },
  { characters: 200, members: 20, depth: 4 },
  { characters: 40, members: 8, depth: 3 },
  { characters: 20, members: 3, depth: 1 },
] as const;
const LABEL_MAX = 100;
const SOURCES_MAX = 4096;
const [MASK, MORE] = ["***", "..."];
const SECRET =
  /((?<![a-z])(api|access|private|secret)?key|token|secret|passw(or)?d|passphrase|pwd|credential|cookie|authorization)s?(?![a-z])/;
const WORD_START = /(?<=[a-z])(?=[A-Z])|(?<=[A-Z])(?=[A-Z][a-z]{2})/g;
const TOKEN = /\/\*[\s\S]*?\*\/|\/\/.*|(["'`]).*?\1|[\w$]+|\S/g;

export function isSecret(name: string): boolean {
  return SECRET.test(name.slice(0, BYTES_MAX).replace(WORD_START, "_").toLowerCase());
}

/** Whether the value is one word that names a secret, as in a header's pair. The next value is then that secret. */
function labelsSecret(value: unknown): boolean {
  const text = typeof value === "string" ? value.slice(0, LABEL_MAX) : "";
  return !text.includes(" ") && isSecret(text);
}

/** The source text of each parameter, which is the only place that has their names. */
function parameterTexts(source: string): string[] {
  const [, only] = /^(?:async\s+)?([\w$]+)\s*=>/.exec(source) ?? [];
  if (only) return [only];
  const parameters = [""];
  let depth = 0;
  for (const [token] of source.slice(source.indexOf("(") + 1).matchAll(TOKEN)) {
    if ("([{".includes(token)) depth++;
    if (")]}".includes(token) && --depth < 0) break;
    if (token === "," && depth === 0) parameters.push("");
    else if (!token.startsWith("/")) parameters[parameters.length - 1] += token;
  }
  return parameters;
}

/** A parameter's name, or else its place from 0, and whether its value may be shown. */
type Parameter = { name: string; isShown: boolean; isRest: boolean };

/** By the function's source, because a workflow makes a new closure for each step. */
const knownParameters = new Map<string, Parameter[]>();

function parametersOf(run: object): Parameter[] {
  const source = Function.prototype.toString.call(run);
  const known = knownParameters.get(source);
  if (known) return known;
  const parameters = parameterTexts(source).map((text, index) => {
    const [, rest, name] = /^(\.{3})?([\w$]+)?/.exec(text) ?? [];
    const isShown = text !== "" && !rest && !isSecret(name ?? text);
    return { name: name ?? String(index), isShown, isRest: Boolean(rest) };
  });
  if (knownParameters.size === SOURCES_MAX) knownParameters.clear();
  knownParameters.set(source, parameters);
  return parameters;
}

/** Names the arguments. Only its name shows that a value is no secret, so one without its own parameter is masked. */
function named(run: object, args: readonly unknown[]): [string, unknown][] {
  const parameters = parametersOf(run);
  return args.slice(0, parameters.at(-1)?.isRest ? parameters.length : BYTES_MAX).map((value, index) => {
    const parameter = parameters[index];
    return [parameter?.name ?? String(index), parameter?.isShown ? value : MASK];
  });
}

/** One pass over the arguments. It stops copying once the result is certain to be too large. */
class Copier {
  bytesLeft = BYTES_MAX;

  constructor(private readonly limits: (typeof PASSES)[number]) {}

  /** Copies named values, and says how many `more` there are. */
  members(members: readonly [string, unknown][], more: number, depth: number): object {
    const shown = members.map(([name, value], at) => [
      this.#text(name),
      isSecret(name) || labelsSecret(members[at - 1]?.[1]) ? MASK : this.#copy(value, depth),
    ]);
    return Object.fromEntries(more > 0 ? [...shown, [MORE, `${more} more`]] : shown);
  }

  #copy(value: unknown, depth: number): unknown {
    this.bytesLeft -= 2;
    if (typeof value === "string") return this.#text(value);
    if (typeof value === "bigint") return BigInt.asIntN(65, value) === value ? value : "<bigint>";
    if (typeof value !== "object" || value === null || this.bytesLeft < 0) return this.bytesLeft < 0 ? null : value;
    if (value instanceof Date) return this.#text(value.toISOString());
    const isData = depth < this.limits.depth && !("toJSON" in value); // that method may hide a secret
    const limit = Math.min(this.limits.members, this.bytesLeft);
    if (isData && Array.isArray(value)) {
      const copy = (member: unknown, at: number) => this.#copy(labelsSecret(value[at - 1]) ? MASK : member, depth + 1);
      const shown = value.slice(0, limit).map(copy);
      return value.length > limit ? [...shown, `${MORE} ${value.length - limit} more`] : shown;
    }
    if (!isData || !isPlain(value)) return this.#text(`<${value.constructor?.name ?? "Object"}>`);
    const names = Object.keys(value);
    const members = names.slice(0, limit).map((name): [string, unknown] => [name, Reflect.get(value, name)]);
    return this.members(members, names.length - limit, depth + 1);
  }

  #text(text: string): string {
    const { characters } = this.limits;
    const cut = text.length > characters ? text.slice(0, characters).toWellFormed() + MORE : text;
    this.bytesLeft -= cut.length;
    return cut;
  }
}

/** An object of at most {@link BYTES_MAX} of JSON. The caller has checked that the arguments can be stored. */
export function shownArguments(run: object, args: readonly unknown[] | undefined): unknown {
  if (!args?.length) return undefined;
  const members = named(run, args);
  for (const limits of PASSES) {
    const copier = new Copier(limits);
    const shown = copier.members(members, 0, 0);
    if (copier.bytesLeft >= 0 && Buffer.byteLength(stringify(shown, "args")) <= BYTES_MAX) return shown;
  }
  return { [MORE]: MORE };
}
