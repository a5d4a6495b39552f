import { expect, test } from "vitest";
import { type Answer, withAdvice, withoutKey } from "../src/reports/advice.js";

const failed = { message: "no", is_retryable: true, retry_after_ms: 5, error: { type: "E" } };

test.each<[object, string, string, object]>([
  [{ completed: {} }, "resource_exhausted", "", { action: "send_again" }],
  [{ record: {} }, "resource_exhausted", "journal", { action: "fail_attempt", is_retryable: false }],
  [{ progress: {} }, "failed_precondition", "attempt", { action: "stop_attempt" }],
  [{ started: {} }, "internal", "", { action: "drop" }],
  [{ record: { step: { outcome: "completed" } } }, "invalid_argument", "record.step.value", { action: "fail_step" }],
  [{ record: { step: { outcome: "failed" } } }, "invalid_argument", "journal", { action: "fail_attempt" }],
  [{ failed }, "invalid_argument", "failed.error", { action: "send_without", omit: "error" }],
  [{ failed }, "invalid_argument", "failed.files[0]", { action: "fail_attempt", is_retryable: true }],
  [{ completed: {} }, "invalid_argument", "completed.files[0].file", { action: "fail_attempt", is_retryable: true }],
  [{ completed: {} }, "invalid_argument", "completed.result", { action: "fail_attempt", is_retryable: false }],
])("without advice, %j that is refused as %s at %j leads to %j", (report, code, field, advice) => {
  const answer = { status: { code, field, message: "why" } } as Answer;
  expect(withAdvice(answer, { text: JSON.stringify(report) }).advice).toMatchObject(advice);
});

test("the node's advice comes before the fallback", () => {
  const answer = { status: { code: "not_found" }, advice: { action: "drop" } } as Answer;
  expect(withAdvice(answer, { text: "{}" }).advice).toEqual({ action: "drop" });
});

test("a failure that is sent without one key keeps the others", () => {
  const { error: _, ...rest } = failed;
  expect(JSON.parse(withoutKey(JSON.stringify({ attempt: 1, failed }), "error"))).toEqual({ attempt: 1, failed: rest });
});
