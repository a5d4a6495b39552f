import { promises, checkMethods } from "../base/arguments.js";
import { checkUniqueKey, optionsFor } from "../base/defaults.js";
import type { Duration, WithUnits } from "../base/duration.js";
import { invalid } from "../base/errors.js";
import { type TaskOptions, taskSpec } from "../base/options.js";
import { runSubmitHooks } from "../base/submit_hooks.js";
import type { TaskRef } from "../base/target.js";
import { roundTrip, validate } from "../base/values.js";
import type { KeyedAddress } from "./address.js";
import { CONNECTION, Handle, SIGNAL_OPTIONS, type TaskClient } from "./handle.js";
import { ADDRESS, Reader } from "./reader.js";
import { ask, ASK_OPTIONS, type AskOptions, messageOf, post } from "./requests.js";

/** The options of the task that a keyed handle starts. The handle's key takes the place of an idempotency key. */
export type KeyedOptions = Omit<TaskOptions, "unique" | "idempotencyKey"> & {
  /** Only `lasting`. With `always`, the key has one run, and then refuses messages until that run is purged. */
  unique?: TaskOptions["unique"] | {
    /** Whether a run holds the key until it ends (`"active"`, the default), or until it is purged (`"always"`). */
    lasting: "active" | "always";
  };
};

function checkKeys({ unique, idempotencyKey }: TaskOptions): void {
  const problem = "cannot be combined with keyed(), whose key names the task";
  if (idempotencyKey !== undefined) throw invalid("idempotencyKey", problem);
  if (unique === undefined) return;
  const { lasting, ...others } = Object(unique);
  if (["active", "always"].includes(lasting) && Object.keys(others).length === 0) return;
  throw invalid("unique", problem, 'it can only be { lasting: "always" } or { lasting: "active" }');
}

/**
 * The task that holds a unique key. A signal or request starts one if there is none, and moves to a successor if the
 * holder completes without taking it. Reads use the holder, or else the last one.
 */
export class KeyedHandle<Result = unknown, Time extends Duration = Duration> extends Reader<Time> {
  /** The unique key as it was given to `keyed`. It gets no prefix, so senders in any language use the same text. */
  readonly key: string;
  readonly #client: TaskClient;
  readonly #config: TaskRef["config"];
  readonly #address: KeyedAddress;

  constructor(client: TaskClient, task: TaskRef, key: string, input: unknown, options?: KeyedOptions) {
    super();
    checkUniqueKey(key, "key");
    const all = optionsFor(task, options as TaskOptions);
    checkKeys(all);
    this.key = key;
    this.#client = client;
    this.#config = task.config;
    const spec = taskSpec(task.type, input, all);
    const checked = task.config.input && { schema: task.config.input, value: roundTrip(input, "payload") };
    spec.unique &&= { ...spec.unique, key };
    if (task.app) spec.unique = { ...spec.unique, key, keeps_signals: true };
    const start = () => runSubmitHooks(task.app, spec, input);
    const connection = client[CONNECTION]();
    this.#address = { connection, app: task.app, uniqueKey: key, spec, start, input: checked };
  }

  protected override get [ADDRESS](): KeyedAddress {
    return this.#address;
  }

  /** Resolves with the task that has got the signal. A repeated `idempotencyKey` sends and starts nothing. */
  async signal(name: string, value?: unknown, options: {
    /** Makes the call safe to repeat. Default: a new key, which covers only the client's own retries. */
    idempotencyKey?: string;
  } = {}): Promise<Handle<Result, Time>> {
    const message = messageOf("signal", name, value, options.idempotencyKey);
    await this.#checkInput();
    const { task_id } = await post(this.#address, message);
    return new Handle(this.#client, task_id as string, this.#config.output, this.#address.app);
  }

  /** Sends a request, and waits for the reply. Throws like the `request` of a task's handle. */
  request<Reply = unknown>(
    name: string,
    value?: unknown,
    options: WithUnits<AskOptions<Reply>, Time> = {},
  ): Promise<Reply> {
    return ask(this.#address, name, value, options, () => this.#checkInput());
  }

  async #checkInput(): Promise<void> {
    const { input } = this.#address;
    if (input) await validate(input.schema, input.value, "payload");
  }
}

checkMethods("keyed", KeyedHandle, {
  signal: promises("name", "value", SIGNAL_OPTIONS),
  request: promises("name", "value", ASK_OPTIONS),
});
