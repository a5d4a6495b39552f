// A scrolling view of a log of any length. Lines wrap, so their heights are unknown; a window of blocks slides along instead.
import type { ComponentChildren } from "preact";
import { useLayoutEffect, useRef, useState } from "preact/hooks";
import { BlockLines } from "./lines";
import type { Block } from "./log_text";
import type { Match, Search } from "./search";

/** Where to scroll to. A new object scrolls again. */
export type Target = { to: "start" | "end" } | { to: "match"; match: Match };

/** The cost of the blocks that are drawn on each side of the anchor, in plain lines. */
const sideCost = 200;
const edgePixels = 2_000;

const costOf = (block: Block) => block.lineCount + block.text.length / 200 + block.runs.length / 8;

/** The range of blocks to draw around the one with the id `anchor`, or at the end. */
function windowOf(blocks: Block[], anchor: number | null) {
  const middle =
    anchor === null
      ? blocks.length - 1
      : Math.max(
          0,
          blocks.findLastIndex((one) => one.id <= anchor),
        );
  let [first, end] = [Math.max(0, middle), Math.min(blocks.length, middle + 1)];
  for (let cost = 0; first > 0 && cost < sideCost; ) cost += costOf(blocks[--first]);
  for (let cost = 0; end < blocks.length && cost < sideCost; ) cost += costOf(blocks[end++]);
  return { first, end };
}

export function Viewer({
  blocks,
  target,
  search,
  withTimes,
  withAttempts,
  withNumbers,
  empty,
}: {
  blocks: Block[];
  target: Target;
  search: Search;
  withTimes: boolean;
  /** Marks where each attempt begins. */
  withAttempts: boolean;
  withNumbers: boolean;
  empty: ComponentChildren;
}) {
  const box = useRef<HTMLPreElement>(null);
  /** The place that the user has scrolled to since `target` was set. An anchor of null follows the end. */
  const [scrolled, setScrolled] = useState<{ target: Target; anchor: number | null; top: number }>();
  const place = scrolled?.target === target ? scrolled : undefined;
  const match = target.to === "match" ? target.match : undefined;
  const anchor = place ? place.anchor : target.to === "end" ? null : (match?.block ?? 0);
  const { first, end } = windowOf(blocks, anchor);

  useLayoutEffect(() => {
    if (anchor === null && box.current) box.current.scrollTop = box.current.scrollHeight;
  }, [anchor, blocks, withTimes, target]);
  useLayoutEffect(() => {
    const view = box.current;
    if (!view || anchor === null) return;
    const element = view.querySelector<HTMLElement>(place ? `[data-block="${anchor}"]` : "mark.current");
    view.scrollTop = element ? element.offsetTop - (place?.top ?? view.clientHeight / 3) : 0;
  }, [target, place]);

  const onScroll = ({ currentTarget: view }: { currentTarget: HTMLElement }) => {
    const below = view.scrollHeight - view.scrollTop - view.clientHeight;
    if (below < 4 && end === blocks.length) {
      // A match near the end stays in view while the log grows.
      if (anchor !== null && !match) setScrolled({ target, anchor: null, top: 0 });
      return;
    }
    const isNearEdge = (first > 0 && view.scrollTop < edgePixels) || (end < blocks.length && below < edgePixels);
    if (anchor !== null && !isNearEdge) return;
    const top = [...view.querySelectorAll<HTMLElement>(".block")].findLast(
      (one, at) => at === 0 || one.offsetTop <= view.scrollTop,
    );
    if (top && Number(top.dataset.block) !== anchor)
      setScrolled({ target, anchor: Number(top.dataset.block), top: top.offsetTop - view.scrollTop });
  };

  const last = blocks[blocks.length - 1];
  const digits = withNumbers && last ? String(last.line + last.lineCount).length : 0;
  return (
    // biome-ignore lint/a11y/useSemanticElements: no semantic element fits a scrolling group of log lines
    <pre
      ref={box}
      class={`log lines ${digits ? "numbered" : ""} ${withTimes ? "timed" : ""}`}
      style={{ "--digits": String(digits) }}
      // biome-ignore lint/a11y/noNoninteractiveTabindex: a keyboard must be able to scroll this text
      tabIndex={0}
      role="group"
      aria-label="Output"
      onScroll={onScroll}
    >
      {blocks.length === 0 && <span class="nothing quiet">{empty}</span>}
      {blocks.slice(first, end).map((block, at) => (
        <BlockLines
          key={block.id}
          block={block}
          search={search}
          current={match?.block === block.id ? match.at : undefined}
          withTime={withTimes}
          heading={
            withAttempts && blocks[first + at - 1]?.attempt !== block.attempt ? `Attempt ${block.attempt}` : undefined
          }
        />
      ))}
    </pre>
  );
}
