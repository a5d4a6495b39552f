// The options of a task, and their form in the API.
import { randomBytes } from "node:crypto";
import { type OptionSet, optionsOf, refuseUnknown } from "./arguments.js";
import { type Duration, type DurationText, milliseconds } from "./duration.js";
import { invalid } from "./errors.js";
import type * as Api from "../generated/api.js";
import { consoleLogger, warnOnce } from "./logger.js";
import { type Retention, retentionSpec } from "./retention.js";
import { encode, type FileRef } from "./values.js";

/** How often a failed task or step is tried, and the exponential backoff between its attempts. */
export interface RetryOptions {
  /** Attempts in all. Default: that of the queue, or else 10, but 3 if a client submits a type's name. */
  maxAttempts?: number;
  /** The pause before the first retry. Default: 1 s. */
  backoff?: Duration;
  /** The factor by which the pause grows with each retry, from 1 to 100. Default: 2. */
  backoffMultiplier?: number;
  /** The longest pause between two attempts. Default: 1 minute. */
  backoffMax?: Duration;
  /** The part of a pause that may be taken off at random, from 0 to 1. Default: 0. */
  backoffJitter?: number;
}

/** Amounts by name, such as `{ cpus: 0.5, memory: "4GiB" }`. */
export type Amounts = Record<string, number | string>;

/** A file or folder that a task leaves in `ctx.folder`. With `always`, it is also stored after a failure. */
type Output = ({ path: string; glob?: never } | { glob: string; path?: never }) & {
  optional?: boolean;
  always?: boolean;
};

type InputFiles = Record<string, FileRef | string | {
  /** The absolute path or the URL of an input that stays outside the file store. Only for a plan's commands. */
  external: string;
  /**
   * How the cache notices a change: by `"metadata"`, such as size and time, or by a hash of the `"content"`, which
   * every run reads in full. Default: `"metadata"`.
   */
  fingerprint?: Api.Fingerprint;
}> | readonly string[];

/** Lets a program read and extend `files` by path, without first ruling out the forms that only plans use. */
// biome-ignore lint/suspicious/noExplicitAny: a list fits no other index signature
type ByPath = Record<string, any>;

/**
 * When, where and how often a task runs. Declare these with a function as its defaults, or pass them to one call. An
 * unknown option throws `invalid_argument`.
 */
export interface TaskOptions extends RetryOptions {
  /** A text of up to 256 bytes that lists and the dashboard show for the task. */
  title?: string;
  /** A longer note for people, which is stored with the task. It does not affect how the task runs. */
  description?: string;
  /** Higher goes first. Default: 0. */
  priority?: number;
  /** The queue to wait in. Its limits apply, and so do its defaults for retries and timeouts. Default: `"default"`. */
  queue?: string;
  /**
   * Up to 32 pairs by which to find the task, as in `listTasks({ label: "user=7" })`. A value has at most 256 bytes.
   * The handler reads them in `ctx.labels`.
   */
  labels?: Record<string, string>;
  /** Start no sooner than this long after the creation. */
  delay?: Duration;
  /** Start no sooner than this time. */
  startAt?: Date;
  /** The longest wait for a worker, per attempt. */
  queueTimeout?: Duration;
  /** The longest run time of one attempt. */
  runTimeout?: Duration;
  /** The longest time from the creation to the end. */
  totalTimeout?: Duration;
  /**
   * How long the finished task is kept, such as `"1d"` or `{ completed: "1h", failed: "30d" }`. After that, its result
   * is gone and its keys are free. A step is kept as long as its plan. Default: that of the queue, or else of the node.
   */
  retention?: DurationText | Retention;
  /** The same key creates the task only once. Default: a new key, which makes the client's own retries safe. */
  idempotencyKey?: string;
  /** Only one unfinished task has this key at a time. By default, creating another returns that one. */
  unique?: string | Api.Unique;
  /** Concurrency and rate limits, each as `"name"`, `"name=units"`, `"name:key"` or `{ name, key, units }`. */
  limits?: readonly (string | Api.LimitUse)[];
  /** Tasks with different keys, such as tenants, take turns. */
  fairKey?: string;
  /** The share of `fairKey`, from 1 to 1,000: a weight of 2 gets twice the time. Ignored without a key. Default: 1. */
  fairWeight?: number;
  /** Up to 32 names that a worker must all have in its `capabilities`. The task waits until there is such a worker. */
  requiredCapabilities?: readonly string[];
  /** Labels that the worker must have. */
  workerSelector?: Record<string, string>;
  /** Labels of the workers to choose first. */
  prefer?: Record<string, string>;
  /** What the task holds on its worker while it runs. */
  resources?: Amounts;
  /** Alternatives that add to `resources`. The task gets the first that has room. */
  resourceVariants?: readonly Amounts[];
  /**
   * What to put into `ctx.folder`, by path. In a plan, a string is a template that gives the file, and the files of a
   * list of templates keep their names. `external` gives a command a link to an absolute path on a shared disk.
   */
  files?: InputFiles & ByPath;
  /** Paths in `ctx.folder` to store after the task, by name. A `glob` gives a folder of its matches. */
  outputs?: Record<string, string | Output>;
  /** The content type of a payload that is not JSON. */
  contentType?: string;
  /** A W3C trace context, such as `ctx.traceParent`. Default: OpenTelemetry's active span. */
  traceParent?: string;
}

