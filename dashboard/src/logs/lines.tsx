// Draws the lines of a log. The log's text only ever becomes text nodes.
import type { ComponentChild } from "preact";
import { useMemo } from "preact/hooks";
import { clockTime, dateTime, isUtc } from "../parts/clock";
import type { Block, StyleRun } from "./log_text";
import type { Search } from "./search";
import "./logs.css";

function styled(text: string, { color, background, decorations }: StyleRun): ComponentChild {
  if (!color && !background && decorations.length === 0) return text;
  const classes = [color && "color", background && "background", ...decorations]
    .filter(Boolean)
    .map((one) => `ansi-${one}`);
  return (
    <span
      class={classes.join(" ")}
      style={{ "--color": color && `rgb(${color})`, "--background": background && `rgb(${background})` }}
    >
      {text}
    </span>
  );
}

/** The content of each line, cut wherever a style or a match begins or ends. */
function linesOf(block: Block, matches: number[], matchLength: number, current?: number): ComponentChild[][] {
  const { text, runs } = block;
  const lines: ComponentChild[][] = [];
  let run = 0;
  let match = 0;
  for (let at = 0; at < text.length; ) {
    const line: ComponentChild[] = [];
    for (const lineEnd = text.indexOf("\n", at) + 1 || text.length; at < lineEnd; ) {
      while (runs[run + 1]?.at <= at) ++run;
      while (matches[match] + matchLength <= at) ++match;
      const matchStart = matches[match] ?? lineEnd;
      const isMatch = matchStart <= at;
      const end = Math.min(lineEnd, runs[run + 1]?.at ?? lineEnd, isMatch ? matchStart + matchLength : matchStart);
      const part = text.slice(at, end);
      line.push(
        isMatch ? <mark class={matchStart === current ? "current" : undefined}>{part}</mark> : styled(part, runs[run]),
      );
      at = end;
    }
    lines.push(line);
  }
  return lines;
}

/** `current`: the position of the selected match, if it is in this block. `heading` stands above the lines. */
export function BlockLines({
  block,
  search,
  current,
  withTime,
  heading,
}: {
  block: Block;
  search?: Search;
  current?: number;
  withTime?: boolean;
  heading?: string;
}) {
  return useMemo(() => {
    const time = withTime ? block.time : undefined;
    const [short, long] = [time && clockTime(time, "milliseconds"), time && dateTime(time)];
    return (
      <span class={`block ${block.stream}`} data-block={block.id}>
        {heading && <b class="heading">{heading}</b>}
        {linesOf(block, search?.positionsIn(block) ?? [], search?.text.length ?? 0, current).map((line, at) => (
          <span key={block.line + at} class="line" data-number={at === 0 && block.isContinued ? "" : block.line + at}>
            {time && <time dateTime={block.time} title={long}>{`${short} `}</time>}
            {line}
          </span>
        ))}
      </span>
    );
  }, [block, search, current, withTime, heading, isUtc.value]);
}
