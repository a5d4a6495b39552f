// biome-ignore-all lint/complexity/noArguments: checkArguments also needs those that have no parameter
import { checkArguments, checkMethods, joined, NEEDS_UNITS, optionsOf, promises, takes } from "../base/arguments.js";
import { refuseDeleted } from "../base/deleted.js";
import type { WithUnits } from "../base/duration.js";
import { optionsFor } from "../base/defaults.js";
import { invalid } from "../base/errors.js";
import { isRecord, stringify } from "../base/json.js";
import { ITEM_MARKER } from "../base/markers.js";
import {
  ARRAY_OPTIONS,
  type ArrayOptions,
  arraySpec,
  ITEMS,
  type Items,
  limitUse,
  TASK_OPTIONS,
  type TaskOptions,
  taskSpec,
} from "../base/options.js";
import { ITEM_ONLY, UNREAD_INPUTS, WHOLE_LIST } from "../base/source_hashes.js";
import { runSubmitHooks } from "../base/submit_hooks.js";
import { APP, type AppSender, refOf, type Target } from "../base/target.js";
import { roundTrip } from "../base/values.js";
import { CACHE_OPTIONS, type CacheOptions, cachePolicy, mayReadInputs, sourceHashOf } from "../client/cache.js";
import { type Client, getClient, type PlanOptions } from "../client/client.js";
import type { PlanHandle } from "../client/handle.js";
import { type StepSource, withNeedSources } from "../client/need_sources.js";
import { PlanSource, StepRef } from "../client/plan.js";
import { withFileNames } from "../files/names.js";
import type * as Api from "../generated/api.js";

/** A value in which any part may be the result of an earlier step. */
export type WithSteps<Value> =
  Value | StepRef<Value> | (Value extends object ? { [Key in keyof Value]: WithSteps<Value[Key]> } : never);

/** An array step whose items each return `Input`, or an object with an array step for each field of `Input`. */
export type EarlierArrays<Input> = StepRef<readonly Input[]> | { [Key in keyof Input]: StepRef<readonly Input[Key][]> };

/** Every plan has these. The node needs them, because it also serves older programs. */
const FLAGS = { is_strict: true, has_guarded_steps: true, has_hermetic_cache: true, has_guarded_inputs: true };

/** The settings of a whole plan, such as `parameters` and `result`. They have the HTTP API's names. */
export interface PlanFields
  extends Omit<Api.PlanDocument, "name" | "steps" | "limits" | keyof typeof FLAGS>,
    Pick<TaskOptions, "limits"> {}

/** A step's place in a plan: what it waits for, and whether it runs. For `ctx.step`, see `DurableStepOptions`. */
export interface StepOptions {
  /** Identifies the step in its plan. Default: the task's type without an app's prefix, and a number if it repeats. */
  name?: string;
  /** More steps to wait for, besides those in the input. */
  needs?: readonly (StepRef | string)[];
  /** An expression. If it is false, the step is skipped. */
  condition?: string;
  /** How the needed steps must have ended. */
  trigger?: Api.StepTrigger;
  /** Later steps run even if this one fails. */
  allowFailure?: boolean;
  /** The step runs after all others, however they have ended. */
  isFinally?: boolean;
  /** The node evaluates `${{ ... }}` in the title, input and paths. Default: only if `files` or `outputs` has one. */
  hasTemplates?: boolean;
  /** Runs on the worker that ran this step, and so needs it. With `soft`, another will do if that one is busy. */
  sameWorkerAs?: StepRef | string | {
    /** The earlier step, or its name, whose worker to use. */
    step: StepRef | string;
    /** Lets another worker run the step if that one is busy. Default: false. */
    soft?: boolean;
  };
  /** Reuses the result of an earlier step that did the same work. */
  cache?: boolean | CacheOptions;
}

const STEP_OPTIONS = optionsOf<StepOptions>()(
  ["name", "needs", "condition", "trigger", "allowFailure", "isFinally", "hasTemplates", "sameWorkerAs", "cache"],
  { nested: { cache: CACHE_OPTIONS, sameWorkerAs: { names: ["step", "soft"], hasOtherForms: true } } },
);
const TASK_STEP_OPTIONS = joined(TASK_OPTIONS, STEP_OPTIONS);
const ARRAY_STEP_OPTIONS = joined(ARRAY_OPTIONS, STEP_OPTIONS);

