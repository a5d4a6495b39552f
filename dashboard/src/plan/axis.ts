// The time axis and the row names that the timelines share.
import { showControls } from "../parts/direction";
import { duration } from "../parts/text";
import { roundTicks } from "../parts/ticks";
import { colorsOf } from "./canvas";

export const axisHeight = 20;

/** The width of the names at the left of a timeline. */
export const namesWidth = (width: number): number => Math.min(180, Math.round(width * 0.3));

/** Draws ticks from `left` to `right`, with lines down to `height`. It also sets the font for the rows. */
export function drawAxis(
  context: CanvasRenderingContext2D,
  { left, right, height, endMs }: { left: number; right: number; height: number; endMs: number },
): void {
  const [quiet, line] = colorsOf(["quiet", "line"]);
  context.font = "12px system-ui, sans-serif";
  context.textBaseline = "middle";
  let freeFrom = 0;
  for (const tick of roundTicks(endMs, right - left)) {
    const x = Math.round(left + ((right - left) * tick) / endMs);
    const label = tick === 0 ? "0" : duration(tick);
    const labelEnd = x + 3 + context.measureText(label).width;
    if (x < freeFrom || labelEnd > context.canvas.clientWidth) continue;
    context.fillStyle = line;
    context.fillRect(x, 4, 1, height);
    context.fillStyle = quiet;
    context.fillText(label, x + 3, axisHeight / 2);
    freeFrom = labelEnd + 2;
  }
}

/** Draws a row's name. A long one loses its middle, because names often differ only at the end. */
export function drawName(context: CanvasRenderingContext2D, name: string, y: number, width: number): void {
  let text = showControls(name);
  const letters = [...text];
  for (let kept = Math.min(20, letters.length >> 1); kept > 0 && context.measureText(text).width > width - 8; --kept) {
    text = `${letters.slice(0, kept).join("")}…${letters.slice(-kept).join("")}`;
  }
  context.fillText(text, 2, y);
}
