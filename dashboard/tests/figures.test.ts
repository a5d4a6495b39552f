import { expect, test } from "vitest";
import { scan } from "../src/api/scan";
import { fitColumns } from "../src/parts/columns";
import { retentionText } from "../src/parts/retention";
import { changeText, trendOf } from "../src/runs/trend";
import { idOf, labelsOf } from "../src/search/terms";
import { percent } from "../src/task_types/figures";

test("a share is never rounded to none or all", () => {
  expect([0, 0.001, 2 / 3, 0.999, 1].map(percent)).toEqual(["0%", "<1%", "67%", ">99%", "100%"]);
});

test("a queue's general retention is shown only if an outcome uses it", () => {
  expect(retentionText(undefined, 0)).toBe("");
  expect(retentionText(undefined, 60_000)).toBe("1 m");
  expect(retentionText({ completed_ms: 1_000, failed_ms: 2_000, canceled_ms: 3_000 }, 60_000)).toBe(
    "completed 1 s, failed 2 s, canceled 3 s",
  );
});

test("a trend compares the newest runs with the older ones, and ignores outliers and noise", () => {
  expect(trendOf([])).toEqual({});
  expect(trendOf([100, 300])).toEqual({ median_ms: 200 });
  expect(trendOf([1_000, 1_000, 1_000, 1_500, 1_500, 1_500]).change).toBe(0.5);
  expect(trendOf([1_000, 1_000, 1_000, 1_100, 9_000, 1_100]).change).toBe(0);
  expect(trendOf([2, 2, 2, 20, 20, 20]).change).toBe(0);
  expect([0, 0.5, -0.25, 1.5, 29].map(changeText)).toEqual([
    "steady",
    "50% slower",
    "25% faster",
    "2.5× slower",
    "30× slower",
  ]);
});

test("a table leaves out extra columns from the right, and then narrows the rest", () => {
  const columns = [
    { width: "minmax(12rem, 2fr)" },
    { width: "6rem", isExtra: true },
    { width: "6rem", isExtra: true },
    { width: "8rem" },
  ];
  expect(fitColumns(columns, 40).columns).toEqual(columns);
  expect(fitColumns(columns, 30).template).toBe("minmax(12rem, 2fr) 6rem 8rem");
  expect(fitColumns(columns, 20).template).toBe("minmax(0, 2fr) 6.25rem");
});

test("search text is an id, labels, or neither", () => {
  expect(["PLAN-000000000000A", "000000000000a", "worker-0000000000001", "task-1", "ranker"].map(idOf)).toEqual([
    "task-000000000000a",
    "task-000000000000a",
    "worker-0000000000001",
    undefined,
    undefined,
  ]);
  expect(["a=1 b=two words c=", "url=x?y=1", "a b=1"].map(labelsOf)).toEqual([
    ["a=1", "b=two words", "c="],
    ["url=x?y=1"],
    [],
  ]);
});

test("a search goes on past empty pages, until it has enough or has seen everything", async () => {
  const pages = [[], ["a"], [], ["b"], ["c"]];
  const read = async (next = "0") => ({
    items: pages[Number(next)],
    next: next === "4" ? undefined : String(Number(next) + 1),
  });
  const { signal } = new AbortController();
  expect(await scan(read, 2, signal)).toEqual({ items: ["a", "b"], next: "4" });
  expect(await scan(read, 9, signal)).toEqual({ items: ["a", "b", "c"] });
});
