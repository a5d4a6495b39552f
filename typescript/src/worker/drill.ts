// Drills: a workflow runs in a direct call, once for each of its steps and each fault.
// biome-ignore-all lint/complexity/noArguments: checkArguments also needs those that have no parameter
import { DIRECT_OPTIONS, type DirectOptions } from "../authoring/direct.js";
import { checkArguments, joined, promises } from "../base/arguments.js";
import { HiveError, invalid } from "../base/errors.js";
import { isWorkflow, type TaskRef } from "../base/target.js";
import { type Entry, Key } from "../durable/entries.js";
import { failureOf, TaskError } from "../reports/failures.js";
import type { Faults } from "./direct_attempt.js";
import { callDirectly } from "./direct_call.js";
import type { Outcome } from "./direct_journal.js";

const NO_FAULT = "no fault";
const THEN = ", then ";
const RUNS_MAX = 1000;
const LISTED_MAX = 40;

/** Gives the name of a fault at a step. */
type Fault = (name: string) => string;

const TWICE: Fault = (name) => `${name} runs twice`;
const BEFORE: Fault = (name) => `${name} fails before its effect`;
const AFTER: Fault = (name) => `${name} fails after its effect`;
const CANCEL: Fault = (name) => `the run is canceled at ${name}`;

/** The name of an entry in the case that cancels the run there. A step may have the name of a signal. */
function pointOf(key: Key): string {
  return key.kind === "signal" ? `the signal ${key}` : String(key);
}

/** How one run of a drill has ended. */
export interface DrillRun<Result = unknown> {
  /** Its faults, such as `charge runs twice`, or `no fault`. */
  case: string;
  /** The state in which a node would show the run. */
  state: "completed" | "failed" | "canceled";
  /** What the workflow has returned; undefined unless it has completed. */
  result: Result | undefined;
  /** Why the run has failed; empty unless it has. */
  message: string;
}

/** The options of {@link drill}. Those of `invoke`, such as `signals` and `tasks`, apply to each run. */
export interface DrillOptions<Result = unknown> extends DirectOptions {
  /** Follows each run. It throws or returns false if the test's state is wrong. */
  check: (run: DrillRun<Result>) => unknown;
  /** Resets the test's state before each run. */
  setup?: () => unknown;
  /** Runs only the case of this name. */
  only?: string;
  /** A drill that has more cases fails. Default: 1,000. */
  maxRuns?: number;
}

const DRILL_OPTIONS = joined(DIRECT_OPTIONS, { names: ["check", "setup", "only", "maxRuns"] });

/** One run, with the faults that its case names. */
class Trial<Result> {
  /** The faults that this run could have had. */
  readonly offered = new Map<string, Fault>();
  readonly run: DrillRun<Result>;
  problem = "";
  error: unknown;
  readonly #faults: string[];
  readonly #left: Set<string>;
  #end: Outcome | undefined;
  #isCanceled = false;

  constructor(name: string) {
    this.run = { case: name, state: "failed", result: undefined, message: "" };
    this.#faults = name === NO_FAULT ? [] : name.split(THEN);
    this.#left = new Set(this.#faults);
  }

  /** Runs the workflow, and sets `problem`. `earlier` is the same run without its last fault. */
  async perform(workflow: TaskRef, input: unknown, options: DrillOptions<Result>, earlier?: DrillRun): Promise<this> {
    const { run } = this;
    await options.setup?.();
    const result = await callDirectly(workflow, input, options, this.#faultsOf(workflow, "")).catch((error) => {
      if (this.#end && this.#end.outcome !== "completed") return;
      [this.problem, this.error] = [`the run cannot go on: ${failureOf(error).message}`, error];
    });
    if (this.#isCanceled) run.state = "canceled";
    else if (this.#end?.outcome === "completed") [run.state, run.result] = ["completed", result as Result];
    else run.message = this.#end?.message ?? "";
    this.problem ||= this.#surprise(earlier, run.case === options.only) ?? (await this.#check(options.check));
    return this;
  }

  #surprise(earlier: DrillRun | undefined, isChosen: boolean): string | undefined {
    const { state, message } = this.run;
    // In parallel branches, timing can decide where a cancel is possible, and which undos follow a fault.
    const certain = isChosen ? this.#faults : this.#faults.slice(0, 1).filter((one) => !one.startsWith(CANCEL("")));
    const missed = certain.find((fault) => !this.offered.has(fault));
    if (missed) {
      const cases = [NO_FAULT, ...this.offered.keys()].slice(0, LISTED_MAX).join("', '");
      const advice = isChosen ? `set only to a case such as '${cases}'` : "check that setup resets everything";
      return `the run has not come to '${missed}'; ${advice}`;
    }
    if (!earlier || state === earlier.state || this.offered.get(this.#faults.at(-1) ?? "") !== TWICE) return undefined;
    return `the run has ${state}, and not ${earlier.state}${message && `: ${message}`}`;
  }

  async #check(check: DrillOptions<Result>["check"]): Promise<string> {
    try {
      return (await check(this.run)) === false ? "check failed" : "";
    } catch (error) {
      this.error = error;
      return `check failed: ${failureOf(error).message.split("\n")[0]}`;
    }
  }

  #offer(name: string, ...faults: Fault[]): void {
    for (const fault of faults) this.offered.set(fault(name), fault);
  }

  /** Whether this fault is to happen now. Each happens once. */
  #take(name: string, fault: Fault): boolean {
    return this.offered.has(fault(name)) && this.#left.delete(fault(name));
  }

