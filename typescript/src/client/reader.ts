import { checkMethods, NEEDS_UNITS, optionsOf, promises, yields } from "../base/arguments.js";
import type { Duration, WithUnits } from "../base/duration.js";
import type { Address, KeyedAddress } from "./address.js";
import {
  PUBLISHED_OPTIONS,
  type PublishedOptions,
  type PublishedState,
  readState,
  readValues,
  watchState,
} from "./published.js";
import { followStream, STREAM_OPTIONS, type StreamItem, type StreamOptions } from "./stream.js";

/** A symbol, so that it is no part of the public API. */
export const ADDRESS = Symbol("hive.address");

/** Reads what a workflow has published and emitted. That needs no worker. */
export abstract class Reader<Time extends Duration = Duration> {
  protected abstract get [ADDRESS](): Address;

  /** @internal */
  get [NEEDS_UNITS](): boolean {
    return this[ADDRESS].app !== undefined;
  }

  /** All published values, by name. */
  published(): Promise<Record<string, unknown>>;
  /** One published value; undefined if there is none. */
  published<Value = unknown>(name: string): Promise<Value | undefined>;
  published(name?: string): Promise<unknown> {
    return readValues(this[ADDRESS], name);
  }

  /** All published values with their revision. With `after`, it waits for a change. */
  publishedState(options?: WithUnits<PublishedOptions, Time>): Promise<PublishedState> {
    return readState(this[ADDRESS], options ?? {});
  }

  /**
   * Yields the published state as it is, and then whenever it has changed. A slow reader skips states. A task's handle
   * stops at the task's end, and a keyed handle goes on with the key's next run, whose `values` start empty.
   *
   * @param options.signal Ends the iteration with the signal's reason.
   */
  watch(options: { signal?: AbortSignal } = {}): AsyncGenerator<PublishedState> {
    return watchState(this[ADDRESS], options);
  }

  /** Yields each item of the stream once and in order, also over failovers, until the task has ended. */
  stream<Value = unknown>(options: StreamOptions = {}): AsyncGenerator<StreamItem<Value>> {
    return followStream(this[ADDRESS], options) as AsyncGenerator<StreamItem<Value>>;
  }
}

const WATCH_OPTIONS = optionsOf<{ signal?: AbortSignal }>()(["signal"]);

/** Where a handle's messages go. */
export function addressOf(handle: Reader): KeyedAddress {
  return handle[ADDRESS];
}

checkMethods("handle", Reader, {
  published: promises("name"),
  publishedState: promises(PUBLISHED_OPTIONS),
  watch: yields(WATCH_OPTIONS),
  stream: yields(STREAM_OPTIONS),
});
