// The requests that a function has taken, and its answers to them.
import { checkMethods, takes } from "../../base/arguments.js";
import { invalid, TooLargeError } from "../../base/errors.js";
import { encodeJson, type Schema } from "../../base/values.js";
import { finalFailure } from "../../reports/failures.js";
import type { Replayer } from "../drivers/replayer.js";
import { type Entry, Key, withSuffix } from "../entries.js";
import { Pending } from "../event_loop/pending.js";
import type { Call, RecordBody } from "../machine/calls.js";
import { signalOutcome, stepOutcome } from "../results/values.js";

const REPLY_BYTES_MAX = 1 << 20;

type Answer = Omit<NonNullable<RecordBody["reply"]>, "request">;

/** A copy of a reply's value. Throws if it cannot be sent. */
export function encodeReply(value: unknown): unknown {
  const encoded = encodeJson(value, "reply");
  const bytes = Buffer.byteLength(encoded?.text ?? "");
  if (bytes > REPLY_BYTES_MAX) throw new TooLargeError("reply", "the reply", bytes, REPLY_BYTES_MAX);
  return encoded;
}

/** What `ctx.request` gives: a request, or a plain signal of that name. */
export class IncomingRequest<Value = unknown> {
  /** The name under which it was sent, and for which `ctx.request` has waited. */
  readonly name: string;
  /** The sender's data, parsed by the `schema` of `ctx.request` if that has one. */
  readonly value: Value;
  /** Who has sent it. */
  readonly by: string;
  /** False for a plain signal, whose `reply` and `reject` do nothing. */
  readonly expectsReply: boolean;
  readonly #replayer: Replayer;
  readonly #key: Key;
  #answer: Call | undefined;

  constructor(replayer: Replayer, entry: Entry, value: Value) {
    this.#replayer = replayer;
    this.#key = Key.of(entry);
    this.name = this.#key.name;
    this.value = value;
    this.by = entry.by ?? "";
    this.expectsReply = Boolean(entry.is_request);
  }

  /** Answers the sender with JSON of at most 1 MiB. The answer is recorded as a step, and a second one is a bug. */
  reply(value?: unknown): Promise<void> {
    return this.expectsReply ? this.#send({ value: encodeReply(value) }) : Promise.resolve();
  }

  /** Answers like {@link reply}, but the sender gets a RequestRejectedError with this message. */
  reject(message: string): Promise<void> {
    if (typeof message !== "string") throw invalid("message", "must be a string");
    if (!this.expectsReply) return Promise.resolve();
    return this.#send({ is_rejected: true, message: finalFailure(message).message });
  }

  #send(answer: Answer): Promise<void> {
    const replayer = this.#replayer;
    const key = this.#key;
    if (this.#isAnswered) replayer.refuse(`the request ${key} is answered twice; call reply or reject only once`);
    this.#answer = replayer.call({
      kind: "step",
      name: withSuffix(key.name, `.reply:${key.ordinal}`),
      // New code that rejects what the sender was told had succeeded has changed the run's past.
      fingerprint: answer.is_rejected ? "rejection" : "reply",
      body: { reply: { ...answer, request: key.toJSON() } },
      isAnswer: true,
    });
    return Pending.of(replayer, this.#answer, (entry) => void stepOutcome(entry));
  }

  /** Whether the request has an answer. One that a cancel has stopped does not count, so that cleanup can give one. */
  get #isAnswered(): boolean {
    const outcome = this.#answer?.entry?.outcome;
    return Boolean(this.#answer?.isAdmitted) && outcome !== "canceled" && outcome !== "withdrawn";
  }
}

checkMethods("request", IncomingRequest, { reply: takes("value"), reject: takes("message") });

/** The result of a wait for a request. Undefined after its timeout. */
export async function requestOutcome(replayer: Replayer, entry: Entry, schema: Schema | undefined): Promise<unknown> {
  if (entry.key.kind !== "signal") return undefined;
  replayer.tell((machine) => machine.noteServing({ expectsReply: Boolean(entry.is_request) }));
  return new IncomingRequest(replayer, entry, await signalOutcome(entry, schema, replayer.seen));
}
