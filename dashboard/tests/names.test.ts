// Names, ticks, times and explanations, without a browser.
import { expect, test } from "vitest";
import { chooseUtc, parseDateTime } from "../src/parts/clock";
import { shortArguments } from "../src/parts/names";
import { roundTicks } from "../src/parts/ticks";
import { scheduleDraftOf, scheduleSpecOf } from "../src/schedules/draft";
import { withoutCommands } from "../src/task/advice";

test.each([
  [undefined, ""],
  ['{"b":1.50,"1":12345678901234567890}', "b=1.50, 1=12345678901234567890"],
  ['{"args":[7,"a"],"kwargs":{"fast":true},"backend":"default"}', '7, "a", fast=true'],
  ['{"args":[7],"enqueued_at":"2027"}', "7"],
  ['{"kwargs":{"a":1},"enqueued_at":"2027"}', "a=1"],
  ['{"enqueued_at":"2027"}', ""],
  ['{"backend":"s3"}', 'backend="s3"'],
  ['{"tool":"ls","args":["-l"]}', 'tool="ls", args=["-l"]'],
  ['{"user":{"password":"x"},"max_tokens":5}', "user={password=…}, max_tokens=5"],
  ['{"a":"postgres://u:p@ss@h/db","b":"http://h:80/a@b"}', 'a="postgres://u:…@h/db", b="http://h:80/a@b"'],
  ["[[[1]],[]]", "[[[…]], []]"],
  [`"${"😀".repeat(41)}"`, `"${"😀".repeat(39)}…"`],
])("the arguments %s are shortened to %s", (json, short) => expect(shortArguments(json)).toBe(short));

test("ticks are round, and fewer on a narrow axis", () => {
  expect(roundTicks(4_370, 400)).toEqual([0, 1_000, 2_000, 3_000, 4_000]);
  expect(roundTicks(4_370, 190)).toEqual([0, 2_000, 4_000]);
  expect(roundTicks(2_500_000, 190)).toEqual([0, 900_000, 1_800_000]);
  expect(roundTicks(1, 0)).toEqual([0, 1]);
});

test("a typed time may have an offset, and must exist", () => {
  chooseUtc(true);
  for (const text of ["2027-03-28", "2027-03-28 02:00 +02:00", "2027-03-28 00:00:00 UTC"])
    expect(parseDateTime("From", text)).toBe("2027-03-28T00:00:00.000Z");
  for (const text of ["", "2027-02-30", "3/4/2027", "2027-03-28 25:00"])
    expect(() => parseDateTime("From", text)).toThrow("From: enter a date");
});

test("an explanation loses the node's command, but not the user's text", () => {
  const wait = "It waits for approval 'a': Did you run hivectl backup; is it done";
  expect(withoutCommands(`${wait}; answer it with hivectl task approve task-0008000000001 a.`)).toBe(`${wait}.`);
  expect(
    withoutCommands(
      "Approve it with hivectl plan approve task-0008000000001 task-0008000000002, or add --reject to reject it.",
    ),
  ).toBe("");
  const resolve = "hivectl task resolve task-0008000000001 --step pay#1";
  expect(withoutCommands(`Record its result with ${resolve} --result JSON.`)).toBe(
    "Record its result with “Resolve the step”.",
  );
  expect(withoutCommands(`To give it up, run ${resolve} --fail MESSAGE.`)).toBe(
    "To give it up, use “Resolve the step” in the journal.",
  );
});

test("an edit drops only the hidden fields that belong to a replaced value", () => {
  const edited = (spec: object, change: object) =>
    JSON.parse(scheduleSpecOf({ ...scheduleDraftOf(JSON.stringify(spec)), ...change }, JSON.stringify(spec)));
  const definition = { name: "d", version: 2, arguments: { a: 7, b: 8 }, number_spellings: { a: "007", b: "008" } };
  expect(edited({ definition }, { parameters: '{"a": 7, "b": 9}' }).definition).toEqual({
    ...definition,
    arguments: { a: 7, b: 9 },
    number_spellings: { a: "007" },
  });
  expect(edited({ definition }, { definition: "e" }).definition).not.toHaveProperty("version");
  expect(edited({ task: { type: "a", type_module: "m", newer: 1 } }, { type: "b" }).task).toEqual({
    type: "b",
    priority: 0,
    newer: 1,
  });
});

test("an interval that is too short for the hidden offset is refused with that offset", () => {
  const spec = '{"every_ms":3600000,"offset_ms":420000,"task":{"type":"a"}}';
  expect(() => scheduleSpecOf({ ...scheduleDraftOf(spec), interval: "7m" }, spec)).toThrow("offset of 7m");
  expect(scheduleSpecOf({ ...scheduleDraftOf(spec), interval: "8m" }, spec)).toContain('"offset_ms":420000');
});
