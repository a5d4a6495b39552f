// Runs the transcripts that Python's machine passes too, and those in this folder, which concern only promises.
import { readdirSync, readFileSync } from "node:fs";
import { describe, expect, test } from "vitest";
import { Conversation } from "./conversation.js";

const OUTPUT = "    -> ";

function withOutputs(lines: string[]): string[] {
  const conversation = new Conversation();
  return lines.flatMap((line) => {
    if (line.startsWith(OUTPUT)) return [];
    const outputs = line && !line.startsWith("#") ? conversation.say(line) : [];
    return [line, ...outputs.map((output) => OUTPUT + output)];
  });
}

describe.each([
  ["shared", new URL("../../../tests/transcripts/", import.meta.url)],
  ["TypeScript", new URL("./", import.meta.url)],
])("%s transcripts", (_, folder) => {
  const names = readdirSync(folder).filter((file) => file.endsWith(".txt"));
  test("exist", () => expect(names).not.toEqual([]));
  for (const name of names) {
    const [, ...transcripts] = readFileSync(new URL(name, folder), "utf8").split(/^== /m);
    for (const [title, ...lines] of transcripts.map((text) => text.split("\n"))) {
      test(`${name}: ${title}`, () => expect(withOutputs(lines).join("\n")).toBe(lines.join("\n")));
    }
  }
});
