// Calls a task function and its children in this process, without a node.
import { Context } from "../authoring/context.js";
import type { DirectOptions } from "../authoring/direct.js";
import { optionsFor } from "../base/defaults.js";
import { HiveError, invalid } from "../base/errors.js";
import { isRecord } from "../base/json.js";
import { taskSpec } from "../base/options.js";
import type { TaskRef } from "../base/target.js";
import { decode, roundTrip, validate } from "../base/values.js";
import { currentScope } from "../durable/drivers/places.js";
import { tolerateJournalErrors } from "../durable/event_loop/rejections.js";
import type * as Api from "../generated/api.js";
import { consoleLogger } from "../http/settings.js";
import { startArray } from "./direct_array.js";
import { DirectAttempt, type Family, type Faults } from "./direct_attempt.js";
import { ChildChecks, checkFields } from "./direct_checks.js";
import { Clock } from "./direct_clock.js";
import type { Child } from "./direct_journal.js";
import { Mail } from "./direct_mail.js";
import { Run } from "./direct_run.js";
import { isExecuting } from "./executing.js";

const SKIPS_MAX = 10_000;
const CHILD_ADVICE = "use ctx.call(task, input) for a child, or task.handler(input, ctx) to share this run's journal";

function refusal(message: string, nextStep?: string): HiveError {
  return new HiveError("failed_precondition", message, { nextStep });
}

function checkOptions(options: DirectOptions): void {
  if (options instanceof Context) throw invalid("options", "must not be a context", CHILD_ADVICE);
  const isList = Array.isArray(options) && options.length > 0;
  if (typeof options !== "object" || !options || isList)
    throw invalid("options", "must be an object", "a task takes one input");
  const { signals = {}, approvals = {}, tasks = [], attempt = 1, itemIndex = 0 } = options;
  const { inputs = {}, isLastAttempt = false, requests = [] } = options;
  const { onProgress, onLog, onReply, onPublish, onStream, onMessage } = options;
  if (!Array.isArray(requests) || !requests.every((one) => Array.isArray(one) && typeof one[0] === "string")) {
    throw invalid("requests", 'must list names with values, as in [["add", 1], ["get"]]');
  }
  for (const [field, lists] of Object.entries({ signals, approvals })) {
    if (isRecord(lists) && Object.values(lists).every(Array.isArray)) continue;
    throw invalid(field, "must have a list for each name, as in { ready: [true] }");
  }
  for (const [name, answers] of Object.entries(approvals)) {
    if (answers.every((answer) => typeof answer === "boolean" || isRecord(answer))) continue;
    throw invalid(`approvals.${name}`, "must list booleans, or objects such as { approved: true }");
  }
  for (const [field, hook] of Object.entries({ onProgress, onLog, onReply, onPublish, onStream, onMessage })) {
    if (hook !== undefined && typeof hook !== "function") throw invalid(field, "must be a function");
  }
  if (!Array.isArray(tasks) || tasks.some((task) => !task?.handler)) {
    throw invalid("tasks", "must list task functions with handlers");
  }
  if (!Number.isInteger(attempt) || attempt < 1) throw invalid("attempt", "must be an integer from 1");
  if (!Number.isInteger(itemIndex) || itemIndex < 0) throw invalid("itemIndex", "must be an integer from 0");
  if (typeof isLastAttempt !== "boolean") throw invalid("isLastAttempt", "must be true or false");
  if (!isRecord(inputs)) throw invalid("inputs", "must be an object with the results by step name");
}

class DirectCall implements Family {
  readonly clock = new Clock(
    () => this.#giveUp(this.#stuckError()),
    () => this.#maySkipTime(),
  );
  readonly checks = new ChildChecks(this.clock);
  readonly mail: Mail;
  readonly #attempts = new Set<DirectAttempt>();
  readonly #options: DirectOptions;
  readonly #approvals: Map<string, (boolean | object)[]>;
  readonly #children: Promise<unknown>[] = [];
  readonly #caller = currentScope()?.activity.owner;
  #hasWarned = false;
  #failure: { error: unknown } | undefined;
  #hasReturned = false;
  #skips = 0;

  constructor(
    options: DirectOptions,
    private readonly faults: Faults | undefined,
  ) {
    this.#options = options;
    this.mail = new Mail(this, options, faults);
    this.#approvals = new Map(Object.entries(options.approvals ?? {}).map(([name, answers]) => [name, [...answers]]));
  }

