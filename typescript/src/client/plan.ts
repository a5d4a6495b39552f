// What a client needs of plans: their documents, the references to their steps, and the names of definitions.
import { checkMethods, takes } from "../base/arguments.js";
import { invalid } from "../base/errors.js";
import { RESULT_OF, VALUES_OF } from "../base/markers.js";
import type { Schema } from "../base/values.js";
import type * as Api from "../generated/api.js";

declare const resultType: unique symbol;

/** A step of a plan. In the input of a later step it stands for its result, and makes that step wait for it. */
export class StepRef<Result = unknown> {
  /** @hidden */
  declare readonly [resultType]: Result;
  readonly #isArray: boolean;
  readonly #path: readonly (string | number)[];

  constructor(
    /** Identifies the step in its plan, as in `needs` and in the expression `steps.NAME`. */
    readonly name: string,
    /** The output schema of the step's function, if any. `result({ step })` on the plan's handle parses with it. */
    readonly output?: Schema,
    isArray = false,
    path: readonly (string | number)[] = [],
  ) {
    this.#isArray = isArray;
    this.#path = path;
  }

  /** For a step that takes the items of `array`: the result of the matching item. */
  static earlierItemOf(array: unknown): StepRef {
    if (array instanceof StepRef && array.#isArray && array.#path.length === 0) return new StepRef(array.name);
    throw invalid("arrays", "must be a whole array step, or an object of such steps");
  }

  /** The name of the step whose whole result `value` stands for. */
  static wholeStepOf(value: unknown): string | undefined {
    return value instanceof StepRef && value.#path.length === 0 ? value.name : undefined;
  }

  /** A part of the result. */
  get<Key extends keyof Result & (string | number)>(key: Key): StepRef<Result[Key]> {
    return new StepRef(this.name, this.output, this.#isArray, [...this.#path, key]);
  }

  /** The part of the step's whole result that this stands for. */
  partOf(result: unknown): unknown {
    return this.#path.reduce((value, key) => (value as Record<string, unknown> | undefined)?.[key], result);
  }

  /** The same reference as a template, which the node evaluates. */
  get template(): string {
    const value = this.#isArray ? "results.map(r, r == null ? null : r.json)" : "json";
    const path = this.#path.map((key) => `[${JSON.stringify(key)}]`).join("");
    return `\${{ steps[${JSON.stringify(this.name)}].${value}${path} }}`;
  }

  /** The marker that stands in a later step's payload, until that step gets the result in its place. */
  toJSON(): object {
    return { [this.#isArray ? VALUES_OF : RESULT_OF]: this.name, path: this.#path.length > 0 ? this.#path : undefined };
  }
}

/** The base class of `PlanBuilder`, which belongs to a higher layer. */
export abstract class PlanSource {
  abstract document(): Api.PlanDocument;
}

/** A builder, or a document in the API's form. */
export type PlanLike = PlanSource | Api.PlanDocument;

export function documentOf(plan: PlanLike): Api.PlanDocument {
  return plan instanceof PlanSource ? plan.document() : plan;
}

/** The parts of `NAME` or `NAME@VERSION`. */
export function splitDefinition(definition: string): { name: string; version?: number } {
  const [, name, version] = /^([^@]+)(?:@([1-9]\d*))?$/.exec(definition) ?? [];
  if (!name) throw invalid("definition", `must be NAME or NAME@VERSION, got ${JSON.stringify(definition)}`);
  return { name, version: version ? Number(version) : undefined };
}

checkMethods("step", StepRef, {
  get: takes("key"),
  partOf: takes("result"),
  toJSON: takes(),
});
