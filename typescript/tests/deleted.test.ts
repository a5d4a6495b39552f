// What release 2.0 has deleted fails at its declaration, with its upgrade step.
import { PlanBuilder } from "hive-orchestration";
import { expect, test } from "vitest";
import { appNamed } from "./declared.js";

const app = appNamed("shop");

/** Matches the error for this name, whose upgrade step has these words. */
function deleted(field: string, step: string) {
  const message = expect.stringMatching(/was deleted in release 2\.0; .*; see docs\/upgrade\/2\.0\.md$/);
  return expect.objectContaining({ code: "invalid_argument", field, message, nextStep: expect.stringContaining(step) });
}

test.each(["strict", "is_strict", "has_guarded_steps", "has_hermetic_cache", "has_guarded_inputs"])(
  "a plan refuses the flag %s",
  (flag) => {
    expect(() => app.plan("day", { [flag]: false })).toThrow(deleted(flag, "remove it"));
    expect(() => new PlanBuilder("day", { [flag]: true })).toThrow(deleted(flag, "remove it"));
  },
);

test("the constructor gives the same plan as an app", () => {
  const double = app.task("double", (value: number) => value * 2);
  const [ofApp, own] = [app.plan("day"), new PlanBuilder("day")].map((plan) => {
    plan.call(double, 1, { cache: true });
    plan.call("clean", undefined, { isFinally: true });
    return plan.document();
  });
  expect(own).toEqual(ofApp);
  expect(own).toMatchObject({ is_strict: true, has_guarded_inputs: true, steps: [{}, { fails_plan: true }] });
});