/** The options of `submitArray` and `plan.map`: those of a task, and how many items may run at a time or fail. */
export interface ArrayOptions extends TaskOptions {
  /** How many items run at a time. Default: any number. */
  maxParallel?: number;
  /** How many items may fail without failing the array. Default: none. */
  maxFailures?: number | `${number}%`;
  /** Names the items: a field of each item, or a template that reads `item`. */
  nameBy?: string;
}

/** A list of items, the integers of a range with both ends, or every combination of some lists. */
export type Items<Item> =
  | readonly Item[]
  | (number extends Item
      ? {
          /** The lowest integer. Each integer of the range is the input of one task. */
          first: number;
          /** The highest integer, which is included. */
          last: number;
        }
      : never)
  | {
      /** A list of values for each field of the input. `{ size: [1, 2], mode: ["a", "b"] }` gives four items. */
      axes: { [Key in keyof Item]: readonly Item[Key][] };
    };

export const RETRY_OPTIONS = optionsOf<RetryOptions>()(
  ["maxAttempts", "backoff", "backoffMultiplier", "backoffMax", "backoffJitter"],
);
const OUTPUT_OPTIONS = optionsOf<Output>()(["path", "glob", "optional", "always"], { hasOtherForms: true });
export const TASK_OPTIONS = optionsOf<TaskOptions>()(
  [
    ...RETRY_OPTIONS.names, "title", "description", "priority", "queue", "labels", "delay", "startAt", "queueTimeout",
    "runTimeout", "totalTimeout", "idempotencyKey", "unique", "limits", "fairKey", "fairWeight", "requiredCapabilities",
    "workerSelector", "prefer", "resources", "resourceVariants", "files", "outputs", "contentType", "traceParent",
    "retention",
  ],
  { maps: { outputs: OUTPUT_OPTIONS } },
);
export const ARRAY_OPTIONS = optionsOf<ArrayOptions>()(
  [...TASK_OPTIONS.names, "maxParallel", "maxFailures", "nameBy"],
  TASK_OPTIONS,
);
/** A range has no `step`. Ignoring one would run the items in between. */
export const ITEMS: OptionSet = {
  names: ["first", "last", "axes", "itemsOf"],
  hasOtherForms: true,
  advice: "pass the items as an array",
};

/** The attempts of a task for which neither it nor its queue sets any. It is a symbol, as no program sets it. */
export const FALLBACK_ATTEMPTS = Symbol("hive.fallbackAttempts");
export type SentOptions = TaskOptions & { [FALLBACK_ATTEMPTS]?: number };

/** The fields, unless all are undefined. */
export function ifAny<Fields extends object>(fields: Fields): Fields | undefined {
  return Object.values(fields).some((value) => value !== undefined) ? fields : undefined;
}

function permille(value: number | undefined): number | undefined {
  return value === undefined ? undefined : Math.round(value * 1000);
}

