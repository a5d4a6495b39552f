// The children of a durable function, and their form in the journal.
import { joined, optionsOf, type Parameter } from "../../base/arguments.js";
import { optionsFor } from "../../base/defaults.js";
import { invalid } from "../../base/errors.js";
import { isRecord } from "../../base/json.js";
import { ITEM_MARKER } from "../../base/markers.js";
import {
  ARRAY_OPTIONS,
  type ArrayOptions,
  arraySpec,
  ITEMS,
  type Items,
  TASK_OPTIONS,
  taskSpec,
} from "../../base/options.js";
import { refOf, type Target, type TaskRef } from "../../base/target.js";
import type { Schema } from "../../base/values.js";
import { planForDigest } from "../../client/cache.js";
import { documentOf, type PlanLike, PlanSource, splitDefinition } from "../../client/plan.js";
import type * as Api from "../../generated/api.js";
import type { Entry } from "../entries.js";
import type { RecordBody } from "../machine/calls.js";
import { callOutcome } from "../results/values.js";
import { checkInput } from "./inputs.js";

/** How a child relates to its workflow. `ctx.call` and `ctx.start` take these beside a task's own options. */
export interface ChildOptions {
  /**
   * Lets the child outlive this run. Otherwise, a workflow that returns or restarts waits for a child that nobody has
   * awaited, and fails if that child fails. Other unfinished children, such as the loser of a race, are canceled at the
   * end, unless they are shielded. Default: false.
   */
  detach?: boolean;
  /** The name of its journal entry. Default: the task's type, or the plan's name. */
  name?: string;
  /** Says that no result is expected. You need this to call an array, or a plan that has no `result`. */
  result?: false;
}

/** An array, which runs the task once for each item. */
export interface ChildArray<Input> {
  /** The task function, or the name of a type. It gets one item as its input. */
  task: Target<Input, unknown>;
  /** Up to a million inputs: a list, a range `{ first, last }`, or the combinations of `{ axes }`. */
  items: NoInfer<Items<Input>>;
}

/** The result of a child array. A step can read the items' results with `client.handle(task_id).result()`. */
export type ArrayCounts = Api.ItemCounts & {
  /** The id of the whole array, for `client.handle`. */
  task_id: string;
};

/** A plan, or the stored definition `NAME` or `NAME@VERSION`. Its result is the value of its `result` expression. */
export type ChildPlan =
  | PlanLike
  | {
      /** `NAME` for the newest version of a stored definition, or `NAME@VERSION`. */
      definition: string;
      /** The values of the definition's parameters, by name. */
      params?: object;
    };

export interface Child {
  /** The name of its journal entry. */
  name: string;
  call: NonNullable<RecordBody["call"]>;
  /** What its digest covers. */
  args: unknown;
  /** The task function or type that it runs. Undefined for a plan. */
  task?: TaskRef;
  /** A task's input, or an array's items. */
  payload?: unknown;
  outcome(entry: Entry): unknown;
  /** The schema of its result. */
  output?: Schema;
}

type Options = ArrayOptions & ChildOptions;

function taskChild(task: Api.TaskSpec, args: unknown, { detach, name }: ChildOptions): Child {
  const call = { task, is_detached: detach, has_priority: task.priority !== undefined };
  return { name: name ?? (task.type as string), call, args, outcome: callOutcome };
}

/** Whether the child must have a result. A call is refused if its value would be mistaken for its work's results. */
function needsResult({ detach, result }: ChildOptions): boolean {
  return !detach && result !== false;
}

function refusePlan(): never {
  throw invalid("plan", "has no result", "give it a result expression, or pass { result: false }");
}

function arrayChild({ task, items }: ChildArray<unknown>, how: Options = {}): Child {
  if (needsResult(how)) {
    const advice = "use ctx.all(items.map((item) => ctx.call(task, item))), or pass { result: false }";
    throw invalid("items", "a called array gives only its counts, and not its items' results", advice);
  }
  const { detach, name, result: _, ...given } = how;
  const ref = refOf(task);
  const spec = arraySpec(ref.type, ITEM_MARKER, items, optionsFor(ref, given, { isChild: true }));
  return { ...taskChild(spec, { items }, { detach, name }), task: ref, payload: items };
}

function planChild(plan: ChildPlan, how: ChildOptions = {}): Child {
  const { detach, name } = how;
  if (!("definition" in plan)) {
    const document = documentOf(plan);
    if (!document.result && needsResult(how)) refusePlan();
    const call = { plan: document, is_detached: detach };
    return { name: name ?? (document.name || "plan"), call, args: planForDigest(document), outcome: callOutcome };
  }
  const { definition, params } = plan;
  const call = { definition, arguments: params, is_detached: detach };
  const outcome = (entry: Entry) => {
    const value = callOutcome(entry); // only the node knows the definition, so its lack of a result shows only now
    return value === undefined && needsResult(how) ? refusePlan() : value;
  };
  return { name: name ?? splitDefinition(definition).name, call, args: params, outcome };
}

function isPlan(target: unknown): target is ChildPlan {
  return target instanceof PlanSource || (isRecord(target) && ("steps" in target || "definition" in target));
}

function isArray(target: unknown): target is ChildArray<unknown> {
  return isRecord(target) && "items" in target;
}

const CHILD_OPTIONS = optionsOf<ChildOptions>()(["detach", "name", "result"]);
const CHILD_TASK_OPTIONS = joined(TASK_OPTIONS, CHILD_OPTIONS);
const CHILD_ARRAY_OPTIONS = joined(ARRAY_OPTIONS, CHILD_OPTIONS);
const ARRAY = optionsOf<ChildArray<unknown>>()(["task", "items"], { nested: { items: ITEMS } });
const DEFINITION = optionsOf<Exclude<ChildPlan, PlanLike>>()(["definition", "params"]);

/** The parameters of `ctx.call` for this first argument. */
export function childParameters(target: unknown): Parameter[] {
  if (isPlan(target)) return ["definition" in target ? DEFINITION : "plan", CHILD_OPTIONS];
  return isArray(target) ? [ARRAY, CHILD_ARRAY_OPTIONS] : ["target", "input", CHILD_TASK_OPTIONS];
}

/** The arguments of `ctx.call`. */
export type ChildArguments = [target: unknown, second?: unknown, how?: object];

/** The child that the arguments of `ctx.call` describe. */
export function childOf(target: unknown, second?: unknown, how: object = {}): Child {
  if (isPlan(target)) return planChild(target, second as ChildOptions);
  if (isArray(target)) return arrayChild(target, second as Options);
  const { detach, name, result: _, ...given } = how as Options;
  const task = refOf(target as Target<never, unknown>);
  const { input, output } = task.config;
  if (input) checkInput(input, second);
  const spec = taskSpec(task.type, second, optionsFor(task, given, { isChild: true }));
  return { ...taskChild(spec, second, { detach, name }), task, payload: second, output };
}
