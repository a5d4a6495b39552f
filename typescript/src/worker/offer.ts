// What a worker offers when it registers. Nodes of earlier releases refuse some of it.
import { HiveError, hasCode } from "../base/errors.js";
import type * as Api from "../generated/api.js";

type Spec = Api.OpenSessionRequest;
type Open = (spec: Spec) => Promise<Api.Session>;

const WORKFLOW_FIELDS = /^(version|workflows)\b/;
const NEEDS_UPGRADE = "until all nodes run release 1.2.0 or later";

export class Offer {
  /** Whether the session lacks the worker's version or its workflows. */
  isReduced = false;
  #hasWarned = false;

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
    if (!isUnknown && WORKFLOW_FIELDS.test(error.field) && (spec.version || spec.workflows)) {
      return withoutWorkflows(spec);
    }
    throw error;
  }

  #noteAccepted(spec: Spec): void {
    const { version, workflows } = this.whole;
    this.isReduced = spec.version !== version || spec.workflows !== workflows;
    if (this.isReduced && !this.#hasWarned) {
      if (workflows) this.warn(`the worker takes no workflows ${NEEDS_UPGRADE}: ${typesOf(workflows).join(", ")}`);
      if (version) this.warn(`the worker pins no runs to its version ${NEEDS_UPGRADE}: ${version}`);
    }
    this.#hasWarned = this.isReduced;
  }
}

function typesOf(workflows: Spec["workflows"] = []): (string | undefined)[] {
  return workflows.map(({ type }) => type);
}

function withoutWorkflows(spec: Spec): Spec {
  const dropped = new Set(typesOf(spec.workflows));
  const task_types = spec.task_types?.filter((type) => !dropped.has(type));
  // An empty list would stand for all types.
  if (!task_types?.length) throw new HiveError("unavailable", `it has only workflows, which wait ${NEEDS_UPGRADE}`);
  return { ...spec, task_types, version: undefined, workflows: undefined };
}
