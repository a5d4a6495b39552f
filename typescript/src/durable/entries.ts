// Journal entries, and their keys and names.
import { invalid } from "../base/errors.js";
import type * as Api from "../generated/api.js";

export type Kind = "step" | "sleep" | "approval" | "signal" | "call" | "timeout" | "ask";
export type Entry = Api.JournalEntry;

/** Identifies an entry. `ordinal`, the protocol's `count`, numbers the entries of this kind and name from 1. */
export class Key {
  /** The key as a string, for use in maps. */
  readonly id: string;

  constructor(
    readonly kind: Kind,
    readonly name: string,
    readonly ordinal: number,
  ) {
    this.id = `${kind} ${name}#${ordinal}`;
  }

  static of({ key }: { key?: Api.JournalKey }): Key {
    return new Key(key?.kind as Kind, key?.name as string, key?.count as number);
  }

  toString(): string {
    return this.ordinal === 1 ? this.name : `${this.name}#${this.ordinal}`;
  }

  toJSON(): Api.JournalKey {
    return { kind: this.kind, name: this.name, count: this.ordinal };
  }
}

/** In a worker's copy of a journal, another name for the canceled entry with the lowest number. */
export const FIRST_CANCEL = new Key("signal", "#cancel", 0);

/** Whether a function has used the journal. A task can get signals without being a durable function. */
export function hasHistory(page: Api.JournalPage | undefined): boolean {
  if (!page) return false;
  if (page.is_cancel_pending || page.next_page_token || page.first_new_number || page.cached_number) return true;
  return page.entries.some((entry) => entry.key?.kind !== "signal" || entry.outcome === "canceled");
}

const NAME_BYTES_MAX = 128;

/** Cuts a name to at most `bytesMax` bytes of UTF-8. */
export function cutName(name: string, bytesMax = NAME_BYTES_MAX): string {
  if (Buffer.byteLength(name) <= bytesMax) return name;
  return name.slice(0, new TextEncoder().encodeInto(name, new Uint8Array(bytesMax)).read);
}

/** Appends an ASCII suffix to a name. The name is cut if the two together would be too long. */
export function withSuffix(name: string, suffix: string): string {
  return cutName(name, NAME_BYTES_MAX - suffix.length) + suffix;
}

export function checkName(name: string): void {
  const hasValidSize = typeof name === "string" && name !== "" && Buffer.byteLength(name) <= NAME_BYTES_MAX;
  if (!hasValidSize || !name.isWellFormed() || /[^ -"$-~\x80-\uffff]/.test(name)) {
    throw invalid("name", `must be a string of 1 to 128 bytes without '#' or control characters, got ${String(name)}`);
  }
}
