// What release 2.0 has deleted fails at its declaration, with its upgrade step.
import { Hive, PlanBuilder, task, workflow } from "hive-orchestration";
import { expect, test } from "vitest";
import { appNamed } from "./declared.js";

const app = appNamed("shop");

/** Matches the error for this name, whose upgrade step has these words. */
function deleted(field: string, step: string) {
  const message = expect.stringMatching(/was deleted in release 2\.0; .*; see docs\/upgrade\/2\.0\.md$/);
  return expect.objectContaining({ code: "invalid_argument", field, message, nextStep: expect.stringContaining(step) });
}

test("a function outside an app is refused", () => {
  // @ts-expect-error
  expect(() => task("ship", () => {})).toThrow(deleted("task()", "app.task(name, { prefix: false }"));
  // @ts-expect-error
  expect(() => workflow("order", () => {})).toThrow(deleted("workflow()", "app.workflow(name, { prefix: false }"));
});

test("edition 2028 changes nothing, and any other is refused", () => {
  const [named, plain] = [new Hive("shop", { edition: 2028 }), new Hive("shop")].map((one) => {
    const plan = one.plan("day");
    plan.call(one.task<number>("ship"), 1, { unique: { key: "7", lasting: "waiting" } });
    return plan.document();
  });
  expect(named).toEqual(plain);
  expect(plain?.steps?.[0]?.task).toMatchObject({ retry: { fallback_attempts: 10 }, unique: { is_serial: true } });
  for (const edition of [2027, 2030, "2028", null] as const) {
    // @ts-expect-error
    expect(() => new Hive("shop", { edition })).toThrow(deleted("edition", "remove it"));
  }
});

test("a workflow refuses the options that made it less safe", () => {
  // @ts-expect-error
  expect(() => app.workflow("a", { structured: false })).toThrow(deleted("structured", "ctx.undo"));
  // @ts-expect-error
  expect(() => app.workflow("a", { onBug: "fail" })).toThrow(deleted("onBug", "parks"));
  // @ts-expect-error
  expect(() => app.workflow("a", { onChange: "warn" })).toThrow(deleted('onChange: "warn"', "ctx.changed"));
});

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
