import { errorOf, hasCode } from "../base/errors.js";
import type * as Api from "../generated/api.js";
import { type Connection, SubmitTimeoutError } from "../http/connection.js";
import { Raw, stringify } from "../base/json.js";
import { newKey } from "../base/options.js";
import { Queue } from "../base/queue.js";

const BATCH_MAX = 1000;
const BATCH_CHARACTERS_MAX = 1 << 20;
const WARNINGS_MAX = 1000; // that are remembered, so that each appears once

interface Creation {
  text: string;
  resolve(created: Api.TaskResultItem): void;
  reject(error: unknown): void;
}

/** Batches creates: while one request is on its way, the next gathers. There is no timer, so a lone one never waits. */
export class Creator {
  readonly #line = new Queue<Creation>();
  #isSending = false;
  readonly #warnings = new Set<string>();

  constructor(
    readonly connection: Connection,
    readonly submitTimeoutMs?: number,
  ) {}

  create(spec: Api.TaskSpec): Promise<Api.TaskResultItem> {
    spec.idempotency_key ||= newKey();
    const text = stringify(spec, "options");
    return new Promise((resolve, reject) => {
      this.#line.push({ text, resolve, reject });
      if (this.#isSending) return;
      this.#isSending = true;
      void Promise.resolve().then(() => this.#sendAll()); // cheaper than queueMicrotask
    });
  }

  async #sendAll(): Promise<void> {
    while (this.#line.size > 0) {
      await this.#send(this.#line.take(BATCH_MAX, BATCH_CHARACTERS_MAX, (creation) => creation.text.length));
    }
    this.#isSending = false;
  }

  async #send(batch: Creation[]): Promise<void> {
    try {
      const body = new Raw(`[${batch.map((creation) => creation.text).join(",")}]`);
      const { submitTimeoutMs } = this;
      const request = { body, submitTimeoutMs, isRepeatable: true }; // every task has an idempotency key
      const { items } = await this.connection.json<Api.CreateTasksResponse>("POST", "/tasks", request);
      for (const [index, creation] of batch.entries()) this.#settle(creation, items[index] as Api.TaskResultItem);
    } catch (error) {
      if (batch.length > 1 && hasCode(error, "invalid_argument")) {
        // One task has spoiled the whole request. Halving finds it, and creates the others.
        await this.#send(batch.slice(0, batch.length >> 1));
        await this.#send(batch.slice(batch.length >> 1));
      } else {
        for (const creation of batch) creation.reject(error);
        // The others have been waiting for the same nodes, and a timeout for each batch would add up.
        while (error instanceof SubmitTimeoutError && this.#line.size > 0) this.#line.shift()?.reject(error);
      }
    }
  }

  #settle(creation: Creation, item: Api.TaskResultItem): void {
    if (item.status) creation.reject(errorOf(item.status));
    else creation.resolve(item);
    if (!item.warning || this.#warnings.has(item.warning)) return;
    if (this.#warnings.size === WARNINGS_MAX) this.#warnings.clear();
    this.#warnings.add(item.warning);
    this.connection.logger.warn(`${item.task_id}: ${item.warning}`);
  }
}
