// Adds the sources of uncached handlers to the keys of the cached steps after them.
// A step without declared outputs may leave its work anywhere, but only a cached step can carry a source hash. So that
// hash has the form OWN+NEEDS, and the node compares only OWN with the worker's.
import { createHash } from "node:crypto";
import type * as Api from "../generated/api.js";

export interface StepSource {
  /** The hash of an uncached step's handler. */
  hash?: string;
  /** The step whose whole result is this array's items. It stays out of their keys. */
  lister?: string;
}

type Steps = ReadonlyMap<string, Api.PlanStepSpec>;

/** Empty if all hashes are. */
function combine(hashes: readonly (string | undefined)[]): string {
  const text = hashes.filter(Boolean).join(" ");
  return text && createHash("sha256").update(text).digest("hex").slice(0, 32);
}

/** The digest that each step passes to later ones. A step may name a need that was added after it. */
function digestsPassedOn(steps: Steps, sources: ReadonlyMap<string, StepSource>): Map<string, string> {
  const digests = new Map<string, string>();
  const opened = new Set<string>();
  const pending = [...steps.keys()];
  for (let name = pending.pop(); name !== undefined; name = pending.pop()) {
    const { needs = [], task } = steps.get(name) ?? {};
    if (digests.has(name) || task?.outputs?.length) continue;
    if (opened.has(name)) {
      digests.set(name, combine([sources.get(name)?.hash, ...needs.map((need) => digests.get(need))]));
    } else {
      opened.add(name);
      for (const next of [name, ...needs]) pending.push(next);
    }
  }
  return digests;
}

function withDigest(step: Api.PlanStepSpec, digest: string): Api.PlanStepSpec {
  const inner = step.sub_plan?.document;
  if (inner) {
    const document = { ...inner, steps: inner.steps?.map((one) => withDigest(one, digest)) };
    return { ...step, sub_plan: { ...step.sub_plan, document } };
  }
  if (!step.task?.cache) return step;
  const [own, earlier] = (step.task.cache.source_hash ?? "").split("+");
  const cache = { ...step.task.cache, source_hash: `${own}+${combine([earlier, digest])}` };
  return { ...step, task: { ...step.task, cache } };
}

/** The steps for a plan's document. Both maps are by step name. */
export function withNeedSources(steps: Steps, sources: ReadonlyMap<string, StepSource>): Api.PlanStepSpec[] {
  let digests: Map<string, string> | undefined;
  return [...steps].map(([name, step]) => {
    if (!step.task?.cache && !step.sub_plan) return step;
    digests ??= digestsPassedOn(steps, sources);
    const needs = (step.needs ?? []).filter((need) => need !== sources.get(name)?.lister);
    const digest = combine(needs.map((need) => digests?.get(need)));
    return digest ? withDigest(step, digest) : step;
  });
}
