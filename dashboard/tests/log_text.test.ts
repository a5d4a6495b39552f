import { expect, test } from "vitest";
import { LogText } from "../src/logs/log_text";
import { matchesMax, Search } from "../src/logs/search";

/** Encodes bytes as the node does. */
function dataOf(bytes: Buffer) {
  const text = bytes.toString();
  return Buffer.from(text).equals(bytes) ? text : { base64: bytes.toString("base64") };
}

function logOf(...chunks: (string | Buffer)[]) {
  const log = new LogText();
  for (const chunk of chunks) log.add({ attempt: 1, stream: "stdout", data: dataOf(Buffer.from(chunk)) });
  return log;
}

const textOf = (log: LogText) =>
  log
    .blocks()
    .map((one) => one.text)
    .join("");
const coloredOf = (log: LogText) =>
  log
    .blocks()
    .flatMap(({ text, runs }) => runs.map((run, at) => (run.color ? text.slice(run.at, runs[at + 1]?.at) : "")))
    .join("");

test("text and colors are the same wherever the chunks end", () => {
  const bytes = Buffer.from(
    "größe 😀\r\n\x1b[1;31mred\nstill\x1b[0m <b>&amp;\n\x1b]0;title\x07\x1b[2K10%\r\x1b[38;5;40m100%\x1b[m\r\x1b[0m\n\x1b[38:5:1modd\nend",
  );
  for (const size of [1, 2, 3, 5, 7, bytes.length]) {
    const log = logOf(
      ...Array.from({ length: Math.ceil(bytes.length / size) }, (_, at) => bytes.subarray(at * size, (at + 1) * size)),
    );
    expect(textOf(log), `chunks of ${size}`).toBe("größe 😀\nred\nstill <b>&amp;\n100%\nodd\nend");
    expect(coloredOf(log), `chunks of ${size}`).toBe("red\nstill100%");
  }
});

test("bytes that are not UTF-8 become replacement characters", () => {
  expect(textOf(logOf(Buffer.from([0x61, 0xff, 0x62, 0xc3]), "c\n"))).toBe("a\ufffdb\ufffdc\n");
});

test("streams and attempts never share a line or a color", () => {
  const log = new LogText();
  for (const [attempt, stream, data] of [
    [1, "stdout", "\x1b[32mload"],
    [1, "stderr", "warning\n"],
    [1, "stdout", "ing\nhalf"],
    [2, "stdout", "again\n"],
  ] as const)
    log.add({ attempt, stream, data });
  expect(log.blocks().map((one) => [one.line, one.attempt, one.stream, one.text])).toEqual([
    [1, 1, "stderr", "warning\n"],
    [2, 1, "stdout", "loading\n"],
    [3, 1, "stdout", "half"],
    [4, 2, "stdout", "again\n"],
  ]);
  expect(coloredOf(log)).toBe("loading\nhalf");
});

test("a very long line is kept whole in bounded blocks, and counts once", () => {
  const line = `x${"😀".repeat(30_000)}\n`;
  const log = logOf(line, "next\n");
  expect(textOf(log)).toBe(`${line}next\n`);
  expect(log.blocks().every((one) => one.text.length <= 16_000 && !/\p{Surrogate}/u.test(one.text))).toBe(true);
  expect(log.blocks().map((one) => one.line)).toEqual([1, 1, 1, 1, 2]);
});

test("a search is literal, ignores case and colors, and is bounded", () => {
  const blocks = logOf("a.c abc \x1b[31mA.\x1b[0mC (x\n").blocks();
  expect(new Search("a.c").matchesIn(blocks).map((one) => one.at)).toEqual([0, 8]);
  expect(new Search("(x").matchesIn(blocks)).toHaveLength(1);
  expect(new Search("e").matchesIn(logOf("e\n".repeat(2 * matchesMax)).blocks())).toHaveLength(matchesMax);
});
