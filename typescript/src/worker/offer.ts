// What a worker offers when it registers. Nodes of earlier releases refuse some of it.
import { HiveError, hasCode, invalid } from "../base/errors.js";
import { hasEdition, isWorkflow, type TaskRef } from "../base/target.js";
import type * as Api from "../generated/api.js";

type Spec = Api.OpenSessionRequest;
type Open = (spec: Spec) => Promise<Api.Session>;

const WORKFLOW_FIELDS = /^(version|workflows)\b/;
const NEEDS_UPGRADE = "until all nodes run release 1.2.0 or later";

/** The features that let the node tell which signals and moves can have no effect. */
export function featuresOf(tasks: readonly TaskRef[]): string[] {
  const features = {
    declared_workflows: tasks.every((task) => hasEdition(task) || isWorkflow(task)),
    strict_calls: tasks.every(({ app }) => (app?.edition ?? 0) >= 2028),
  };
  return Object.entries(features).flatMap(([name, applies]) => (applies ? name : []));
}

/** From edition 2028, throws for a list or a pattern. Before that, the node warns of them. */
export function checkQueues({ queues }: Spec, edition: number): void {
  const odd = queues?.find((name) => /[,*]/.test(name));
  if (odd === undefined || edition < 2028) return;
  const nextStep = 'give each queue separately, as in ["mail", "default"]';
  throw invalid("queues", `cannot be a list or a pattern, got '${odd}'`, nextStep);
}

export class Offer {
  /** Whether the session lacks the worker's version or its workflows. */
  isReduced = false;
  #hasWarned = false;
  #isFirst = true;

  constructor(
    readonly whole: Spec,
    readonly warn: (text: string) => void,
  ) {}

  /** Registers with as much as the node takes. */
  async register(open: Open): Promise<Api.Session> {
    for (let spec = this.whole; ; ) {
      try {
        const session = await open(spec);
        this.#noteAccepted(spec);
        for (const text of this.#isFirst ? (session.warnings ?? []) : [])
          this.warn(`the worker may not get the tasks that it is meant for: ${text}`);
        this.#isFirst = false;
        return session;
      } catch (error) {
        spec = this.#afterRefusal(spec, error);
      }
    }
  }

  /** Offers everything again. After a refusal, the open session goes on. */
  async upgrade(open: Open): Promise<Api.Session | undefined> {
    const session = await open(this.whole).catch(() => undefined);
    if (session) this.#noteAccepted(this.whole);
    return session;
  }

  /** What to offer next. Throws if offering less cannot help. */
  #afterRefusal(spec: Spec, error: unknown): Spec {
    if (!hasCode(error, "invalid_argument", "failed_precondition")) throw error;
    const isUnknown = error.code === "invalid_argument";
    if (isUnknown && error.field === "supports_files" && spec.supports_files) {
      return { ...spec, supports_files: undefined };
    }
    if (isUnknown && error.field === "features" && spec.features) return { ...spec, features: undefined };
    // A node names the first field that it does not know, and `journal_level` precedes the other two.
    if (isUnknown && error.field === "journal_level" && spec.journal_level) {
      return { ...withoutWorkflows(spec), journal_level: undefined };
    }
    if (error.field.endsWith("is_guarded") && spec.workflows?.some(isGuarded)) {
      return without(spec, spec.workflows.filter(isGuarded));
    }
    if (!isUnknown && WORKFLOW_FIELDS.test(error.field) && (spec.version || spec.workflows)) {
      return withoutWorkflows(spec);
    }
    throw error;
  }

  #noteAccepted(spec: Spec): void {
    const { version, workflows = [] } = this.whole;
    const withheld = workflows.filter((workflow) => !spec.workflows?.includes(workflow));
    this.isReduced = spec.version !== version || withheld.length > 0;
    if (this.isReduced && !this.#hasWarned) {
      const [ofApps, others] = [withheld.filter(isGuarded), withheld.filter((workflow) => !isGuarded(workflow))];
      if (ofApps.length > 0) this.warn(lackOfEdition(spec, ofApps));
      if (others.length > 0) this.warn(`the worker takes no workflows ${NEEDS_UPGRADE}: ${typesOf(others).join(", ")}`);
      if (spec.version !== version) this.warn(`the worker pins no runs to its version ${NEEDS_UPGRADE}: ${version}`);
    }
    this.#hasWarned = this.isReduced;
  }
}

function isGuarded(workflow: Api.WorkflowType): boolean {
  return workflow.is_guarded === true;
}

function typesOf(workflows: Api.WorkflowType[]): (string | undefined)[] {
  return workflows.map(({ type }) => type);
}

function lackOfEdition({ name }: Spec, withheld: Api.WorkflowType[]): string {
  const effect = `the worker takes no ${typesOf(withheld).join(", ")} tasks until all nodes run release 1.3.0 or later`;
  return `the cluster does not support edition 2027 yet name=${name}: ${effect}`;
}

/** Throws if no type is left, because an empty list would stand for all types. */
function without(spec: Spec, withheld: Api.WorkflowType[]): Spec {
  const dropped = new Set(typesOf(withheld));
  const task_types = spec.task_types?.filter((type) => !dropped.has(type));
  const workflows = spec.workflows?.filter(({ type }) => !dropped.has(type));
  if (task_types?.length) return { ...spec, task_types, workflows: workflows?.length ? workflows : undefined };
  if (withheld.some(isGuarded)) throw new HiveError("unavailable", lackOfEdition(spec, withheld));
  throw new HiveError("unavailable", `it has only workflows, which wait ${NEEDS_UPGRADE}`);
}

function withoutWorkflows(spec: Spec): Spec {
  return { ...without(spec, spec.workflows ?? []), version: undefined };
}