/** The retry policy, and the other options. */
export function splitRetry<Options extends RetryOptions>(options: Options) {
  const { maxAttempts, backoff, backoffMultiplier, backoffMax, backoffJitter, ...rest } = options;
  const retry: Api.RetryPolicy | undefined = ifAny({
    max_attempts: maxAttempts,
    backoff_initial_ms: milliseconds(backoff, "backoff"),
    backoff_multiplier_permille: permille(backoffMultiplier),
    backoff_max_ms: milliseconds(backoffMax, "backoffMax"),
    jitter_permille: permille(backoffJitter),
  });
  return [retry, rest] as const;
}

export type TimeoutOptions = Pick<TaskOptions, "queueTimeout" | "runTimeout" | "totalTimeout">;

/** The timeouts of a task or queue as the API takes them. */
export function timeoutsOf({ queueTimeout, runTimeout, totalTimeout }: TimeoutOptions): Api.TaskSpec["timeouts"] {
  return ifAny({
    queue_ms: milliseconds(queueTimeout, "queueTimeout"),
    run_ms: milliseconds(runTimeout, "runTimeout"),
    total_ms: milliseconds(totalTimeout, "totalTimeout"),
  });
}

/** Amounts and lists of items as the API takes them. The node checks the texts. */
export function amountTexts(amounts: Record<string, number | string | readonly (number | string)[]>) {
  const textOf = (name: string, amount: number | string | readonly (number | string)[]) => {
    if (typeof amount !== "number") return typeof amount === "string" ? amount : `[${amount.join(",")}]`;
    if (amount !== 0 && !(amount >= 0.0001)) throw invalid(`resources.${name}`, "must be at least 0.0001");
    return String(Number(amount.toFixed(4)));
  };
  return Object.fromEntries(Object.entries(amounts).map(([name, amount]) => [name, textOf(name, amount)]));
}

/** What the digest of a child plan covers in place of an object, such as release 1.2.0's form of `"name=units"`. */
export const digestForms = new WeakMap<object, unknown>();

/** After a colon, `=` is part of the key, as in Base64. */
export function limitUse(limit: string | Api.LimitUse): Api.LimitUse {
  if (typeof limit !== "string") return limit;
  const [, counted, units] = /^([^:]+)=(0*[1-9]\d*)$/.exec(limit) ?? [];
  if (counted) {
    const use = { name: counted, key: "", units: Number(units) };
    digestForms.set(use, { name: limit, key: "" });
    return use;
  }
  const [name = "", ...key] = limit.split(":");
  if (name.includes("=")) {
    const advice = 'for units, write "name=2" or { name, key, units }';
    warnOnce(consoleLogger, `limits: all of ${JSON.stringify(name)} is taken as the name of a limit; ${advice}`);
  }
  return { name, key: key.join(":") };
}

export function timeText(time: Date, field: string): string {
  if (!(time instanceof Date) || Number.isNaN(time.getTime())) throw invalid(field, "must be a valid Date");
  return time.toISOString();
}

function inputFiles(files: InputFiles): Api.FileInput[] {
  return Object.entries(files).map(([path, file]) => {
    if (typeof file === "string") return { ...(Array.isArray(files) ? { keeps_name: true } : { path }), source: file };
    return "external" in file ? { ...file, path } : { path, file: { tree: file.$file, bytes: file.bytes } };
  });
}

function outputSpecs(outputs: NonNullable<TaskOptions["outputs"]>): Api.OutputSpec[] {
  return Object.entries(outputs).map(([name, output]) => {
    if (typeof output === "string") return { name, path: output };
    if (output.path && output.glob) throw invalid(`outputs.${name}`, "cannot have both path and glob");
    const place = output.glob === undefined ? { path: output.path } : { path: output.glob, is_glob: true };
    return { name, ...place, is_optional: output.optional, is_always: output.always };
  });
}

type SetByTheNode = "plan_id" | "step_index" | "made_for" | `${"required" | "preferred"}_worker_id` | "checked_inputs";
type SetByCallers = "type" | "payload" | "files" | "fan_out" | "cache" | "context_labels" | "keeps_merged_key";
type WithoutOption = "stage" | "annotations" | "trace_state" | "type_module" | "worker_features";
/** Every other field is required, so the compiler reports a new field of the schema that has no option. */
type OptionFields = {
  [Field in Exclude<keyof Api.TaskSpec, SetByTheNode | SetByCallers | WithoutOption>]: Api.TaskSpec[Field];
};

