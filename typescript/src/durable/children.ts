// The children of a durable function, and their form in the journal.
import { joined, optionsOf, type Parameter, STRICT } from "../base/arguments.js";
import { isRecord } from "../base/json.js";
import { ITEM_MARKER } from "../base/markers.js";
import {
  ARRAY_OPTIONS,
  type ArrayOptions,
  arraySpec,
  ITEMS,
  type Items,
  TASK_OPTIONS,
  taskSpec,
} from "../base/options.js";
import { refOf, type Target, type TaskRef } from "../base/target.js";
import { validate } from "../base/values.js";
import { withoutSourceHashes } from "../client/cache.js";
import { documentOf, PlanBuilder, type PlanLike, splitDefinition } from "../client/plan.js";
import type * as Api from "../generated/api.js";
import type { Entry } from "./entries.js";
import type { RecordBody } from "./machine/calls.js";
import { callOutcome } from "./outcomes.js";

export interface ChildOptions {
  /** The child goes on when this task ends. Otherwise it is canceled then. */
  detach?: boolean;
  /** The name of its journal entry. Default: the task's type, or the plan's name. */
  name?: string;
}

/** An array, which runs the task once for each item. */
export interface ChildArray<Input> {
  task: Target<Input, unknown>;
  items: NoInfer<Items<Input>>;
}

/** The result of a child array. A step can read the items' results with `client.handle(task_id).result()`. */
export type ArrayCounts = Api.ItemCounts & { task_id: string };

/** A plan, or the stored definition `NAME` or `NAME@VERSION`. Its result is the value of its `result` expression. */
export type ChildPlan = PlanLike | { definition: string; params?: object };

export interface Child {
  /** The name of its journal entry. */
  name: string;
  call: NonNullable<RecordBody["call"]>;
  /** What its digest covers. */
  args: unknown;
  /** Undefined for a plan. */
  task?: TaskRef;
  outcome(entry: Entry): unknown;
}

type Options = ArrayOptions & ChildOptions;

function taskChild(task: Api.TaskSpec, args: unknown, { detach, name }: ChildOptions, outcome = callOutcome): Child {
  const call = { task, is_detached: detach, has_priority: task.priority !== undefined };
  return { name: name ?? (task.type as string), call, args, outcome };
}

function arrayChild({ task, items }: ChildArray<unknown>, { detach, name, ...given }: Options = {}): Child {
  const ref = refOf(task);
  const spec = arraySpec(ref.type, ITEM_MARKER, items, { ...ref.options, ...given });
  return { ...taskChild(spec, { items }, { detach, name }), task: ref };
}

function planChild(plan: ChildPlan, { detach, name }: ChildOptions = {}): Child {
  if (!("definition" in plan)) {
    const document = documentOf(plan);
    const call = { plan: document, is_detached: detach };
    const args = withoutSourceHashes(document); // editing a step's handler does not change the caller
    return { name: name ?? (document.name || "plan"), call, args, outcome: callOutcome };
  }
  const { definition, params } = plan;
  const call = { definition, arguments: params, is_detached: detach };
  return { name: name ?? splitDefinition(definition).name, call, args: params, outcome: callOutcome };
}

function isPlan(target: unknown): target is ChildPlan {
  return target instanceof PlanBuilder || (isRecord(target) && ("steps" in target || "definition" in target));
}

function isArray(target: unknown): target is ChildArray<unknown> {
  return isRecord(target) && "items" in target;
}

const CHILD_OPTIONS = optionsOf<ChildOptions>()(["detach", "name"], STRICT);
const CHILD_TASK_OPTIONS = joined(TASK_OPTIONS, CHILD_OPTIONS);
const CHILD_ARRAY_OPTIONS = joined(ARRAY_OPTIONS, CHILD_OPTIONS);
const ARRAY = optionsOf<ChildArray<unknown>>()(["task", "items"], { isStrict: true, nested: { items: ITEMS } });
const DEFINITION = optionsOf<Exclude<ChildPlan, PlanLike>>()(["definition", "params"], STRICT);

/** The parameters of `ctx.call` for this first argument. */
export function childParameters(target: unknown): Parameter[] {
  if (isPlan(target)) return ["definition" in target ? DEFINITION : "plan", CHILD_OPTIONS];
  return isArray(target) ? [ARRAY, CHILD_ARRAY_OPTIONS] : ["target", "input", CHILD_TASK_OPTIONS];
}

/** The child that the arguments of `ctx.call` describe. */
export function childOf(target: unknown, second?: unknown, { detach, name, ...given }: Options = {}): Child {
  if (isPlan(target)) return planChild(target, second as ChildOptions);
  if (isArray(target)) return arrayChild(target, second as Options);
  const task = refOf(target as Target<never, unknown>);
  const { type, options, config } = task;
  const { output } = config;
  const outcome = output && ((entry: Entry) => validate(output, callOutcome(entry), "result"));
  return { ...taskChild(taskSpec(type, second, { ...options, ...given }), second, { detach, name }, outcome), task };
}
