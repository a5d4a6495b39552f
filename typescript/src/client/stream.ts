// Reads the values that a durable function's steps have emitted.
import { checkArguments, checkMethods, optionsOf, takes } from "../base/arguments.js";
import { invalid } from "../base/errors.js";
import type * as Api from "../generated/api.js";
import { jsonOf } from "../http/connection.js";
import { type Address, LONG_POLL_MS, readOf, untilRead } from "./address.js";
import { guarded } from "./wait_guard.js";

/** An emitted value, or a discard: the try has ended without a result, so its earlier values no longer count. */
export type StreamItem<Value = unknown> = {
  /** Pass it as `after` to continue behind this item. */
  id: string;
  /** The same for all items of one try of a step. */
  tryId: string;
  /** The step's name and count, such as `answer#2`. */
  step: string;
} & (
  | {
      /** Marks an item that a step has emitted. */
      kind: "value";
      /** The JSON that was given to `ctx.emit`. */
      value: Value;
    }
  | {
      /** Tells the reader to drop the earlier values with this `tryId`, as {@link StreamView} does. */
      kind: "discard";
      /** A discard carries no data. */
      value: undefined;
    }
);

/** Where `handle.stream` begins to read, and how to stop it before the task ends. */
export interface StreamOptions {
  /** The id of the last item that you have. Default, or 0: from the oldest item that is kept. */
  after?: string | 0;
  /** Ends the iteration with the signal's reason. */
  signal?: AbortSignal;
}

export const STREAM_OPTIONS = optionsOf<StreamOptions>()(["after", "signal"]);

/** The values of a stream that still count. */
export class StreamView<Value = unknown> {
  #items: { tryId: string; value: Value }[] = [];

  /** Begins empty. Pass each item of `handle.stream()` to {@link add}. */
  constructor() {
    // biome-ignore lint/complexity/noArguments: checkArguments needs those that have no parameter
    checkArguments("new StreamView", arguments, takes());
  }

  /** Appends a value, or applies a discard. */
  add(item: StreamItem<Value>): void {
    if (item.kind === "value") this.#items.push(item);
    else this.#items = this.#items.filter(({ tryId }) => tryId !== item.tryId);
  }

  /** A new array with the values so far, in order, without those of discarded tries. */
  get values(): Value[] {
    return this.#items.map(({ value }) => value);
  }
}

checkMethods("view", StreamView, { add: takes("item") });

function itemOf({ id, kind, value, try_id, step }: Api.StreamItem): StreamItem {
  const name = step?.count === 1 ? step.name : `${step?.name}#${step?.count}`;
  return { id, kind, value: kind === "value" ? (value ?? null) : undefined, tryId: try_id, step: name } as StreamItem;
}

/** Asks for a page only when the last one was read, so a slow reader holds no connection and loses nothing. */
export async function* followStream(address: Address, options: StreamOptions): AsyncGenerator<StreamItem> {
  const { after = 0, signal } = options;
  if (after !== 0 && typeof after !== "string") throw invalid("after", "must be the id of an item, or 0");
  for (let place = after || "0"; ; ) {
    const request = untilRead(address, readOf(address, "stream", { after: place }, LONG_POLL_MS), signal);
    const poll = () => address.connection.bytes(request);
    const bytes = await guarded({ ...address, spec: undefined }, options, poll); // it awaits no later holder of a key
    const page = jsonOf<Api.GetStreamResponse>(bytes, address.connection.url);
    for (const item of page.items) {
      signal?.throwIfAborted();
      yield itemOf(item);
    }
    if (page.is_ended) return;
    place = page.next_after || place;
  }
}
