// What a worker and its session thread share, and the messages between them.
import type { Refusal } from "../base/errors.js";
import type * as Api from "../generated/api.js";
import type { Settings } from "../http/settings.js";

/** The most attempts that a node takes in one list. */
export const RUNNING_MAX = 4096;

const [SESSION, VERSION, LENGTH] = [0, 1, 2];
const NUMBERS_BYTES = 16;
const HEADER_BYTES = NUMBERS_BYTES + 8;
const ATTEMPT_BYTES_MAX = 64;

/** Nanoseconds of this thread's monotonic clock. Shared times are those of the worker's thread. */
export const clockNs = (): bigint => process.hrtime.bigint();

/** One moment, by {@link clockNs} and by `Date.now()`. */
interface Moment {
  ns: bigint;
  wallMs: number;
}

/** The clock of the thread that has started this one. In Bun and Deno, each thread's own clock begins at 0. */
export function clockOfParent(started: Moment): () => bigint {
  if (clockNs() >= started.ns) return clockNs;
  const offsetNs = started.ns + BigInt(Date.now() - started.wallMs) * 1_000_000n - clockNs();
  return () => clockNs() + offsetNs;
}

/** Shared memory. Unlike a message, it wakes no thread, and a thread that was blocked sees its newest state at once. */
export class Shared {
  readonly #numbers: Int32Array;
  readonly #heard: BigInt64Array;
  readonly #text: Buffer;

  constructor(readonly memory = new SharedArrayBuffer(HEADER_BYTES + RUNNING_MAX * ATTEMPT_BYTES_MAX)) {
    this.#numbers = new Int32Array(memory, 0, NUMBERS_BYTES / 4);
    this.#heard = new BigInt64Array(memory, NUMBERS_BYTES, 1);
    this.#text = Buffer.from(memory, HEADER_BYTES);
  }

  /** The number of the open session, or 0. The session thread sets it. */
  get session(): number {
    return Atomics.load(this.#numbers, SESSION);
  }

  set session(number: number) {
    Atomics.store(this.#numbers, SESSION, number);
  }

  /** When the session thread sent its last request that the node has answered, by {@link clockNs}. */
  get heardNs(): bigint {
    return Atomics.load(this.#heard, 0);
  }

  set heardNs(ns: bigint) {
    Atomics.store(this.#heard, 0, ns);
  }

  /** The JSON list of the attempts that the worker holds. The worker sets it; the version is odd meanwhile. */
  get held(): string {
    for (;;) {
      const version = Atomics.load(this.#numbers, VERSION);
      const text = this.#text.toString("latin1", 0, Atomics.load(this.#numbers, LENGTH));
      if ((version & 1) === 0 && Atomics.add(this.#numbers, VERSION, 0) === version) return text || "[]";
    }
  }

  set held(text: string) {
    this.#write(text, 0);
  }

  /** Appends the items of a JSON list to {@link held}. Neither list may be empty. */
  addHeld(text: string): void {
    this.#write(`,${text.slice(1)}`, Atomics.load(this.#numbers, LENGTH) - 1);
  }

  #write(text: string, offset: number): void {
    Atomics.add(this.#numbers, VERSION, 1);
    Atomics.store(this.#numbers, LENGTH, offset + this.#text.write(text, offset, "latin1"));
    Atomics.add(this.#numbers, VERSION, 1);
  }
}

export interface ThreadData {
  settings: Settings;
  spec: Api.OpenSessionRequest;
  /** The end of the worker's lifetime, by `Date.now()`. */
  retiresAt: number | undefined;
  memory: SharedArrayBuffer;
  started: Moment;
}

export type ThreadMessage =
  | { kind: "opened"; number: number; url: string; path: string; graceMs: number; kept: Api.TaskAttempt[] }
  | { kind: "left" }
  | { kind: "cancel"; attempts: Api.TaskAttempt[] }
  | { kind: "warning"; text: string }
  | { kind: "refused"; refusal: Refusal };
