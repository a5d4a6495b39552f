// `ctx.batch`, which collects the signals of one name.
import { optionsOf } from "../../base/arguments.js";
import type { DurationText } from "../../base/duration.js";
import { invalid } from "../../base/errors.js";
import type { Schema } from "../../base/values.js";
import {
  batches,
  type Call,
  Claim,
  type ContextCalls,
  flawOf,
  type IncomingRequest,
  misfitSignal,
  type Runtime,
  type Started,
  withdrawal,
  withSuffix,
} from "../extension.js";

const SIZE_MAX = 10_000;
const RACE_ADVICE = "pass the batch itself to ctx.first or ctx.all, or cancel its branch when it loses a race";

/** When `ctx.batch` stops collecting signals. The first limit that is reached ends the batch. */
export interface BatchOptions<Value = unknown> {
  /** The batch ends this long after its first signal, so that steady signals cannot delay the work for ever. */
  maxWait: DurationText;
  /** The batch ends after a pause of this length. */
  quiet?: DurationText;
  /** The batch ends with this many values, up to 10,000. Default: 1,000. */
  maxSize?: number;
  /** Without a first signal in this time, the batch is empty. */
  timeout?: DurationText;
  /** Checks and parses each value. A signal that does not fit is skipped, with a line in the task's log. */
  schema?: Schema<unknown, Value>;
}

export const BATCH_OPTIONS = optionsOf<BatchOptions<unknown>>()(["maxWait", "quiet", "maxSize", "timeout", "schema"]);

type Calls = ContextCalls & { log(text: string, stream: "stderr"): void };

class Batch<Value> {
  readonly #claim: Claim;
  readonly #values: Value[] = [];
  #schema: Schema<unknown, Value> | undefined;
  /** The wait for the next signal. It uses `ctx.request`, because a bare value could not be told from a timeout. */
  #next: Started<IncomingRequest<Value> | undefined> | undefined;
  #wait: Call | undefined;
  #deadline: Started<void> | undefined;
  #isOver = false;
  #isAwaited = false;

  constructor(
    readonly ctx: Calls,
    readonly runtime: Runtime,
    readonly name: string,
  ) {
    this.#claim = new Claim(name);
  }

  async run(options: BatchOptions<Value>): Promise<Value[]> {
    const { runtime } = this;
    const { resultCount } = runtime.machine;
    try {
      await this.#collect(options);
      this.#throwIfCanceled();
    } catch (error) {
      runtime.endBatch(this.#claim, "thrown");
      if (this.#claim.loss) this.ctx.log(`hive: ${this.#claim.loss}`, "stderr");
      throw error;
    } finally {
      this.#isOver = true;
    }
    const isOvertaken = runtime.machine.resultCount > resultCount;
    runtime.endBatch(this.#claim, "returned");
    if (options.quiet !== undefined) this.#next?.cancel();
    this.#deadline?.cancel();
    if (isOvertaken && !this.#isAwaited && this.#values.length > 0) this.#warnIfIgnored();
    return this.#values;
  }

  noteAwaited(): void {
    this.#isAwaited = true;
  }

  cancel(): void {
    if (this.#isOver) return;
    this.#isOver = true;
    this.runtime.endBatch(this.#claim, "canceled");
    this.#next?.cancel();
    this.#deadline?.cancel();
  }

  /**
   * Warns if the function does nothing on getting the values. Another result has come first, so the batch may have lost
   * a race, which promises do not show. The values cannot be given back, because the function may still read them.
   */
  #warnIfIgnored(): void {
    const { runtime } = this;
    const [before, count] = [runtime.machine.actionCount, this.#values.length];
    // This runs after the function's promise callbacks, and before it gets another result.
    process.nextTick(() => {
      if (runtime.machine.actionCount > before || runtime.isEnding) return;
      const problem = `the batch ${this.name} has ended while the function was waiting for something else`;
      const loss = `its values are lost unless the function reads them later: ${count}`;
      this.ctx.log(`hive: ${problem}, so ${loss}; ${RACE_ADVICE}`, "stderr");
      if (this.#wait) runtime.noteIgnored(this.#wait);
    });
  }

  async #collect(options: BatchOptions<Value>): Promise<void> {
    const { ctx } = this;
    const { maxWait, quiet, maxSize = 1000, timeout, schema } = options ?? {};
    if (this.runtime.waitMs(maxWait, "maxWait") === undefined) {
      throw invalid("maxWait", 'is required, as in { maxWait: "1m" }');
    }
    this.runtime.waitMs(quiet, "quiet");
    if (!Number.isInteger(maxSize) || maxSize < 1 || maxSize > SIZE_MAX) {
      throw invalid("maxSize", `must be an integer from 1 to ${SIZE_MAX}`);
    }
    this.#schema = schema;
    while (this.#values.length === 0) if (!(await this.#add(this.#startNext(timeout)))) return;
    if (maxSize === 1) return;
    const timer = ctx.sleep(withSuffix(this.name, ".max_wait"), maxWait);
    this.runtime.claim(timer, this.#claim);
    const deadline = ctx.start(timer);
    this.#deadline = deadline;
    while (this.#values.length < maxSize) {
      const next = this.#startNext(quiet);
      if ((await ctx.first([next, deadline])) === deadline) return await deadline.result();
      if (!(await this.#add(next))) return;
    }
  }

  #startNext(timeout: DurationText | undefined): Started<IncomingRequest<Value> | undefined> {
    const call = this.ctx.request(this.name, { timeout, schema: this.#schema });
    this.#wait = this.runtime.claim(call, this.#claim);
    this.#next = this.ctx.start(call);
    return this.#next;
  }

  /** Takes the value of a wait. Returns false after its timeout. */
  async #add(next: Started<IncomingRequest<Value> | undefined>): Promise<boolean> {
    try {
      const request = await next.result();
      if (!request) return false;
      const flaw = flawOf(this.#wait?.entry?.value);
      if (flaw) this.ctx.log(`hive: the batch skips a signal: ${this.name} ${flaw}`, "stderr");
      else this.#values.push(request.value);
    } catch (error) {
      const signal = misfitSignal(error);
      if (!signal) throw error;
      this.ctx.log(`hive: the batch skips a signal: ${signal} does not fit: ${(error as Error).message}`, "stderr");
    }
    this.#throwIfCanceled();
    return true;
  }

  /** Throws if the batch was canceled, even if its timer had ended first. Its signals are given back in either case. */
  #throwIfCanceled(): void {
    if (this.#isOver || this.#wait?.isWithdrawn) throw withdrawal(`the batch ${this.name}`);
  }
}

export function collectBatch<Value>(
  ctx: Calls,
  runtime: Runtime,
  name: string,
  options: BatchOptions<Value>,
): Promise<Value[]> {
  const batch = new Batch<Value>(ctx, runtime, name);
  const values = batch.run(options);
  batches.set(values, batch);
  return values;
}
