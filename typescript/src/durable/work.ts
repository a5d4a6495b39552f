// What a journal has to start: the records that open entries, and the bodies of steps.
import { AsyncLocalStorage, AsyncResource } from "node:async_hooks";
import type * as Api from "../generated/api.js";
import { encodeResult } from "../base/values.js";
import { failureOf, finalFailure } from "../reports/failures.js";
import type { Body } from "../reports/reporter.js";
import type { Key } from "./entries.js";
import type { Ledger } from "./ledger.js";
import type { Link } from "./link.js";
import type { Wait } from "./waits.js";

export type RecordBody = Pick<Api.JournalRecord, "step" | "wait" | "call">;
type StepEnd = NonNullable<RecordBody["step"]>;

/** What work needs of its journal. The class Journal describes these members. */
interface WorkJournal {
  readonly link: Link;
  readonly ledger: Ledger;
  readonly generation: number;
  readonly unasked: ReadonlyMap<string, Key>;
  readonly running: Set<Step>;
  readonly seenNumber: number;
  readonly ending: Body | "stopped" | undefined;
  send(work: Work, body: RecordBody, wantsQuiet?: boolean): void;
  release(): void;
  end(ending: Body): void;
}

/** The step whose body runs here. */
export const inStep = new AsyncLocalStorage<Step>();

/** Opens an entry. */
export class Work {
  readonly seenNumber: number;
  /** Whether starting it ends the replay. */
  readonly isNew: boolean = true;

  /** With `wait`, the work is dropped once that has its result. */
  constructor(
    readonly journal: WorkJournal,
    readonly key: Key,
    readonly body: RecordBody = {},
    readonly wait?: Wait,
  ) {
    this.seenNumber = journal.seenNumber;
  }

  /** The journal has counted the work as busy, until it gets the answer to its record. */
  start(): void {
    const { journal } = this;
    const send = () => journal.send(this, this.body, true);
    const renewal = journal.link.renewFiles(this.body.call);
    if (!renewal) send();
    renewal?.then(send, (error: Error) => {
      journal.end({ failed: finalFailure(`the ${this.key.kind} ${this.key}: ${error.message}`) });
      journal.release();
    });
  }

  /** What to record instead, when the node advises to fail the step. Undefined fails the task. */
  afterRefusal(_message: string): RecordBody | undefined {
    return undefined;
  }
}

/** The step behind `ctx.changed`. Its value is decided when the replay has caught up. */
export class Change extends Work {
  override readonly isNew = false;

  override start(): void {
    this.journal.send(this, { step: { outcome: "completed", value: this.journal.unasked.size === 0 } });
  }
}

/** Runs the tries of a step, and records how each has ended. */
export class Step extends Work {
  isInterrupted = false;
  readonly #run: () => unknown;
  readonly #retry: Api.RetryPolicy | undefined;
  #beganAt = 0;

  constructor(journal: WorkJournal, key: Key, run: () => unknown, retry: Api.RetryPolicy | undefined) {
    super(journal, key);
    this.#run = AsyncResource.bind(() => inStep.run(this, run)); // it keeps the caller's AsyncLocalStorage values
    this.#retry = retry;
  }

  override async start(): Promise<void> {
    const { journal } = this;
    this.#beganAt = performance.now();
    if (journal.ending) return journal.release();
    if (journal.ledger.cancels(this.seenNumber)) return journal.send(this, this.#record({ outcome: "canceled" }));
    journal.running.add(this);
    let end: StepEnd;
    try {
      end = this.#completed(await this.#run());
      const renewal = journal.link.renewFiles(end.value);
      if (renewal) await renewal;
    } catch (error) {
      end = this.#failed(error);
    }
    journal.running.delete(this);
    if (this.isInterrupted && !journal.ending && journal.running.size === 0) journal.link.renewAbortSignal();
    if (journal.ending && end.outcome !== "completed") journal.release();
    else journal.send(this, this.#record(end));
  }

  override afterRefusal(message: string): RecordBody | undefined {
    return this.#record({ outcome: "failed", ...finalFailure(message) });
  }

  #completed(result: unknown): StepEnd {
    if (result === undefined && this.isInterrupted && this.journal.link.hasSeenStop) return { outcome: "canceled" };
    try {
      const { value, contentType } = encodeResult(result);
      return { outcome: "completed", value, content_type: contentType };
    } catch (error) {
      return { outcome: "failed", ...failureOf(error), is_retryable: false };
    }
  }

  #failed(error: unknown): StepEnd {
    const { link, ending } = this.journal;
    if (this.isInterrupted || ending) return { outcome: "canceled" };
    const { hold_limits_ms: _, ...failure } = failureOf(error, link.task.config.retryIf);
    link.reporter.log(`hive: a try of the step ${this.key} failed\n${failure.error?.traceback ?? ""}`, "stderr");
    return { outcome: "failed", ...failure, retry: this.#retry };
  }

  #record(end: StepEnd): RecordBody {
    const tries = this.journal.ledger.open.get(this.key.id)?.tries ?? 0;
    return { step: { ...end, try_number: tries + 1, ran_ms: Math.round(performance.now() - this.#beganAt) } };
  }
}
