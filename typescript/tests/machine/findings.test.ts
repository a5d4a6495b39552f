import { expect, test } from "vitest";
import { Machine } from "../../src/durable/machine/core.js";
import { appPolicy } from "./app_policy.js";

test("many warnings of one kind do not hide one of another", () => {
  const machine = new Machine({}, appPolicy(), 0);
  for (const kind of [...Array(30).fill("arguments"), "outside"]) machine.found({ kind, message: "", isBug: false });
  const kinds = machine.actions.take(100).map((action) => action.type === "found" && action.finding.kind);
  expect(kinds).toEqual([...Array(20).fill("arguments"), "outside"]);
});
