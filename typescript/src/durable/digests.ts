// Digests, by which a replay recognizes a call whose place has changed. Stored journals hold them, so their form must
// never change.
import { createHash } from "node:crypto";
import { parse, Raw } from "../base/json.js";
import { digestForms } from "../base/options.js";

const DIGEST_BYTES = 16;
/** A longer list counts by its length and its last items, so that a growing history stays cheap. */
const ITEMS_MAX = 100;

/** The text that a fingerprint hashes: JSON with sorted keys, and extra forms for bytes and the lengths of lists. */
function canonical(value: unknown): string | undefined {
  if (typeof value === "bigint") return String(value);
  if (typeof value !== "object" || value === null) return JSON.stringify(value);
  if (digestForms.has(value)) return canonical(digestForms.get(value));
  if (value instanceof Raw) return canonical(parse(value.text));
  if (value instanceof Uint8Array) return `<${createHash("sha256").update(value).digest("hex")}>`;
  if ("toJSON" in value && typeof value.toJSON === "function") return canonical(value.toJSON());
  if (Array.isArray(value)) {
    return `${value.length}[${Array.from(value.slice(-ITEMS_MAX), (item) => canonical(item) ?? "null").join(",")}]`;
  }
  const members = Object.keys(value)
    .sort()
    .flatMap((key) => {
      const text = canonical((value as Record<string, unknown>)[key]);
      return text === undefined ? [] : [`${JSON.stringify(key)}:${text}`];
    });
  return `{${members.join(",")}}`;
}

function hash(text: string): string {
  return createHash("sha256").update(text).digest().toString("base64url", 0, DIGEST_BYTES);
}

/** A short text that is equal for equal arguments. The caller has checked that they can be stored. */
export function fingerprintOf(args: unknown): string {
  return hash(canonical(args) ?? "null");
}

/** The fingerprints of calls without arguments. A step is a closure, so its digest covers only its count. */
export const [STEP_FINGERPRINT, MARKER_FINGERPRINT] = ["step", "marker"];
const CACHED_DIGESTS_MAX = 100;
/** The first digests of the most common calls: steps without arguments, and an entity's records. */
const cachedDigests = new Map<string, string[]>([STEP_FINGERPRINT, "state", "reply"].map((common) => [common, []]));

/** The digest of a call after so many earlier ones of the same name and fingerprint. */
export function digestOf(fingerprint: string, earlier: number): string {
  const cached = cachedDigests.get(fingerprint);
  if (!cached || earlier >= CACHED_DIGESTS_MAX) return hash(`${fingerprint}#${earlier}`);
  cached[earlier] ??= hash(`${fingerprint}#${earlier}`);
  return cached[earlier];
}
