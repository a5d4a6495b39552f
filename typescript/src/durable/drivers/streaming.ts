// Sends the values that one try of a step emits to its task's stream.
import { HiveError, TooLargeError } from "../../base/errors.js";
import { Raw, stringify } from "../../base/json.js";
import { Queue } from "../../base/queue.js";
import type { Answer } from "../../reports/advice.js";
import { Bell } from "../../reports/bell.js";
import type { Key } from "../entries.js";
import type { Link } from "../links/link.js";

const VALUE_BYTES_MAX = 64 << 10;
const STREAM_BYTES_MAX = 64 << 20;
const ITEM_COST_BYTES = 64;
/** A request holds at most 200 such reports, and the node takes 100,000 values in one request. */
const REPORT_VALUES_MAX = 500;
/** Keeps a report out of the outbox's line for large ones. */
const REPORT_CHARACTERS_MAX = 100 << 10;

/** Advice for a misplaced `ctx.emit`. A listener runs in the scope of the code that has opened its connection. */
export const BIND_ADVICE = "inside the step, wrap a listener on a shared connection in AsyncResource.bind";

/** How much of the stream's limit the task's generation has used. That also bounds what waits to be sent. */
export class StreamBudget {
  constructor(public usedBytes: number) {}

  /** The value's JSON. Throws if the stream cannot take it. */
  admit(value: unknown): string {
    const text = stringify(value, "value");
    const bytes = Buffer.byteLength(text);
    if (bytes > VALUE_BYTES_MAX) throw new TooLargeError("value", "the emitted value", bytes, VALUE_BYTES_MAX);
    if (this.usedBytes + bytes + ITEM_COST_BYTES > STREAM_BYTES_MAX) {
      const nextStep = "emit less, or call ctx.restart sooner";
      throw new HiveError("failed_precondition", "the task's stream has reached its limit of 64 MiB", { nextStep });
    }
    this.usedBytes += bytes + ITEM_COST_BYTES;
    return text;
  }
}

/** Sends one try's values in order, one report at a time, because the outbox may repeat a report after later ones. */
export class TryOutput {
  readonly #unsent = new Queue<string>();
  readonly #done = new Bell();
  #sentCount = 0;
  #isSending = false;
  /** Whether the node has refused values for good. Later values are then dropped. */
  #isRefused = false;

  constructor(
    readonly link: Link,
    readonly step: Key,
    readonly tryNumber: number,
    readonly onRefusal: (answer: Answer) => void,
  ) {}

  add(text: string): void {
    if (this.#isRefused) return;
    this.#unsent.push(text);
    if (this.#isSending) return;
    this.#isSending = true;
    queueMicrotask(() => this.#send()); // the values of one loop share a report
  }

  /** Resolves when the node has answered for all values. */
  async drain(): Promise<void> {
    if (this.#isSending) await this.#done.wait();
  }

  #send(): void {
    if (this.#isRefused || this.#unsent.size === 0) {
      this.#isSending = false;
      this.#done.ring();
      return;
    }
    const texts = this.#unsent.take(REPORT_VALUES_MAX, REPORT_CHARACTERS_MAX, (text) => text.length);
    const values = texts.map((text) => new Raw(text));
    const emit = { step: this.step.toJSON(), try_number: this.tryNumber, first_index: this.#sentCount, values };
    this.#sentCount += values.length;
    this.link.ask({ emit }, (answer) => {
      if (answer.status) {
        this.#isRefused = true;
        this.onRefusal(answer);
      }
      this.#send();
    });
  }
}
