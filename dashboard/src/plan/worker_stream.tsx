import { useCallback, useMemo, useState } from "preact/hooks";
import { count, duration } from "../parts/text";
import { colorsOf, useCanvas } from "./canvas";
import { runTime } from "./groups";
import { stateOf, type Outline } from "./outline";

const heightMax = 600;
const typeColors = ["running", "completed", "queued", "scheduled", "leased", "accent", "canceled"];

interface Lane {
  worker: number; // from 1
  end: number;
}

/** A bar a step in lanes of the workers: idle gaps and stragglers at a glance. */
export function WorkerStream({ outline, nodeTime, nameOf, open }: { outline: Outline; nodeTime: number; nameOf: (id: string) => string; open?: (step: number) => void }) {
  const { shape, progress } = outline;
  const { bars, lanes, end } = useMemo(() => {
    const steps: number[] = [];
    for (let step = 0; step < progress.started.length; ++step) if (progress.started[step] >= 0 && progress.workers[step]) steps.push(step);
    steps.sort((left, right) => progress.started[left] - progress.started[right]);
    const ofWorker = new Map<number, Lane[]>();
    const placed: { step: number; from: number; to: number; lane: Lane }[] = [];
    let last = 1;
    for (const step of steps) {
      const from = progress.started[step];
      const to = from + runTime(outline, step, nodeTime);
      const own = ofWorker.get(progress.workers[step]) ?? [];
      ofWorker.set(progress.workers[step], own);
      // Clocks have milliseconds: the next one may begin in the last of the one before.
      let lane = own.find((one) => one.end <= from + 1);
      if (!lane) own.push((lane = { worker: progress.workers[step], end: 0 }));
      lane.end = to;
      last = Math.max(last, to);
      placed.push({ step, from, to, lane });
    }
    const all = [...ofWorker.values()].flat();
    const place = new Map(all.map((lane, at) => [lane, at]));
    return { bars: placed.map((one) => ({ ...one, row: place.get(one.lane)! })), lanes: all, end: last };
  }, [progress, nodeTime]);
  const rowHeight = Math.max(3, Math.min(22, Math.floor(heightMax / Math.max(1, lanes.length))));
  const height = lanes.length * rowHeight + 20;
  const draw = useCallback(
    (context: CanvasRenderingContext2D, width: number) => {
      const colors = colorsOf(typeColors);
      const [ink, quiet, failed, line] = colorsOf(["ink", "quiet", "failed", "line"]);
      const left = width > 500 ? 120 : 0;
      const scale = (width - left - 10) / end;
      context.font = "12px system-ui, sans-serif";
      context.textBaseline = "middle";
      context.fillStyle = quiet;
      for (let part = 0; part < 4; ++part) context.fillText(duration((end * part) / 4), left + (end * part * scale) / 4, 10);
      lanes.forEach((lane, row) => {
        if (row > 0 && lanes[row - 1].worker === lane.worker) return;
        context.fillStyle = line;
        context.fillRect(0, 20 + row * rowHeight, width, 1);
        const id = progress.workerIds[lane.worker - 1];
        context.fillStyle = ink;
        if (left && rowHeight > 9) context.fillText(nameOf(id).slice(0, 16), 4, 20 + (row + 0.5) * rowHeight);
      });
      for (const { step, from, to, row } of bars) {
        const isBad = stateOf(progress.states[step]) === "failed";
        context.fillStyle = isBad ? failed : colors[shape.types[step] % colors.length];
        context.fillRect(left + from * scale, 21 + row * rowHeight, Math.max(1, (to - from) * scale - 0.5), rowHeight - 2);
      }
    },
    [bars, lanes, end, progress.workerIds.map(nameOf).join()],
  );
  const { canvas, width } = useCanvas(height, draw);
  const [pointed, setPointed] = useState<number | undefined>();
  const stepAt = (event: MouseEvent) => {
    const left = width > 500 ? 120 : 0;
    const time = ((event.offsetX - left) * end) / (width - left - 10);
    const row = Math.floor((event.offsetY - 20) / rowHeight);
    const slack = end / width;
    return bars.find((one) => one.row === row && one.from - slack <= time && time <= one.to + slack)?.step;
  };
  const press = (event: MouseEvent) => {
    const step = stepAt(event);
    if (step !== undefined) open?.(step);
  };
  if (bars.length === 0) return <p class="empty">No worker has taken a step yet.</p>;
  const busy = bars.reduce((sum, one) => sum + one.to - one.from, 0) / (end * lanes.length);
  const summary = `${count(bars.length)} steps in ${count(lanes.length)} slots, ${Math.round(100 * busy)}% utilization`;
  return (
    <figure class="timeline">
      <canvas ref={canvas} role="img" aria-label={summary} class={open ? "open" : ""} onMouseMove={(event) => setPointed(stepAt(event))} onMouseLeave={() => setPointed(undefined)} onClick={press} />
      <figcaption>{pointed === undefined ? summary : `${shape.names[pointed]} (${shape.typeNames[shape.types[pointed]]}): ${stateOf(progress.states[pointed])}, ${duration(runTime(outline, pointed, nodeTime))}`}</figcaption>
    </figure>
  );
}
