import { expect, test } from "vitest";
import { stringify } from "../src/base/json.js";

test("every character is written as JSON.stringify writes it, and an unpaired surrogate is refused", () => {
  const texts = Array.from({ length: 0x10001 }, (_, code) => `a${String.fromCodePoint(code)}`);
  const differs = (text: string) => text.isWellFormed() && stringify(text, "text") !== JSON.stringify(text);
  expect(texts.filter(differs)).toEqual([]);
  for (const text of ["\ud800", "a\udfff"]) expect(() => stringify(text, "text")).toThrow("unpaired surrogate");
});
