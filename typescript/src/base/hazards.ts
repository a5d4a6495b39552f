// The unknown arguments that a call must not ignore, because it would then do the opposite, or more than was asked.
// All others only give a warning, since programs for earlier releases may pass them.

/** An unknown option, or a value in the place of the options. */
export interface Stray {
  /** Empty for a value in the place of the options. */
  name: string;
  value: unknown;
  /** The options among which it stands. */
  others: Record<string, unknown>;
}

export type Hazard = (stray: Stray) => boolean;

const REFUSAL = /^(reject(ed)?|deny|denied|declined?|refused?)$/i;
const CONSENT = /^((approv|accept|allow|confirm|grant).*|ok|yes|answer|decision|result|value|)$/;
const VERDICT = /^(approved?|(accept|allow|confirm|grant)(ed)?|ok|yes|answer|decision)$/;

/** Whether the texts differ by at most one added, missing or wrong letter, or by two swapped ones. */
function isWithinOneTypo(text: string, word: string): boolean {
  let at = 0;
  while (at < word.length && text[at] === word[at]) at++;
  const restsMatch = (inText: number, inWord: number) => text.slice(at + inText) === word.slice(at + inWord);
  const isSwap = text[at] === word[at + 1] && text[at + 1] === word[at];
  return restsMatch(1, 0) || restsMatch(0, 1) || restsMatch(1, 1) || (isSwap && restsMatch(2, 2));
}

/** The name in lower case without separators, and each of its words. */
function partsOf(name: string): string[] {
  const words = name.split(/[\W_]+|(?<=[a-z])(?=[A-Z])/).map((word) => word.toLowerCase());
  return [words.join(""), ...words];
}

/** Whether a name has one of the words. A word of three letters is too short to recognize with a typo. */
function resembles(name: string, ...words: string[]): boolean {
  const parts = partsOf(name);
  return words.some((word) => parts.some((part) => (word.length > 3 ? isWithinOneTypo(part, word) : part === word)));
}

/** `{ dryRun: true }`: the change would be made. */
export const isDryRun: Hazard = ({ name, value }) => Boolean(value) && resembles(name, "dry", "dryrun");

/** `{ idempotency_key }`, or the key alone: a repeated call would take effect twice. */
export const isIdempotencyKey: Hazard = ({ name, value, others }) => {
  if (!value) return false;
  if (!name) return typeof value === "string";
  const hasKey = name !== "idempotencyKey" && others.idempotencyKey;
  return !hasKey && (/^(key$|idem)/i.test(name) || resembles(name, "idempotencykey", "idempotency"));
};

/** `{ is_rejected: true }`: the call would approve. */
export const isRejectFlag: Hazard = ({ name, value }) => Boolean(value) && namesRefusal(name);

function namesRefusal(name: string): boolean {
  return resembles(name, "reject") || partsOf(name).some((part) => REFUSAL.test(part));
}

/** The same, or `false`, `{ approved: false }` or `{ decision: "reject" }`. */
export const isRefusal: Hazard = ({ name, value, others }) => {
  if (namesRefusal(name)) return Boolean(value) && (name === "reject" || !others.reject);
  if (others.reject) return false;
  if (typeof value === "string" && REFUSAL.test(value)) return true;
  const word = partsOf(name).at(-1) ?? "";
  // An empty field says nothing, unless it is the verdict itself, such as an unchecked box.
  if (value === undefined || value === null) return others.reject !== false && VERDICT.test(word);
  const isNo = typeof value === "string" ? /^(no|false)$/i.test(value) : !value;
  return isNo && CONSENT.test(word);
};

/** `"mail"`, or `{ startAt: "mail" }` as in Python: the other steps or items would run again too. */
export const isSelection: Hazard = ({ name, value, others }) => {
  if (!value || (name !== "from" && others.from)) return false;
  if (!name) return typeof value === "string" || typeof value === "number" || Array.isArray(value);
  return name === "name" || resembles(name, "from", "start", "step", "item", "target", "only");
};

/** A number or flag in the place of options whose default is the widest choice, as in `setLimit("db", 2)`. */
export const isBareSetting: Hazard = ({ name, value }) => !name && (typeof value === "number" || value === true);

/** Anything beside `{ all: true }` may be meant to narrow it. */
export const isFilter: Hazard = ({ value, others }) => others.all === true && Boolean(value);

/** `2`, `{ version: 2 }` or `{ key: "acme" }`: all versions of a definition, or all keys of a limit, would be deleted. */
export const isPart: Hazard = ({ name, value }) => {
  if (!name) return typeof value === "string" || typeof value === "number";
  return value !== undefined && resembles(name, "version", "key", "keys");
};
