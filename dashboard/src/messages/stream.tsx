// The output that a function's steps have emitted, as it grows.
import type { VNode } from "preact";
import { useLayoutEffect, useRef, useState } from "preact/hooks";
import type { StreamStatus } from "../api/schema_types";
import { nameOf } from "../journal/entries";
import { count, plural } from "../parts/text";
import { usePolling } from "./polling";
import { StreamReader } from "./stream_reader";
import type { StepOutput } from "./transcript";

const pollMs = 250;
const backlogDrawMs = 5_000;

function Step({ output: { step, pieces, isCut, retractedTries } }: { output: StepOutput }) {
  return (
    <div class="stream-step">
      <h3>{nameOf(step)}</h3>
      {retractedTries > 0 && (
        <p class="note quiet">The output of {plural(retractedTries, "try", "tries")} was retracted.</p>
      )}
      {pieces.length > 0 && <pre class={isCut ? "cut" : undefined}>{pieces.join("")}</pre>}
    </div>
  );
}

/** Stays at the end as the output grows, unless the user has scrolled away from it. */
function Steps({ steps, isFollowing }: { steps: StepOutput[]; isFollowing: boolean }) {
  const box = useRef<HTMLDivElement>(null);
  const place = useRef({ isAtEnd: true, top: 0 });
  useLayoutEffect(() => {
    if (!box.current || !isFollowing || !place.current.isAtEnd) return;
    box.current.scrollTop = box.current.scrollHeight;
    place.current.top = box.current.scrollTop;
  });
  // The event of our own scrolling can arrive after more output, so only scrolling up leaves the end.
  const onScroll = ({ currentTarget: { scrollTop, scrollHeight, clientHeight } }: { currentTarget: HTMLElement }) => {
    const { isAtEnd, top } = place.current;
    place.current = {
      isAtEnd: scrollHeight - scrollTop - clientHeight < 4 || (isAtEnd && scrollTop >= top),
      top: scrollTop,
    };
  };
  return (
    // biome-ignore lint/a11y/noNoninteractiveTabindex lint/a11y/useSemanticElements: a keyboard must be able to scroll this text
    <div ref={box} class="stream" tabIndex={0} role="group" aria-label="Streamed output" onScroll={onScroll}>
      {steps.map((one) => (
        <Step key={one.id} output={one} />
      ))}
    </div>
  );
}

export function Stream({ id, summary, isRunning }: { id: string; summary: StreamStatus; isRunning: boolean }) {
  const [reader] = useState(() => new StreamReader(id));
  const [, setChanges] = useState(0);
  const redraw = () => setChanges((changes) => changes + 1);
  /** The summary's count before the latest read that found nothing new. */
  const [itemsSeen, setItemsSeen] = useState(0);
  const failure = usePolling(!reader.isPaused && (isRunning || itemsSeen !== summary.items), pollMs, async (signal) => {
    if (reader.isPaused) return false;
    const { transcript, isBehind } = reader;
    const hasNews = await reader.read(signal);
    if (!hasNews) setItemsSeen(summary.items);
    if (hasNews || isBehind || transcript !== reader.transcript) redraw();
    return reader.isBehind;
  });
  const skip = () => {
    reader.skipToEnd();
    redraw();
  };
  const { transcript, isPaused, isBehind, isFollowing, hasCaughtUp, itemsRead } = reader;
  const progress = `${count(itemsRead)} of ${plural(Math.max(itemsRead, summary.items - summary.removed_items), "item")}`;
  const isLoading = !hasCaughtUp && !isPaused;
  // Drawing every page of a backlog would take longer than reading it.
  const drawn = useRef<VNode>();
  const drawnAt = useRef(0);
  if (!isBehind || isPaused || performance.now() - drawnAt.current > backlogDrawMs) {
    drawn.current = <Steps key={isFollowing} steps={[...transcript.steps]} isFollowing={isFollowing} />;
    drawnAt.current = performance.now();
  }
  return (
    <section aria-label="Stream">
      <h2>Stream</h2>
      {failure && <p class="problem">{failure}</p>}
      {isPaused && (
        <p class="note quiet">
          Showing the first {progress}. Later items may retract some of them.{" "}
          <button type="button" class="link-like" onClick={skip}>
            Skip to the end
          </button>
        </p>
      )}
      {isLoading && itemsRead > 0 && <p class="note quiet">Reading: {progress}.</p>}
      {transcript.isCut && !isLoading && (
        <p class="note quiet">
          Showing only the end. To read all of it, run <code>hivectl task stream {id}</code>.
        </p>
      )}
      {summary.removed_items > 0 && (
        <p class="note quiet">The node no longer keeps the oldest {plural(summary.removed_items, "item")}.</p>
      )}
      {drawn.current}
    </section>
  );
}
