// Stored journals hold digests, so the vectors in this file must never change.
import { expect, test } from "vitest";
import { Raw } from "../src/base/json.js";
import { digestOf, fingerprintOf, MARKER_FINGERPRINT, STEP_FINGERPRINT } from "../src/durable/digests.js";

const range = (length: number) => Array.from({ length }, (_, index) => index);

test.each<[string, unknown, string]>([
  ["no input", undefined, "0cF0Ax6PZWNWBE16x6gRzA"],
  ["a text", "é\n", "5Mok60UjR3rAzKklYVTx2Q"],
  ["numbers", [1, -0.5, 1e21, 2n ** 64n], "NEY8FEEbveOQM3H1ll9imQ"],
  ["an object", { b: [true, null], a: {} }, "buPM3jbG1I_MSNjL08_44w"],
  ["a date", new Date(0), "cImGBJV6KQTLv-69iC9mAA"],
  ["bytes", Uint8Array.of(1, 2), "_tHeRDJ3x8DsUzXAgDgVmg"],
  ["a long list", range(150), "7IAQCx9Zn0KNmg3A9eWHOA"],
])("the digest of %s is frozen", (_, args, digest) => {
  expect(digestOf(fingerprintOf(args), 0)).toBe(digest);
});

test("the digests of steps, markers and repeated calls are frozen", () => {
  const steps = [0, 1].map((earlier) => digestOf(STEP_FINGERPRINT, earlier));
  expect([...steps, digestOf(MARKER_FINGERPRINT, 0), digestOf(fingerprintOf(1), 2)]).toEqual([
    "TKxkTjDtZTYKAdoEmPnYQw",
    "Kh_l21zKedHUU9zpV5-UBQ",
    "GfQtwoMQSFANpTxR3K__pQ",
    "7eLcbvm7guvgnuzDG3PX3g",
  ]);
});

test.each<[unknown, unknown]>([
  [
    { a: 1, b: { c: 2, d: 3 } },
    { b: { d: 3, c: 2 }, a: 1, e: undefined },
  ],
  [new Date(0), "1970-01-01T00:00:00.000Z"],
  [5n, 5],
  [new Raw('{"b": 1, "a": 2}'), { a: 2, b: 1 }],
  [range(101), [-1, ...range(101).slice(1)]],
])("%o and %o count as equal", (left, right) => {
  expect(fingerprintOf(left)).toBe(fingerprintOf(right));
});

test("different arguments have different fingerprints", () => {
  const values = [
    null,
    1,
    "1",
    [1],
    [[1]],
    { 1: 1 },
    {},
    [],
    "",
    Uint8Array.of(1),
    Uint8Array.of(2),
    ["a,b"],
    ["a", "b"],
  ];
  const lists = [range(100), [-1, ...range(100).slice(1)], [0, ...range(100)], [0, 0, ...range(100)]];
  expect(new Set([...values, ...lists].map(fingerprintOf)).size).toBe(values.length + lists.length);
});
