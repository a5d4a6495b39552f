import { useCallback } from "preact/hooks";
import { axisHeight, drawAxis } from "../plan/axis";
import { useCanvas } from "../plan/canvas";

/** The heading of the journal's bars: the time since the task was created. */
export function JournalAxis({ endMs }: { endMs: number }) {
  const draw = useCallback(
    (context: CanvasRenderingContext2D, width: number) =>
      drawAxis(context, { left: 0, right: width, height: axisHeight, endMs }),
    [endMs],
  );
  return (
    <canvas ref={useCanvas(axisHeight, draw).canvas} width={0} height={axisHeight} role="img" aria-label="Timeline" />
  );
}
