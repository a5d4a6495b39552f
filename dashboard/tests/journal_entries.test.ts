import { expect, test } from "vitest";
import type { JournalEntry } from "../src/api/workflow_types";
import { remarksOn } from "../src/journal/entries";

const remarks = (name: string, count: number, fields: Partial<JournalEntry>): string[] =>
  remarksOn({ key: { kind: "step", name, count }, ...fields } as JournalEntry).map((one) => one.short);

test("a guard's first marker shows which branch the run took", () => {
  expect(remarks("tax", 1, { is_marker: true })).toEqual(["took the new branch"]);
  expect(remarks("tax", 1, { is_marker: true, is_inserted: true })).toEqual(["kept the old branch"]);
});

test.each([false, true])("a repeated guard names no branch (inserted: %s)", (is_inserted) => {
  expect(remarks("tax", 2, { is_marker: true, is_inserted })).toEqual([]);
});

test.each([false, true])("a marker of recorded values is not shown as a guard (inserted: %s)", (is_inserted) => {
  for (const count of [1, 2])
    expect(remarks("ctx.seen:defaults", count, { is_marker: true, is_memo: true, is_inserted })).toEqual([
      "kept for replays",
    ]);
});

test("a step is not taken for a marker because of its name", () => {
  expect(remarks("ctx.seen:defaults", 1, { is_inserted: true })).toEqual(["inserted"]);
});