  async run(task: TaskRef, spec: Api.TaskSpec): Promise<unknown> {
    const { faults } = this;
    const run = this.mail.add(new Run(this, task, { ...this.#options, spec, faults }));
    const { outcome, value, content_type, message = "" } = await run.ended;
    this.#hasReturned = true;
    this.mail.close();
    for (const child of this.#children) await child; // the list grows while detached children run
    if (this.#failure) throw this.#failure.error;
    faults?.noteEnd({ outcome, message });
    if (outcome !== "completed") throw run.thrown ? run.thrown.error : refusal(message);
    return decode(value, content_type);
  }

  join(attempt: DirectAttempt): void {
    this.#attempts.add(attempt);
    this.clock.noteBusy(attempt);
  }

  leave(attempt: DirectAttempt): void {
    this.#attempts.delete(attempt);
    this.clock.noteEnded(attempt);
  }

  startChild(name: string, spec: Api.TaskSpec | undefined, named: TaskRef | undefined, ofParent?: Faults): Child {
    if (!spec) throw refusal(`a direct call cannot run the plan ${name}`, "test it with a Server");
    const { tasks, onLog } = this.#options;
    const task = tasks?.find(({ type }) => type === spec.type) ?? named;
    if (!task?.handler) throw refusal(`the child ${spec.type} has no handler`, "pass one in the option tasks");
    const [drilled = task, faults] = ofParent?.ofChild(name, task) ?? [];
    const start = (item = {}) => this.mail.add(new Run(this, drilled, { ...item, spec, onLog, faults }));
    const child = spec.fan_out ? startArray(spec.fan_out, start) : start();
    this.#children.push(child.ended);
    return child;
  }

  takeApproval(name: string): object | undefined {
    const answer = this.#approvals.get(name)?.shift();
    return typeof answer === "boolean" ? { approved: answer } : answer;
  }

  countSkip(): void {
    if (++this.#skips <= SKIPS_MAX) return;
    const message = `a direct call allows at most ${SKIPS_MAX} timers, retries and restarts`;
    this.#giveUp(refusal(message, "give the function a signal or an input that ends it"));
  }

  fail(error: unknown): void {
    this.#failure ??= { error };
    this.#haltAll();
  }

  /** A real task must not lose a wait. Only workflows are followed, so for tasks this can only warn. */
  #maySkipTime(): boolean {
    const [first] = this.#attempts;
    const message = `the direct call of ${first?.task.type} skips a sleep or timeout`;
    const nextStep = "outside unit tests, use ctx.call(task, input) or task.run(input)";
    if (this.#caller && !(this.#caller instanceof DirectAttempt)) {
      this.fail(refusal(`${message}, which is not allowed on a worker`, nextStep));
      return false;
    }
    if (!this.#hasWarned && isExecuting()) {
      this.#hasWarned = true;
      consoleLogger.warn(`${message} while this process runs real tasks; ${nextStep}`);
    }
    return true;
  }

  /** Detached children may wait or loop for ever, so that is an error only before the function's end. */
  #giveUp(error: HiveError): void {
    if (this.#hasReturned) this.#haltAll();
    else this.fail(error);
  }

  #haltAll(): void {
    for (const attempt of this.#attempts) attempt.halt();
  }

  #stuckError(): HiveError {
    const waits = [...this.#attempts].flatMap(({ task, awaited }) =>
      awaited.map((key) => `${task.type} waits for the ${key.kind} ${key}`),
    );
    const message = `the direct call cannot go on: ${waits.slice(0, 10).join(", ")}`;
    return refusal(message, "pass what is missing in the option signals or approvals, or in requests");
  }
}

/** Resolves with what `task.run(input)` would give, and rejects with the handler's own error. */
export async function callDirectly(
  task: TaskRef,
  input: unknown,
  options: DirectOptions = {},
  faults?: Faults,
): Promise<unknown> {
  checkOptions(options);
  if (!task.handler) throw refusal(`${task.type} has no handler`, "call the result of implement(), or use run()");
  const scope = currentScope();
  if (scope && !scope.step && scope.activity.isFollowed) {
    throw refusal(`a durable function calls ${task.type} directly, which every replay would repeat`, CHILD_ADVICE);
  }
  const spec = roundTrip(taskSpec(task.type, input, optionsFor(task)), "task") as Api.TaskSpec;
  checkFields({ ...spec, unique: undefined }); // a declared one may leave its key to each call
  if (task.config.input) await validate(task.config.input, roundTrip(input, "payload"), "payload");
  const release = tolerateJournalErrors();
  const result = await new DirectCall(options, faults).run(task, spec).finally(release);
  return task.config.output ? validate(task.config.output, result, "result") : result;
}