/** Items whose strings the node leaves as they are. It would otherwise evaluate templates in them. */
function asData(value: unknown): unknown {
  if (typeof value === "string") return value.replaceAll("${{", () => "$${{");
  if (Array.isArray(value)) return value.map(asData);
  return isRecord(value) ? Object.fromEntries(Object.entries(value).map(([key, part]) => [key, asData(part)])) : value;
}

/** Builds a plan: a graph of steps that the node runs. Submit it, or pass it to `ctx.call`. See `app.plan`. */
export class PlanBuilder extends PlanSource {
  /** @hidden */
  [APP]: AppSender<Client> | undefined;
  readonly #head: Omit<Api.PlanDocument, "steps">;
  readonly #steps = new Map<string, Api.PlanStepSpec>();
  readonly #counts = new Map<string, number>();
  readonly #sources = new Map<string, StepSource>();

  /** `fields` are those of the API's plan document, such as `parameters`, `result` and `failure_policy`. */
  constructor(name: string, fields: PlanFields = {}) {
    checkArguments("new PlanBuilder", arguments, takes("name", "fields"));
    refuseDeleted(Object.keys(fields));
    super();
    const { is_strict, ...others } = FLAGS;
    this.#head = { name, ...others, ...(fields as Api.PlanDocument), is_strict };
    if (Array.isArray(fields.limits)) this.#head.limits = fields.limits.map(limitUse);
  }

  /** @hidden */
  get [NEEDS_UNITS](): boolean {
    return true;
  }

  /** Adds a step that runs a task. */
  call<Input = unknown, Result = unknown>(
    target: Target<Input, Result>,
    input: NoInfer<WithSteps<Input>>,
    options: StepOptions & WithUnits<TaskOptions> = {},
  ): StepRef<Result> {
    const { type, config } = refOf(target);
    const sent = withFileNames(input);
    const name = this.#addTask(target, input, stepsIn(input), options, (all) => taskSpec(type, sent, all));
    return new StepRef(name, config.output);
  }

  /** Adds a step that runs a task once for each item. The items can be the result of an earlier step. */
  map<Input = unknown, Result = unknown>(
    target: Target<Input, Result>,
    items: NoInfer<Items<Input> | StepRef<readonly Input[]>>,
    options: StepOptions & WithUnits<ArrayOptions> = {},
  ): StepRef<Result[]> {
    const { type, config } = refOf(target);
    const needs = stepsIn(items);
    const isStep = items instanceof StepRef;
    if (!isStep && needs.length > 0)
      throw invalid("items", "cannot contain steps", "pass one step that returns the list");
    const sent = withFileNames(items);
    const list = isStep ? items.template : options.hasTemplates ? sent : asData(roundTrip(sent, "items"));
    const name = this.#addTask(target, items, needs, options, (all) => arraySpec(type, ITEM_MARKER, list, all));
    const policy = this.#steps.get(name)?.task?.cache;
    const itemOnly = typeof options.cache === "object" ? options.cache.itemOnly : undefined;
    const guess = mayReadInputs(target) ? "" : UNREAD_INPUTS;
    const prefix = itemOnly === undefined ? guess : itemOnly ? ITEM_ONLY : WHOLE_LIST;
    if (policy && prefix && typeof list === "string") policy.source_hash = prefix + (policy.source_hash ?? "");
    if (itemOnly ?? (guess !== "" || type === "process"))
      this.#sources.set(name, { ...this.#sources.get(name), lister: StepRef.wholeStepOf(items) });
    return new StepRef(name, config.output, true);
  }

