// Sends signals and requests, and waits for replies. An idempotency key makes every HTTP request safe to repeat.
import { optionsOf } from "../base/arguments.js";
import { checkSend } from "../base/creates.js";
import { confirmAllHeldEnds } from "../base/held_end.js";
import { milliseconds, startTimer } from "../base/duration.js";
import {
  HiveError,
  hasCode,
  RequestRejectedError,
  RequestTimeoutError,
  RequestUnansweredError,
} from "../base/errors.js";
import { newKey } from "../base/options.js";
import { encodeJson, type Schema, validate } from "../base/values.js";
import type * as Api from "../generated/api.js";
import { inPath } from "../http/connection.js";
import { type KeyedAddress, nameOf, pollMs, waitText } from "./address.js";
import { traced } from "./tracing.js";
import { guarded } from "./wait_guard.js";
import type { WaitOptions } from "./waiter.js";

/** How long an answer may take after a request's timeout, and how long the explanation of that timeout may take. */
const GRACE_MS = 2000;
/** The wait for a reply adds to a submit timeout, so the first one is short. */
const FIRST_WAIT_MS = 500;

/** The options of `request`. A timeout or an abort ends only the wait: the function may still handle the request. */
export interface AskOptions<Reply = unknown> extends WaitOptions {
  /** A second request with this key sends nothing, and gets the same reply. Default: a new key. */
  idempotencyKey?: string;
  /** Checks and parses the reply. */
  schema?: Schema<unknown, Reply>;
}

export const ASK_OPTIONS = optionsOf<AskOptions<unknown>>()(["timeout", "signal", "idempotencyKey", "schema"]);

interface Message {
  name: string;
  value: unknown;
  idempotency_key: string;
  is_request?: true;
}

/** A copy of a signal or request. Call this before the first `await`, so that the running function is known. */
export function messageOf(kind: "signal" | "request", name: string, value: unknown, key: string | undefined): Message {
  const message = { name, value: encodeJson(value, "value"), idempotency_key: key || newKey() };
  checkSend(`the ${kind} '${name}'`, key);
  return kind === "request" ? { ...message, is_request: true } : message;
}

export async function post(
  { connection, app, taskId, uniqueKey, start }: KeyedAddress,
  { name, ...message }: Message,
  replyWaitMs = 0,
  signal?: AbortSignal,
): Promise<Api.SignalTaskResponse> {
  const isKeyed = uniqueKey !== undefined;
  const path = isKeyed ? "/signals" : `/tasks/${inPath(taskId as string, "taskId")}/signals/${inPath(name, "name")}`;
  const body = isKeyed ? { ...message, name, unique_key: uniqueKey, start: start && traced(start()) } : message;
  const submitTimeoutMs = app?.submitTimeoutMs();
  const waitMs = submitTimeoutMs ? Math.min(replyWaitMs, FIRST_WAIT_MS) : replyWaitMs;
  const query = { wait: waitText(waitMs) };
  const request = { body, query, isRepeatable: true, isPoll: true, waitMs, submitTimeoutMs, signal };
  const held = confirmAllHeldEnds(submitTimeoutMs ?? connection.settings.timeoutMs);
  if (held) await held;
  const response = await connection.json<Api.SignalTaskResponse>("POST", path, request);
  if (response.warning) connection.logger.warn(`${response.task_id}: ${response.warning}`);
  return response;
}

/** One request, from its sending to its reply. */
class Exchange {
  /** The task that has the request. Undefined until a node has confirmed that. */
  #taskId: string | undefined;

  constructor(
    readonly address: KeyedAddress,
    readonly message: Message,
  ) {}

  get #identity() {
    return { taskId: this.#taskId ?? this.address.taskId ?? "", idempotencyKey: this.message.idempotency_key };
  }

  get #subject(): string {
    return `the request ${this.message.name} to ${nameOf(this.address)}`;
  }

  get #howToResume(): string {
    return `to wait again, repeat the call with the idempotencyKey "${this.message.idempotency_key}"`;
  }

  async run(timeoutMs: number | undefined, signal: AbortSignal | undefined): Promise<unknown> {
    signal?.throwIfAborted();
    const abort = new AbortController();
    const stop = () => abort.abort();
    const clearTimer = timeoutMs === undefined ? undefined : startTimer(timeoutMs + GRACE_MS, stop);
    signal?.addEventListener("abort", stop);
    let reply: Api.RequestReply | undefined;
    try {
      reply = await this.#wait(performance.now() + (timeoutMs ?? Number.POSITIVE_INFINITY), abort.signal);
    } catch (error) {
      signal?.throwIfAborted();
      if (!abort.signal.aborted) throw this.#withResumeAdvice(error);
    } finally {
      clearTimer?.();
      signal?.removeEventListener("abort", stop);
    }
    if (!reply) throw await this.#timeoutError(timeoutMs);
    if (reply.outcome === "replied") return reply.value;
    if (reply.outcome === "rejected") throw new RequestRejectedError(reply.message ?? "", this.#identity);
    throw new RequestUnansweredError(`${this.#subject} has no reply: ${reply.message}`, this.#identity);
  }

  async #wait(endsAt: number, signal: AbortSignal): Promise<Api.RequestReply | undefined> {
    const { connection, taskId, uniqueKey } = this.address;
    let response: Api.GetReplyResponse = await post(this.address, this.message, pollMs(endsAt), signal);
    for (;;) {
      this.#taskId = response.task_id;
      const waitMs = pollMs(endsAt);
      if (response.reply || waitMs === 0) return response.reply;
      const { idempotency_key } = this.message;
      const query = { task_id: taskId, unique_key: uniqueKey, idempotency_key, wait: waitText(waitMs) };
      response = await connection.json("GET", "/replies", { query, isPoll: true, waitMs, signal });
    }
  }

  /** After a long outage, the caller needs the key to go on without a second request. */
  #withResumeAdvice(error: unknown): unknown {
    if (!hasCode(error, "unavailable", "not_leader", "deadline_exceeded")) return error;
    return new HiveError(error.code, error.message, { cause: error, nextStep: this.#howToResume });
  }

  async #timeoutError(timeoutMs: number | undefined): Promise<RequestTimeoutError> {
    const status = this.#taskId ? await this.#explain(this.#taskId) : "no node has confirmed that it has arrived";
    const message = `${this.#subject} has no reply after ${timeoutMs} ms, and is not withdrawn; ${status}`;
    return new RequestTimeoutError(`${message}; ${this.#howToResume}`, this.#identity);
  }

  async #explain(taskId: string): Promise<string> {
    const signal = AbortSignal.timeout(GRACE_MS);
    return this.address.connection.json<Api.ExplainTaskResponse>("GET", `/tasks/${taskId}/explain`, { signal }).then(
      ({ summary }) => `${taskId}: ${summary.replace(/\.$/, "")}`,
      () => `it is at ${taskId}`,
    );
  }
}

/** Sends a request, and resolves with its reply. `prepare` runs after the request was copied, and before it is sent. */
export async function ask<Reply>(
  address: KeyedAddress,
  name: string,
  value: unknown,
  { timeout, signal, idempotencyKey, schema }: AskOptions<Reply>,
  prepare?: () => Promise<void>,
): Promise<Reply> {
  const timeoutMs = milliseconds(timeout, "timeout");
  const exchange = new Exchange(address, messageOf("request", name, value, idempotencyKey));
  if (prepare) await prepare();
  const reply = await guarded(address, { timeout, signal }, () => exchange.run(timeoutMs, signal));
  return (schema ? validate(schema, reply, "reply") : reply) as Reply;
}
