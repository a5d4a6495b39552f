import { useCallback, useMemo, useRef, useState } from "preact/hooks";
import { count, duration } from "../parts/text";
import { drawAxis, drawName, namesWidth } from "./axis";
import { colorsOf, useCanvas } from "./canvas";
import { runTime } from "./groups";
import { criticalSteps, stateNames, stateOf, type Outline } from "./outline";

const rowHeight = 20;
const viewHeight = 480;

/** Steps by their start, a row each: what ran when, and the chain that decided how long the plan took. */
export function Timeline({ outline, nodeTime, open }: { outline: Outline; nodeTime: number; open?: (step: number) => void }) {
  const { shape, progress } = outline;
  const [isCriticalOnly, setCriticalOnly] = useState(false);
  const [top, setTop] = useState(0);
  const box = useRef<HTMLDivElement>(null);
  const critical = useMemo(() => criticalSteps(outline), [outline.plan.critical_path?.join(), shape]);
  const steps = useMemo(() => {
    const begun: number[] = [];
    for (let step = 0; step < progress.started.length; ++step) if (progress.started[step] >= 0 && (!isCriticalOnly || critical.has(step))) begun.push(step);
    return begun.sort((left, right) => progress.started[left] - progress.started[right] || left - right);
  }, [progress, isCriticalOnly, critical]);
  const end = useMemo(() => steps.reduce((last, step) => Math.max(last, progress.started[step] + runTime(outline, step, nodeTime)), 1), [steps, nodeTime]);
  const height = Math.min(viewHeight, steps.length * rowHeight + 20);
  const draw = useCallback(
    (context: CanvasRenderingContext2D, width: number) => {
      const colors = colorsOf(stateNames);
      const [ink, quiet, accent] = colorsOf(["ink", "quiet", "accent"]);
      const left = namesWidth(width);
      const scale = (width - left - 60) / end;
      drawAxis(context, { left, right: width - 60, height, endMs: end });
      const first = Math.floor(top / rowHeight);
      for (let row = first; row < steps.length && (row - first) * rowHeight < height; ++row) {
        const step = steps[row];
        const y = 20 + (row - first) * rowHeight;
        const time = runTime(outline, step, nodeTime);
        const x = left + progress.started[step] * scale;
        const long = Math.max(2, time * scale);
        context.fillStyle = colors[Number(progress.states[step])];
        context.fillRect(x, y + 3, long, rowHeight - 7);
        if (critical.has(step)) {
          context.fillStyle = accent;
          context.fillRect(x, y + rowHeight - 4, long, 2);
        }
        context.fillStyle = quiet;
        context.fillText(duration(time), x + long + 4, y + rowHeight / 2);
        context.fillStyle = ink;
        drawName(context, shape.names[step], y + rowHeight / 2, left);
      }
    },
    [steps, end, top, height],
  );
  const { canvas } = useCanvas(height, draw);
  const stepAt = (event: MouseEvent) => steps[Math.floor(top / rowHeight) + Math.floor((event.offsetY - 20) / rowHeight)];
  const [pointed, setPointed] = useState<number | undefined>();
  const press = (event: MouseEvent) => {
    const step = stepAt(event);
    if (step !== undefined) open?.(step);
  };
  if (steps.length === 0 && !isCriticalOnly) return <p class="empty">No step has started yet.</p>;
  return (
    <figure class="timeline">
      <label class="check">
        <input type="checkbox" checked={isCriticalOnly} onChange={(event) => (setCriticalOnly(event.currentTarget.checked), setTop(0))} /> Show only the critical path (the longest chain of steps)
      </label>
      <div ref={box} class="scroll" style={{ height: `${height}px` }} onScroll={() => setTop(box.current!.scrollTop)} tabIndex={0} role="group" aria-label="Timeline of the steps">
        <div style={{ height: `${Math.min(steps.length * rowHeight + 20, 30_000_000)}px` }}>
          <canvas ref={canvas} role="img" aria-label={`${count(steps.length)} steps in ${duration(end)}. The Steps tab lists them in a table.`} class={open ? "open" : ""} onMouseMove={(event) => setPointed(stepAt(event))} onClick={press} />
        </div>
      </div>
      <figcaption>{pointed === undefined ? `${count(steps.length)} steps in ${duration(end)}` : `${shape.names[pointed]}: ${stateOf(progress.states[pointed])}, started at +${duration(progress.started[pointed])}, ran for ${duration(runTime(outline, pointed, nodeTime))}`}</figcaption>
    </figure>
  );
}
