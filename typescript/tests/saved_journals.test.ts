// The errors of replay() for a malformed journal.
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { replay } from "hive-orchestration/testing";
import { expect, test } from "vitest";
import { workflow } from "./declared.js";
import { temporaryFolder } from "./scene.js";

const key = { kind: "step", name: "a", count: 1 };
const entry = { key, number: 1, outcome: "completed" };
const flow = workflow("saved", (_, ctx) => ctx.step("a", () => 0));

function refusal(text: string) {
  return { code: "invalid_argument", field: "journal", message: expect.stringContaining(text) };
}

test.each([
  ["cannot be read", undefined],
  ["is not valid JSON", ""],
  ["is not valid JSON", '{"entries":\n['],
  ["is not text", Buffer.from([0x80, 0x61])],
  ["is only the first page", '{"entries": [], "next_page_token": "x"}'],
])("a file that %s is named", async (cause, content) => {
  const path = join(temporaryFolder(), "saved.json");
  if (content !== undefined) writeFileSync(path, content);
  await expect(replay(flow, path)).rejects.toMatchObject(refusal(`${path} ${cause}`));
});

test.each<[string, unknown]>([
  ["entries must be a list of journal entries", {}],
  ["journal must be an object", { journal: null }],
  ["suspended_position must be a number", { entries: [], suspended_position: "1" }],
  ["entries[1] must be an object", [entry, null]],
  ["entries[0].key must be an object", [{ key: "a" }]],
  ["entries[0].key.count must be a number", [{ key: { kind: "step", name: "a" } }]],
  ["entries[0].number must be a number, got 'x'", [{ ...entry, number: "x" }]],
  ["entries[0].due_at must be a time", [{ key, due_at: "soon" }]],
  ["entries[0].value must be an object", [{ ...entry, key: { ...key, kind: "approval" } }]],
  ["entries[0].value.base64 must be base64", [{ ...entry, content_type: "image/png", value: { base64: "a" } }]],
])("a malformed field is named: %s", async (cause, journal) => {
  const path = join(temporaryFolder(), "saved.json");
  writeFileSync(path, JSON.stringify(journal));
  await expect(replay(flow, path)).rejects.toMatchObject(refusal(`${path} is malformed: ${cause}`));
  await expect(replay(flow, journal as never)).rejects.toMatchObject(refusal(`the journal is malformed: ${cause}`));
});
