// The values that a function has published, until a report takes them to the node.
import { invalid, TooLargeError } from "../../base/errors.js";
import { Raw } from "../../base/json.js";
import type * as Api from "../../generated/api.js";

const NAMES_MAX = 32;
const BYTES_MAX = 1 << 20;
/** The node's limit for one report, which also counts the names that are removed. */
const CHANGES_MAX = 64;
const REMOVED = "null";

export class Published {
  /** The sizes of the names that this attempt has set, with their values. */
  readonly #sizes = new Map<string, number>();
  /** The latest JSON of each name. */
  readonly #texts = new Map<string, string>();
  readonly #changed = new Set<string>();

  get hasChanges(): boolean {
    return this.#changed.size > 0;
  }

  /** Takes a value's JSON. Throws if it exceeds a limit. */
  set(name: string, text: string): void {
    if (text === this.#texts.get(name)) return;
    if (text === REMOVED) this.#sizes.delete(name);
    else this.#reserve(name, Buffer.byteLength(name) + Buffer.byteLength(text));
    this.#texts.set(name, text);
    this.#changed.add(name);
  }

  /** The changes since the last call, for as many reports as they need. Removals go first, to make room. */
  take(position: number): Api.JournalNote[] {
    const names = [...this.#changed].sort((left, right) => +this.#sizes.has(left) - +this.#sizes.has(right));
    const values = names.map((name) => ({ name, value: new Raw(this.#texts.get(name) as string) }));
    this.#changed.clear();
    const notes: Api.JournalNote[] = [];
    while (values.length > 0) notes.push({ published: values.splice(0, CHANGES_MAX), published_position: position });
    return notes;
  }

  #reserve(name: string, bytes: number): void {
    if (!this.#sizes.has(name) && this.#sizes.size >= NAMES_MAX) {
      throw invalid("name", `a task can publish at most ${NAMES_MAX} names`, "publish null to remove one");
    }
    let total = bytes;
    for (const [other, size] of this.#sizes) if (other !== name) total += size;
    if (total > BYTES_MAX) throw new TooLargeError("value", "the published state", total, BYTES_MAX);
    this.#sizes.set(name, bytes);
  }
}
