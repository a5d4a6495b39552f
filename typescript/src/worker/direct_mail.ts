// Delivers the messages of `ctx.send` and `ctx.ask` in a direct call: to one of its runs, or else to its hook.
import type { DirectMessage, DirectOptions } from "../authoring/direct.js";
import { HiveError } from "../base/errors.js";
import { roundTrip } from "../base/values.js";
import type { Delivery } from "../durable/api/messages.js";
import { TaskError } from "../reports/failures.js";
import type { Family, Faults } from "./direct_attempt.js";
import { failedMessage, type Outcome } from "./direct_journal.js";
import type { Run } from "./direct_run.js";

const SENT: Outcome = { outcome: "completed" };

export class Mail {
  /** A run that has ended leaves only its id, because it holds its journal and all its messages. */
  readonly #byId = new Map<string, Run | undefined>();
  readonly #idsByKey = new Map<string, string>();
  #isClosed = false;

  constructor(
    private readonly family: Family,
    private readonly options: DirectOptions,
    private readonly faults: Faults | undefined,
  ) {}

  /** Makes a run a possible receiver. */
  add(run: Run): Run {
    this.#byId.set(run.id, run);
    void run.ended.then(() => this.#byId.set(run.id, undefined));
    return run;
  }

  /** The called function has ended, so the messages that are not due yet are dropped. */
  close(): void {
    this.#isClosed = true;
    this.family.clock.noteEnded(this);
  }

  /** Throws if nothing stands for the receiver. */
  deliver(delivery: Delivery, isRequest: boolean): Promise<Outcome> {
    const { task_id = "", unique_key, start, name = "", value, delay_ms: delayMs = 0 } = delivery;
    const target = unique_key ?? task_id;
    if (!this.#byId.has(task_id) && !this.options.tasks?.some(({ type }) => type === start?.type)) {
      if (this.options.onMessage) return this.#callHook({ target, name, value, isRequest, delayMs });
      const nextStep = "pass the option onMessage, or a keyed receiver's function in tasks";
      throw new HiveError("failed_precondition", `a direct call cannot send ${name} to ${target}`, { nextStep });
    }
    if (delayMs === 0) return this.#handOver(delivery, isRequest);
    if (!this.#isClosed) {
      this.family.clock.startTimer(this, { duration_ms: delayMs }, () => void this.#handOver(delivery, false));
      this.family.countSkip();
    }
    return Promise.resolve(SENT);
  }

  #handOver(delivery: Delivery, isRequest: boolean): Promise<Outcome> {
    const { name = "", value } = delivery;
    const run = this.#receiverOf(delivery);
    return new Promise((resolve) => {
      if (!run || run.hasEnded) return resolve(failedMessage("Undeliverable", "the task has ended"));
      run.receive({ name, value, isRequest, onReply: (outcome) => resolve({ ...outcome, receiver_task_id: run.id }) });
      if (!isRequest) resolve(SENT);
    });
  }

  #receiverOf({ task_id = "", unique_key: key, start }: Delivery): Run | undefined {
    if (key === undefined) return this.#byId.get(task_id);
    const holder = this.#byId.get(this.#idsByKey.get(key) ?? "");
    if (holder && !holder.hasEnded) return holder;
    const successor = this.family.startChild(start?.type ?? key, start, undefined, this.faults) as Run;
    this.#idsByKey.set(key, successor.id);
    return successor;
  }

  async #callHook(message: DirectMessage): Promise<Outcome> {
    this.family.clock.noteBusy(message);
    try {
      const reply = await this.options.onMessage?.(message);
      return message.isRequest ? { outcome: "completed", value: roundTrip(reply, "reply") } : SENT;
    } catch (error) {
      if (!(error instanceof TaskError)) this.family.fail(error);
      return failedMessage(message.isRequest ? "Rejected" : "Undeliverable", (error as Error)?.message);
    } finally {
      this.family.clock.noteWaiting(message);
    }
  }
}