  /** Calls the body of a step or task, and fails before or after it if that is due. */
  async #strike(name: string, body: () => unknown): Promise<unknown> {
    this.#fail(name, BEFORE);
    const value = await body();
    this.#fail(name, AFTER);
    return value;
  }

  #fail(name: string, fault: Fault): void {
    // A retryable error would only delay the step, or park the run until the fault is over.
    if (this.#take(name, fault)) throw new TaskError(`the drill's fault: ${fault(name)}`, { isRetryable: false });
  }

  /** The faults of the drilled run, or of the child whose steps get this prefix. */
  #faultsOf(task: TaskRef, prefix: string): Faults {
    const childCounts = new Map<string, number>();
    const mayCancel = !prefix && isWorkflow(task);
    return {
      abandonsCanceled: false,
      noteLate: () => {},
      noteHung: () => {},
      noteEnded: () => {},
      noteEnd: (end) => {
        this.#end = end;
      },
      run: (_, { name, call }, body) => {
        if (!call.spec.isSingle) this.#offer(prefix + name, TWICE);
        if (call.undoAfter === undefined) this.#offer(prefix + name, BEFORE, AFTER); // an undo is retried for ever
        return this.#strike(prefix + name, body);
      },
      losesResult: (key) => this.#take(`${prefix}${key}`, TWICE),
      withholds: (key) => mayCancel && this.#left.has(CANCEL(pointOf(key))),
      cancelsAt: (key, entry) => mayCancel && this.#cancelsAt(key, entry),
      ofChild: (name, child) => {
        const count = (childCounts.get(name) ?? 0) + 1;
        childCounts.set(name, count);
        const label = `${prefix}${new Key("call", name, count)}`;
        return [this.#drilled(child, label), this.#faultsOf(child, `${label}/`)];
      },
    };
  }

  /** The cancel arrives just before an entry's outcome, so that a step has had its effect. */
  #cancelsAt(key: Key, { outcome, is_shielded }: Entry): boolean {
    const name = pointOf(key);
    const isPoint = ["sleep", "approval", "timeout", "signal"].includes(key.kind) || this.offered.has(AFTER(name));
    if (!isPoint || is_shielded || outcome === "withdrawn") return false;
    this.#offer(name, CANCEL);
    const isDue = this.#take(name, CANCEL);
    this.#isCanceled ||= isDue;
    return isDue;
  }

  /** Gives a child the faults of a step, unless it may have steps of its own, which a repeat would skip. */
  #drilled(child: TaskRef, name: string): TaskRef {
    if (isWorkflow(child)) return child;
    this.#offer(name, TWICE, BEFORE, AFTER);
    const handler: TaskRef["handler"] = async (input, ctx) => {
      const value = await this.#strike(name, () => child.handler?.(input, ctx));
      return this.#take(name, TWICE) ? child.handler?.(input, ctx) : value;
    };
    return { ...child, handler };
  }
}

/**
 * Runs a workflow without a node: first without a fault, and then once for each step and fault. The step runs twice,
 * fails for good before or after its effect, or the run is canceled there.
 *
 * Resolves with the runs. Throws `failed_precondition` with a line for each case that went wrong.
 */
export async function drill<Input, Result>(
  workflow: TaskRef<Input, Result>,
  input: NoInfer<Input>,
  options: DrillOptions<Result>,
): Promise<DrillRun<Result>[]> {
  checkArguments("drill", arguments, promises("workflow", "input", DRILL_OPTIONS));
  if (!workflow?.config || !isWorkflow(workflow)) throw invalid("workflow", "must be a workflow");
  if (typeof options?.check !== "function") throw invalid("check", "must be a function");
  const { only, maxRuns = RUNS_MAX } = options;
  const attempt = (name: string, earlier?: DrillRun) =>
    new Trial<Result>(name).perform(workflow, input, options, earlier);
  const compared = only?.endsWith(TWICE("")) && (await attempt(only.split(THEN).slice(0, -1).join(THEN) || NO_FAULT));
  const first = await attempt(only || NO_FAULT, compared ? compared.run : undefined);
  const [runs, failed] = [[first.run], first.problem ? [first] : []];
  const cases = only || first.problem ? [] : [...first.offered.keys()].map((name) => ({ name, earlier: first.run }));
  for (const { name, earlier } of cases) {
    if (cases.length >= maxRuns) break;
    const trial = await attempt(name, earlier);
    runs.push(trial.run);
    if (trial.problem) failed.push(trial);
    if (trial.problem || earlier !== first.run) continue;
    // The steps that only this fault leads to, such as undos, must be safe to repeat too.
    const repeats = [...trial.offered].filter(([one, fault]) => fault === TWICE && !first.offered.has(one));
    cases.push(...repeats.map(([repeat]) => ({ name: name + THEN + repeat, earlier: trial.run })));
  }
  const lines = failed.map(({ run, problem }) => `${run.case}: ${problem}`);
  if (runs.length <= cases.length) {
    lines.push(`it needs at least ${cases.length + 1} runs; use a smaller input, or raise maxRuns`);
  }
  if (lines.length + first.offered.size === 0) lines.push(`the run has ${first.run.state} without any step`);
  if (lines.length === 0) return runs;
  const message = [`the drill of ${workflow.type} has failed:`, ...lines].join("\n  ");
  throw new HiveError("failed_precondition", message, { cause: failed.find(({ error }) => error)?.error });
}
