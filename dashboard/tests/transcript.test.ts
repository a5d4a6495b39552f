import { expect, test } from "vitest";
import type { StreamItem } from "../src/api/schema_types";
import { costMax, stepsMax, Transcript } from "../src/messages/transcript";

/** An item of the try `try_id`, whose first letter names the step. Without a value, it is a discard. */
const item = (try_id: string, value?: string, more: Partial<StreamItem> = {}): StreamItem => ({
  id: "",
  kind: value ? "value" : "discard",
  value,
  try_id,
  step: { kind: "step", name: try_id[0], count: 1 },
  attempt: 1,
  try_number: 1,
  index: 0,
  time_at: "",
  ...more,
});

function transcriptOf(items: StreamItem[]): Transcript {
  const transcript = new Transcript();
  for (const one of items) {
    transcript.add(one);
    transcript.trim();
  }
  return transcript;
}

const shown = (items: StreamItem[]) =>
  transcriptOf(items).steps.map((one) => [one.step.name, one.pieces.join(""), one.retractedTries]);

test("strings run together, and every other value has a line of its own", () => {
  const values = ["1.50", '"a"', '"b"', '""', '{\n  "c": "d e"\n}', "null", '"f\\n"', "[]"];
  expect(shown(values.map((value) => item("a1", value)))).toEqual([["a", '1.50\nab\n{"c": "d e"}\nnull\nf\n[]\n', 0]]);
});

test("parallel steps stay apart, and a retry replaces its retracted try", () => {
  const items = [item("a1", '"old"'), item("b1", '"x"'), item("a1"), item("a2", '"new"'), item("b1", '"y"')];
  expect(shown(items)).toEqual([
    ["a", "new", 1],
    ["b", "xy", 0],
  ]);
});

test("a step whose name returns after a restart is shown in its own place", () => {
  const items = [
    item("a1", '"old"'),
    item("a1"),
    item("b1", '"x"'),
    item("a2", '"new"', { attempt: 2 }),
    item("b2", '"y"', { attempt: 2 }),
  ];
  expect(shown(items)).toEqual([
    ["a", "", 1],
    ["b", "x", 0],
    ["a", "new", 0],
    ["b", "y", 0],
  ]);
});

test("only the end of a long stream is kept, and a discard frees its room", () => {
  const long = Array.from({ length: 1_000 }, (_, index) => item("a1", `"${String(index).padStart(999)}"`, { index }));
  const [cut] = transcriptOf(long).steps;
  expect([cut.isCut, cut.pieces.length, cut.pieces.at(-1)?.trim()]).toEqual([true, costMax / 1_000, "999"]);
  expect(shown([...long, item("a1"), item("a2", '"x"'), item("a2", '"y"')])).toEqual([["a", "xy", 1]]);
  expect(transcriptOf(Array.from({ length: 1_000 }, (_, at) => item(`a${at}`, '""'))).steps.length).toBe(stepsMax);
  expect(shown([item("a1", '"x"'), item("b1", JSON.stringify("\n".repeat(30_000)))])).toEqual([
    ["b", "\n".repeat(30_000), 0],
  ]);
});
