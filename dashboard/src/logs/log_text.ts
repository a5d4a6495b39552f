// Turns the chunks of a log into blocks of whole lines. Chunks may end anywhere: in a line, a character or an escape sequence.
import Anser from "anser";
import type { TaskLogChunk } from "../api/schema_types";
import { plainText } from "../parts/text";

export type Stream = "stdout" | "stderr";

/** The ANSI style from position `at` of a text up to the next run. Colors are written "r, g, b". */
export interface StyleRun {
  at: number;
  color?: string;
  background?: string;
  decorations: string[];
}

interface Origin {
  attempt: number;
  stream: Stream;
  /** When the node received the text. */
  time?: string;
}

/** Consecutive lines of one origin, as plain text with its line breaks. */
export interface Block extends Origin {
  /** Ascends through the log. */
  id: number;
  text: string;
  runs: StyleRun[];
  /** The number of the first line, from 1. */
  line: number;
  lineCount: number;
  /** The first line began in an earlier block, because it is longer than a block. */
  isContinued: boolean;
}

const blockLinesMax = 100;
const blockCharactersMax = 16_000;

const escapeCharacter = "\\x1b";
const styleOrReturn = new RegExp(`${escapeCharacter}\\[([\\d;]*m)|\\r`);
const unfinishedEscape = new RegExp(
  `${escapeCharacter}(?:\\[[0-?]{0,64}[ -/]?|\\][^\\x07\\n${escapeCharacter}]{0,2048}${escapeCharacter}?)?$`,
);

/** The text of one stream of one attempt that is not in a block yet. */
class StreamText {
  text = "";
  runs: StyleRun[] = [{ at: 0, decorations: [] }];
  /** The last block of this stream ended within a line. */
  isContinued = false;
  private readonly decoder = new TextDecoder("utf-8", { ignoreBOM: true });
  private readonly anser = new Anser();
  private heldBack = "";
  private isReturned = false;

  constructor(public origin: Origin) {}

  add(data: TaskLogChunk["data"] = "") {
    // The node sends base64 for bytes that are not UTF-8 by themselves, such as half a character.
    const decoded =
      typeof data === "string"
        ? this.decoder.decode() + data
        : this.decoder.decode(
            Uint8Array.from(atob(data.base64), (one) => one.charCodeAt(0)),
            { stream: true },
          );
    const whole = this.heldBack + decoded;
    this.heldBack = unfinishedEscape.exec(whole)?.[0] ?? "";
    const parts: (string | undefined)[] = whole.slice(0, whole.length - this.heldBack.length).split(styleOrReturn);
    for (const [at, part] of parts.entries()) {
      if (at % 2 === 0) this.write(plainText(part ?? ""));
      else if (part === undefined) this.isReturned = true;
      else this.setStyle(part);
    }
  }

  /** Removes the first `length` characters, with their styles. */
  take(length: number) {
    const taken = { text: this.text.slice(0, length), runs: this.runs.filter((one) => one.at < length) };
    const current = this.runs.findLastIndex((one) => one.at <= length);
    this.runs = this.runs.slice(current).map((one) => ({ ...one, at: Math.max(0, one.at - length) }));
    this.text = this.text.slice(length);
    return taken;
  }

  private write(text: string) {
    if (text === "") return;
    // As in a terminal, text after a carriage return replaces the line. That is how progress bars are drawn.
    if (this.isReturned && !text.startsWith("\n")) {
      this.text = this.text.slice(0, this.text.lastIndexOf("\n") + 1);
      this.startRun(this.runs[this.runs.length - 1]);
    }
    this.isReturned = false;
    this.text += text;
  }

  private setStyle(code: string) {
    const { fg, bg, decorations } = this.anser.processChunk(code, { json: true }, true);
    this.startRun({ color: fg ?? undefined, background: bg ?? undefined, decorations });
  }

  private startRun(style: Omit<StyleRun, "at">) {
    const at = this.text.length;
    while (this.runs.length > 0 && this.runs[this.runs.length - 1].at >= at) this.runs.pop();
    this.runs.push({ ...style, at });
  }
}

/** The length and line count of the next block of `text`. The length is 0 while its first line is unfinished and short. */
function measureBlock(text: string) {
  let length = 0;
  let lineCount = 0;
  for (; lineCount < blockLinesMax; ++lineCount) {
    const end = text.indexOf("\n", length) + 1;
    if (end === 0 || end > blockCharactersMax) break;
    length = end;
  }
  if (length > 0 || text.length <= blockCharactersMax) return { length, lineCount };
  const splitsPair = (text.codePointAt(blockCharactersMax - 1) ?? 0) > 0xffff;
  return { length: blockCharactersMax - Number(splitsPair), lineCount: 1 };
}

/** A log from the byte `start` on. */
export class LogText {
  /** The first byte that has not been added. */
  offset: number;
  readonly attempts = new Set<number>();
  private readonly finished: Block[] = [];
  private readonly streams = new Map<Stream, StreamText>();
  private attempt = 0;
  private nextLine = 1;

  constructor(readonly start = 0) {
    this.offset = start;
  }

  add(chunk: Pick<TaskLogChunk, "attempt" | "data" | "stream" | "time_at">) {
    if (chunk.attempt !== this.attempt) {
      for (const one of this.streams.values()) if (one.text) this.finish(one, one.text.length, 1);
      this.streams.clear();
      this.attempt = chunk.attempt;
    }
    this.attempts.add(chunk.attempt);
    const origin: Origin = {
      attempt: chunk.attempt,
      stream: chunk.stream === "stderr" ? "stderr" : "stdout",
      time: chunk.time_at,
    };
    const stream = this.streams.get(origin.stream) ?? new StreamText(origin);
    // The map keeps the streams in the order of their last output.
    this.streams.delete(origin.stream);
    this.streams.set(origin.stream, stream);
    stream.origin = origin;
    stream.add(chunk.data);
    for (let next = measureBlock(stream.text); next.length > 0; next = measureBlock(stream.text))
      this.finish(stream, next.length, next.lineCount);
  }

  /** All blocks, followed by the unfinished line of each stream. */
  blocks(): Block[] {
    const unfinished = [...this.streams.values()].filter((one) => one.text);
    return this.finished.concat(
      unfinished.map((one, at) => ({
        ...one.origin,
        id: this.finished.length + at,
        text: one.text,
        runs: [...one.runs],
        line: this.nextLine + at,
        lineCount: 1,
        isContinued: one.isContinued,
      })),
    );
  }

  private finish(stream: StreamText, length: number, lineCount: number) {
    const { isContinued } = stream;
    const line = this.nextLine - Number(isContinued);
    const block = { ...stream.origin, ...stream.take(length), id: this.finished.length, line, lineCount, isContinued };
    this.finished.push(block);
    this.nextLine = line + lineCount;
    stream.isContinued = !block.text.endsWith("\n");
  }
}
