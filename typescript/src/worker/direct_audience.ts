// Passes the replies, published values and stream items of a direct call to its hooks.
import type { DirectOptions } from "../authoring/direct.js";
import type { StreamItem } from "../client/stream.js";
import { type Entry, Key } from "../durable/entries.js";
import type * as Api from "../generated/api.js";
import type { Body } from "../reports/reporter.js";

export class Audience {
  /** The id of each step's try that has emitted and not ended. */
  readonly #tries = new Map<string, string>();
  #items = 0;

  /** `prefix` makes the ids of one generation differ from all others. */
  constructor(
    readonly hooks: DirectOptions,
    readonly prefix: string,
  ) {}

  /** Takes a report that has gone through JSON. */
  heard({ journal, emit, record }: Body): void {
    for (const { name, value } of journal?.published ?? []) this.hooks.onPublish?.(name as string, value);
    if (emit) this.#emit(emit);
    if (record?.reply) {
      const { request, value, is_rejected, message } = record.reply;
      const name = request?.name as string;
      this.hooks.onReply?.(is_rejected ? { name, rejection: message } : { name, value });
    }
    if (record?.key?.kind !== "step" || !(record.step || record.withdraw)) return;
    const step = String(Key.of(record as Entry));
    if (record.step?.outcome === "completed") this.#tries.delete(step);
    else this.#discard(step);
  }

  /** The attempt has ended, and with it all its tries. */
  close(): void {
    for (const step of this.#tries.keys()) this.#discard(step);
  }

  #emit({ step: key, try_number, values = [] }: Api.StreamEmit): void {
    const step = String(Key.of({ key } as Entry));
    const tryId = `${this.prefix}/${step}/${try_number}`;
    this.#tries.set(step, tryId);
    for (const value of values) this.#append({ kind: "value", value, tryId, step });
  }

  #discard(step: string): void {
    const tryId = this.#tries.get(step);
    this.#tries.delete(step);
    if (tryId) this.#append({ kind: "discard", value: undefined, tryId, step });
  }

  #append(item: Omit<StreamItem, "id">): void {
    this.hooks.onStream?.({ id: `${this.prefix}/${++this.#items}`, ...item } as StreamItem);
  }
}
