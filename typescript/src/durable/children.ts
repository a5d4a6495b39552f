// The children of a durable function, and their form in the journal.
import { withoutSourceHashes } from "../client/cache.js";
import { documentOf, PlanBuilder, type PlanLike, splitDefinition } from "../client/plan.js";
import type * as Api from "../generated/api.js";
import { isRecord } from "../base/json.js";
import { ITEM_MARKER } from "../base/markers.js";
import { type ArrayOptions, arraySpec, type Items, refuseUnknown, taskSpec } from "../base/options.js";
import { refOf, type Target, type TaskRef } from "../base/target.js";
import { validate } from "../base/values.js";
import { callOutcome, type Entry } from "./entries.js";
import type { RecordBody } from "./work.js";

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

function arrayChild({ task, items, ...unknown }: ChildArray<unknown>, { detach, name, ...given }: Options = {}): Child {
  refuseUnknown(unknown);
  const ref = refOf(task);
  const spec = arraySpec(ref.type, ITEM_MARKER, items, { ...ref.options, ...given });
  return { ...taskChild(spec, { items }, { detach, name }), task: ref };
}

function planChild(plan: ChildPlan, { detach, name, ...others }: ChildOptions = {}): Child {
  refuseUnknown(others);
  if (!("definition" in plan)) {
    const document = documentOf(plan);
    const call = { plan: document, is_detached: detach };
    const args = withoutSourceHashes(document); // editing a step's handler does not change the caller
    return { name: name ?? (document.name || "plan"), call, args, outcome: callOutcome };
  }
  const { definition, params, ...unknown } = plan;
  refuseUnknown(unknown);
  const call = { definition, arguments: params, is_detached: detach };
  return { name: name ?? splitDefinition(definition).name, call, args: params, outcome: callOutcome };
}

/** The child that the arguments of `ctx.call` describe. */
export function childOf(target: unknown, second?: unknown, { detach, name, ...given }: Options = {}): Child {
  if (target instanceof PlanBuilder || (isRecord(target) && ("steps" in target || "definition" in target))) {
    return planChild(target as ChildPlan, second as ChildOptions);
  }
  if (isRecord(target) && "items" in target) {
    return arrayChild(target as unknown as ChildArray<unknown>, second as Options);
  }
  const task = refOf(target as Target<never, unknown>);
  const { type, options, config } = task;
  const { output } = config;
  const outcome = output && ((entry: Entry) => validate(output, callOutcome(entry), "result"));
  return { ...taskChild(taskSpec(type, second, { ...options, ...given }), second, { detach, name }, outcome), task };
}
