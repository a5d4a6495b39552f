// Finds the files of an output that is a glob. Python's files/globs.py and hive-worker follow the same rules.
import { lstat, readdir, stat } from "node:fs/promises";
import { join } from "node:path";

const ESCAPED = /\[([*?[])\]/g;
const LITERAL = /^(?:[^*?[]|\[[*?[]\])*$/;
/** A set in brackets, whose first member can be "]", or one character. */
const TOKEN = /\[(?:!.|[^!])[^\]]*\]|./gsu;
const MEMBER = /(.)(?:-(.))?/gsu;

function matchesToken(token: string, character: string): boolean {
  if (!token.startsWith("[") || token === "[") return token === "?" || token === character;
  const isNegated = token[1] === "!";
  const code = (text = "") => text.codePointAt(0) ?? 0;
  const members = [...token.slice(isNegated ? 2 : 1, -1).matchAll(MEMBER)];
  const wanted = code(character);
  return isNegated !== members.some(([, first, last = first]) => code(first) <= wanted && wanted <= code(last));
}

/** A regular expression could take exponential time. Here, only the last star takes more after a mismatch. */
function matches(part: string, name: string): boolean {
  if (name.startsWith(".") && !part.startsWith(".")) return false;
  const tokens: string[] = part.match(TOKEN) ?? [];
  const characters = [...name];
  let star: { next: number; at: number } | undefined;
  let next = 0;
  for (let at = 0; at < characters.length; ) {
    const token = tokens[next++];
    if (token === "*") star = { next, at };
    else if (token && matchesToken(token, characters[at] as string)) at++;
    else if (star) [next, at] = [star.next, ++star.at];
    else return false;
  }
  return tokens.slice(next).every((token) => token === "*");
}

async function isFolder(path: string, inspect = stat): Promise<boolean> {
  try {
    return (await inspect(path)).isDirectory();
  } catch (error) {
    if (["ENOENT", "ENOTDIR", "ELOOP"].includes((error as NodeJS.ErrnoException).code ?? "")) return false;
    throw error;
  }
}

/**
 * `base` is the pattern's leading folders without wildcards, and `paths` are the matches relative to it. No match is
 * inside another one, or among `inputs`, which has every path within the input folders too. A link among the inputs is
 * not followed, because it leads to inputs under other names.
 */
export function findMatches(folder: string, pattern: string, inputs: readonly string[]) {
  const all = pattern.replace(/(^|\/)\*\*$/, "$1*").split("/");
  const parts = all.splice(all.findIndex((part, index) => index === all.length - 1 || !LITERAL.test(part)));
  const leading = all.map((part) => part.replace(ESCAPED, "$1"));
  const base = join(folder, ...leading);
  const excluded = new Set(inputs.map((path) => join(folder, path)));

  /** The match itself, or the new paths in it if it is an input. */
  async function* withoutInputs(path: string): AsyncGenerator<string> {
    if (!excluded.has(join(base, path))) yield path;
    else if (await isFolder(join(base, path), lstat)) {
      for (const name of await readdir(join(base, path))) yield* withoutInputs(`${path}/${name}`);
    }
  }

  /** `places` are the indices of the parts that a name in this folder may match. Each folder is read only once. */
  async function* search(prefix: string, places: Set<number>): AsyncGenerator<string> {
    if (places.size === 0 || !(await isFolder(join(base, prefix)))) return;
    for (const place of places) if (parts[place] === "**") places.add(place + 1);
    for (const entry of await readdir(join(base, prefix), { withFileTypes: true })) {
      const path = prefix + entry.name;
      if (excluded.has(join(base, path)) && !entry.isDirectory()) continue;
      const following = [...places]
        .filter((place) => matches(parts[place] as string, entry.name) && (parts[place] !== "**" || entry.isDirectory()))
        .map((place) => (parts[place] === "**" ? place : place + 1));
      if (following.includes(parts.length)) yield* withoutInputs(path);
      else yield* search(`${path}/`, new Set(following));
    }
  }

  async function* searchBase(): AsyncGenerator<string> {
    let above = folder;
    for (const name of leading) {
      above = join(above, name);
      if (excluded.has(above) && !(await isFolder(above, lstat))) return;
    }
    yield* search("", new Set([0]));
  }

  return { base, paths: searchBase() };
}