  /**
   * Adds an array with the items and names of earlier arrays. Each item's input is the result of its earlier item, and
   * `ctx.item` is still the original item. Templates reach the earlier item as `steps.NAME.item`.
   */
  mapItemsOf<Input = unknown, Result = unknown>(
    target: Target<Input, Result>,
    arrays: NoInfer<EarlierArrays<Input>>,
    options: StepOptions & WithUnits<ArrayOptions> = {},
  ): StepRef<Result[]> {
    const { type, config } = refOf(target);
    const input =
      arrays instanceof StepRef || !isRecord(arrays)
        ? StepRef.earlierItemOf(arrays)
        : Object.fromEntries(Object.entries(arrays).map(([key, array]) => [key, StepRef.earlierItemOf(array)]));
    const itemsOf = [...new Set(stepsIn(input))];
    const name = this.#addTask(target, arrays, [...itemsOf], options, (all) =>
      arraySpec(type, input, { itemsOf }, all),
    );
    return new StepRef(name, config.output, true);
  }

  /** Adds any step in the API's form, such as a wait, an approval or a sub-plan. Steps in its payload are needed. */
  add<Result = unknown>(step: Api.PlanStepSpec & {
    /** Must be new in this plan, or the call throws `invalid_argument`. */
    name: string;
  }): StepRef<Result> {
    if (this.#steps.has(step.name)) throw invalid("name", `the plan already has a step named ${step.name}`);
    const used = stepsIn(step.task?.payload);
    const needs = used.length > 0 ? { needs: [...new Set([...(step.needs ?? []), ...used])] } : {};
    const cleanup = step.is_finally ? { fails_plan: step.fails_plan ?? true } : {};
    this.#steps.set(step.name, { task: {}, ...step, ...needs, ...cleanup });
    return new StepRef(step.name, undefined, step.task?.fan_out !== undefined);
  }

  /** The plan as the API takes it. */
  document(): Api.PlanDocument {
    return withFileNames({ ...this.#head, steps: withNeedSources(this.#steps, this.#sources) });
  }

  /** Starts the plan with its app's client, or else with `getClient()`. */
  async submit(options?: PlanOptions): Promise<PlanHandle> {
    return (this[APP]?.client() ?? getClient()).submitPlan(this, withFileNames(options));
  }

  #addTask(
    target: Target<never, unknown>,
    payload: unknown,
    used: string[],
    options: StepOptions,
    specOf: (all: TaskOptions) => Api.TaskSpec,
  ): string {
    const { name, needs = [], condition, trigger, allowFailure, isFinally, hasTemplates, ...more } = options;
    const { cache, sameWorkerAs, ...rest } = more;
    const placement = sameWorkerAs === undefined ? undefined : placementOf(sameWorkerAs);
    if (placement) used.push(placement.same_worker_as);
    const task = runSubmitHooks(refOf(target).app, specOf(optionsFor(refOf(target), rest)), payload);
    // A step is purged with its plan. The node refuses a retention that is meant for this step alone.
    if (!(rest as TaskOptions).retention) task.retention = undefined;
    if (cache) task.cache = cachePolicy(target, cache);
    const templated = hasTemplates === false ? [] : (task.outputs ?? []).filter(({ path }) => path?.includes("${{"));
    for (const output of templated) Object.assign(output, { path: undefined, path_template: output.path });
    const step = this.add({
      name: name ?? this.#nextName(refOf(target).app?.name ?? refOf(target).type),
      needs: [...new Set([...used, ...needs.map(nameOf)])],
      task,
      placement,
      condition,
      trigger,
      allow_failure: allowFailure,
      is_finally: isFinally,
      has_templates: hasTemplates ?? (templated.length > 0 || task.input_files?.some((file) => file.source)),
    });
    if (!cache) this.#sources.set(step.name, { hash: sourceHashOf(refOf(target)) });
    return step.name;
  }

  #nextName(type: string): string {
    const count = (this.#counts.get(type) ?? 0) + 1;
    this.#counts.set(type, count);
    return count === 1 ? type : `${type}-${count}`;
  }
}

function nameOf(step: StepRef | string): string {
  return typeof step === "string" ? step : step.name;
}

function placementOf(given: NonNullable<StepOptions["sameWorkerAs"]>) {
  const { step, soft } = typeof given === "object" && "step" in given ? given : { step: given, soft: undefined };
  return { same_worker_as: nameOf(step), is_same_worker_soft: soft };
}

function stepsIn(value: unknown): string[] {
  const names: string[] = [];
  if (value instanceof Uint8Array) return names;
  stringify(value, "payload", (part) => part instanceof StepRef && names.push(part.name));
  return names;
}

checkMethods("builder", PlanBuilder, {
  call: takes("target", "input", TASK_STEP_OPTIONS),
  map: takes("target", ITEMS, ARRAY_STEP_OPTIONS),
  mapItemsOf: takes("target", "arrays", ARRAY_STEP_OPTIONS),
  add: takes("step"),
  document: takes(),
  submit: promises("options"),
});
