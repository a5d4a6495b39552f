import { expect, expectTypeOf, test } from "vitest";
import { z } from "zod";
import { newPlan, task, workflow } from "./declared.js";
import { sharedNode, work } from "./scene.js";

const { client } = await sharedNode();
const echo = task("echo", (value: unknown) => value);

const JSON_VALUES = [
  ...[null, "", 0, -0, false, [], {}, 1e21, 2 ** 53, -1e300, 0.1, Number.MAX_SAFE_INTEGER, 0.12345678901234568],
  ...[2n ** 53n + 1n, { id: 2n ** 64n - 1n, list: [-(2n ** 63n), 10n ** 40n] }],
  ...['12345678901234567890, "quoted": 12345678901234567890 \\', "\ufeffnaïve 🐝 \u2028\0", `$\{{ 1 }}`],
  { base64: "aGk=" },
  JSON.parse('{"__proto__": {"polluted": true}, "constructor": 1, "toJSON": 2}'),
  { ...JSON.parse('{"__proto__": [1]}'), large: 2n ** 60n },
];
const BYTES = [[0], [104, 105], [255, 0, 128], [0xef, 0xbb, 0xbf, 65]].map((bytes) => Buffer.from(bytes));
const VALUES = [undefined, ...JSON_VALUES, ...BYTES];

/** Keeps what a comparison of objects would miss: own `__proto__` keys, and the order of keys. */
function exactly(value: unknown): unknown {
  return value?.constructor === Buffer || typeof value !== "object" || !value
    ? value
    : [Array.isArray(value), Object.entries(value).map(([key, part]) => [key, exactly(part)])];
}

test("payloads and results pass through unchanged", async () => {
  await work([echo]);
  expect(exactly(await Promise.all(VALUES.map((value) => echo.run(value))))).toEqual(exactly(VALUES));
  expect(Object.prototype).not.toHaveProperty("polluted");
});

test("steps and children pass values through unchanged, live and on replay", async () => {
  const relay = workflow("relay", async (value: unknown, ctx) => ctx.call(echo, await ctx.step("keep", () => value)));
  await work([echo, relay], { replayAlways: true });
  expect(exactly(await Promise.all(VALUES.map((value) => relay.run(value))))).toEqual(exactly(VALUES));
});

test("items and the steps of plans pass values through unchanged", async () => {
  await work([echo]);
  expect(exactly(await (await echo.submitArray(JSON_VALUES)).result())).toEqual(exactly(JSON_VALUES));
  const plan = newPlan("values");
  const value = { ...JSON.parse('{"__proto__": [1]}'), large: 2n ** 63n + 1n, text: `$\{{ 1 }}` };
  const last = plan.call(echo, [plan.call(echo, value), plan.map(echo, [value])]);
  expect(exactly(await (await client.submitPlan(plan)).result({ step: last }))).toEqual(exactly([value, [value]]));
});

test("empty bytes arrive as a payload, but the node stores no empty result", async () => {
  const size = task("size", (bytes: Uint8Array) => bytes.length);
  await work([size, echo]);
  expect([await size.run(new Uint8Array()), await echo.run(new Uint8Array())]).toEqual([0, undefined]);
});

const circular: Record<string, unknown> = {};
circular.self = circular;

test.each([
  [{ a: [1, Number.NaN] }, "payload.a[1]: JSON cannot hold NaN"],
  [{ a: new Map() }, "payload.a: JSON cannot hold a Map"],
  [{ a: Promise.resolve() }, "payload.a: JSON cannot hold a Promise"],
  [{ a: Buffer.from("x") }, "payload.a: JSON cannot hold bytes"],
  [{ a: new Date(Number.NaN) }, "payload.a: is an invalid Date"],
  [[() => 1], "payload[0]: JSON cannot hold a function"],
  [{ a: "\ud800" }, "payload.a: has an unpaired surrogate"],
  [circular, "is circular"],
])("a value that would change is refused with its path (%#)", async (value, message) => {
  await expect(echo.submit(value)).rejects.toMatchObject({
    code: "invalid_argument",
    message: expect.stringContaining(message),
  });
});

test("a result that cannot be stored fails its task for good, and no other", async () => {
  const give = task(
    "give",
    (kind: string) => ({ set: new Set(), large: "x".repeat(2 << 20), huge: "x".repeat(12 << 20) })[kind],
  );
  await work([give]);
  const handles = await Promise.all(["set", "large", "huge", "none"].map((kind) => give.submit(kind)));
  const ends = await Promise.all(handles.map(async (handle) => (await handle.ended()).status));
  expect(ends).toMatchObject([
    { state: "failed", attempt: 1, reason_text: expect.stringContaining("result: JSON cannot hold a Set") },
    { state: "failed", attempt: 1, reason_text: expect.stringContaining("the node rejected the result") },
    { state: "failed", attempt: 1, reason_text: expect.stringContaining("result: is too large") },
    { state: "completed" },
  ]);
});

const nextDay = task("next_day", {
  input: z.object({ day: z.coerce.date<Date>(), count: z.number().default(1) }),
  output: z.coerce.date<Date>(),
});

test("schemas parse the input for the handler and the result for the caller", async () => {
  await work([nextDay.implement(({ day, count }) => new Date(day.getTime() + count * 86_400_000))]);
  expect(await nextDay.run({ day: new Date("2027-01-31") })).toEqual(new Date("2027-02-01"));
});

test("a wrong input is refused by the caller, and fails for good at the worker", async () => {
  const wrong = { day: new Date(0), count: "1" };
  // @ts-expect-error: count must be a number
  await expect(nextDay.submit(wrong)).rejects.toMatchObject({ code: "invalid_argument", field: "payload.count" });
  // @ts-expect-error: count must be a number
  await expect(nextDay.submitArray([{ day: new Date(0) }, wrong])).rejects.toMatchObject({ field: "items[1].count" });
  await work([nextDay.implement(({ day }) => day)]);
  const { status } = await (await client.submit("next_day", wrong)).ended();
  expect(status).toMatchObject({ state: "failed", attempt: 1, reason_text: expect.stringMatching(/^payload.count: /) });
});

test("a result that does not fit its schema fails for good", async () => {
  const short = task("short", { output: z.string().max(2) }, () => "long");
  await work([short]);
  const { status } = await (await short.submit()).ended();
  expect(status).toMatchObject({ state: "failed", attempt: 1, reason_text: expect.stringMatching(/^result: /) });
});

test("the types say what a caller gets", async () => {
  const stamp = task("stamp", async ({ id }: { id: number }) => ({ id, at: new Date(0) }));
  await work([stamp]);
  const handle = await stamp.submit({ id: 1 });
  expectTypeOf(handle.result).returns.resolves.toEqualTypeOf<{ id: number; at: string }>();
  expectTypeOf(nextDay.run).returns.resolves.toEqualTypeOf<Date>();
  expectTypeOf(task<string, number>("declared").run).returns.resolves.toEqualTypeOf<number>();
  expect(await handle.result()).toEqual({ id: 1, at: "1970-01-01T00:00:00.000Z" });
  const plan = newPlan("typed");
  const first = plan.call(stamp, { id: 1 });
  plan.call(stamp, { id: first.get("id") });
  // @ts-expect-error: `at` is a string
  plan.call(stamp, { id: first.get("at") });
  // @ts-expect-error: `id` is missing
  await client.submit(stamp, {});
});