function optionFields(options: TaskOptions): OptionFields {
  refuseUnknown(options, TASK_OPTIONS);
  const [retry, others] = splitRetry(options);
  const { title, description, priority, queue, labels, delay, startAt, idempotencyKey, unique } = others;
  const { limits, fairKey, fairWeight, traceParent } = others;
  const { requiredCapabilities, workerSelector, prefer, resources, resourceVariants } = others;
  const { files, outputs, contentType, retention } = others;
  return {
    title,
    description,
    priority,
    queue,
    labels,
    retry,
    prefer,
    delay_ms: milliseconds(delay, "delay"),
    not_before_at: startAt && timeText(startAt, "startAt"),
    timeouts: timeoutsOf(others),
    retention: retention === undefined ? undefined : retentionSpec(retention),
    idempotency_key: idempotencyKey,
    unique: typeof unique === "string" ? { key: unique } : unique,
    limits: limits?.map(limitUse),
    fairness: fairKey === undefined ? undefined : { key: fairKey, weight: fairWeight },
    required_capabilities: requiredCapabilities?.slice(),
    worker_selector: workerSelector,
    resources: resources && amountTexts(resources),
    resource_variants: resourceVariants?.map((variant) => ({ resources: amountTexts(variant) })),
    input_files: files && inputFiles(files),
    outputs: outputs && outputSpecs(outputs),
    content_type: contentType,
    trace_parent: traceParent,
  };
}

/** A task as the API takes it, with a snapshot of its payload. */
export function taskSpec(type: string, payload: unknown, options: SentOptions): Api.TaskSpec {
  const content = encode(payload, "payload");
  const spec: Api.TaskSpec = Object.keys(options).length > 0 ? optionFields(options) : {};
  if (options[FALLBACK_ATTEMPTS]) spec.retry = { ...spec.retry, fallback_attempts: options[FALLBACK_ATTEMPTS] };
  spec.type = type;
  spec.payload = content.value;
  spec.content_type ??= content.contentType;
  spec.files = content.files;
  return spec;
}

/** The same for an array. In a plan, `items` can be a template that gives the list, or `{ itemsOf }`. */
export function arraySpec(type: string, payload: unknown, items: unknown, options: ArrayOptions): Api.TaskSpec {
  const { maxParallel, maxFailures, nameBy, ...others } = options;
  const spec = taskSpec(type, payload, others);
  const snapshot = (list: unknown) => {
    const { value, files = [] } = encode(list, "items");
    if (files.length > 0) spec.files = [...(spec.files ?? []), ...files];
    return value;
  };
  const fanOut: Api.FanOut = { max_parallel: maxParallel, name_by: nameBy };
  const { axes, first, last } = Object(items) as { axes?: object; first?: number; last?: number };
  const { itemsOf } = Object(items) as { itemsOf?: string[] };
  if (Array.isArray(items) || typeof items === "string") fanOut.items = snapshot(items);
  else if (itemsOf) fanOut.items_of = itemsOf;
  else if (axes) fanOut.axes = Object.entries(axes).map(([name, values]) => ({ name, values: snapshot(values) }));
  else if (first !== undefined && last !== undefined) Object.assign(fanOut, { range_first: first, range_last: last });
  else throw invalid("items", "must be an array, { first, last } or { axes }");
  if (typeof maxFailures !== "string") fanOut.max_failures = maxFailures;
  else if (/^\d+%$/.test(maxFailures)) fanOut.max_failures_percent = Number.parseInt(maxFailures, 10);
  else throw invalid("maxFailures", `must be a number, or a whole percentage such as "5%", got ${maxFailures}`);
  spec.fan_out = fanOut;
  return spec;
}

let keyPrefix = "";
let keyCount = 0;

/** A new idempotency key. With one, a call whose response was lost can be repeated and still takes effect once. */
export function newKey(): string {
  keyPrefix ||= randomBytes(10).toString("hex");
  return `${keyPrefix}-${keyCount++}`;
}
