import { useEffect, useRef } from "preact/hooks";
import uPlot from "uplot";
import { clockTime, isUtc } from "./clock";
import { stepsMs } from "./ticks";
import "uplot/dist/uPlot.min.css";

export interface Line {
  name: string;
  color: string; // a variable of the style sheet: "--running"
  values: (number | null)[];
}

/** A named moment, in seconds since 1970. */
export interface Mark {
  name: string;
  time: number;
}

export const colorOf = (variable: string) => getComputedStyle(document.documentElement).getPropertyValue(variable).trim();

/** A value without a neighbour is part of no line, so it is drawn as a dot. */
function lonePoints(plot: uPlot, series: number): number[] {
  const values = Array.from(plot.data[series]);
  const has = (at: number) => typeof values[at] === "number";
  return values.flatMap((_, at) => (has(at) && !has(at - 1) && !has(at + 1) ? at : []));
}

const tickSeconds = stepsMs.map((ms) => ms / 1_000).filter((seconds) => seconds >= 1);
const markNameMax = 16;

/** Draws a dashed line for each mark. Where names would overlap, the newer mark keeps its name. */
function drawMarks(plot: uPlot, marks: Mark[]): void {
  const { ctx, bbox } = plot;
  const gap = 4 * uPlot.pxRatio;
  ctx.save();
  ctx.strokeStyle = ctx.fillStyle = colorOf("--accent");
  ctx.lineWidth = uPlot.pxRatio;
  ctx.setLineDash([gap, gap]);
  ctx.font = `${12 * uPlot.pxRatio}px system-ui, sans-serif`;
  ctx.textAlign = "left";
  ctx.textBaseline = "bottom";
  let freeUntil = Infinity;
  for (const { name, time } of [...marks].reverse()) {
    const x = plot.valToPos(time, "x", true);
    ctx.stroke(new Path2D(`M ${x} ${bbox.top} v ${bbox.height}`));
    const label = name.length > markNameMax ? `${name.slice(0, markNameMax)}…` : name;
    const { width } = ctx.measureText(label);
    const left = Math.min(x - width / 2, ctx.canvas.width - width);
    if (left + width > freeUntil) continue;
    ctx.fillText(label, left, bbox.top - gap / 2);
    freeUntil = left - gap;
  }
  ctx.restore();
}

/** Lines over time (seconds since 1970). What it shows is said in words, too: `summary`. The scale ends at `least` or above. `span` has the ends of the time axis. */
export function Chart({ times, lines, marks = [], span, summary, unit, least }: { times: number[]; lines: Line[]; marks?: Mark[]; span: [number, number]; summary: string; unit: (value: number) => string; least: number }) {
  const box = useRef<HTMLDivElement>(null);
  const plot = useRef<uPlot | null>(null);
  const ends = useRef(span);
  ends.current = span;
  const marked = useRef(marks);
  marked.current = marks;
  const names = lines.map((one) => one.name).join();
  useEffect(() => {
    const place = box.current!;
    const height = 170;
    const draw = () => {
      plot.current?.destroy();
      const axis = { stroke: colorOf("--quiet"), grid: { stroke: colorOf("--line"), width: 1 }, ticks: { show: false } };
      plot.current = new uPlot(
        {
          width: place.clientWidth,
          height,
          padding: [null, 32, null, null], // room for half of the last label
          ...(isUtc.value && { tzDate: (seconds: number) => uPlot.tzDate(new Date(seconds * 1_000), "Etc/UTC") }),
          legend: { show: true, live: true },
          // The newest values stand there until somebody points at others.
          hooks: { draw: [(own) => own.cursor.idx == null && own.setLegend({ idx: own.data[0].length - 1 }, false), (own) => drawMarks(own, marked.current)] },
          cursor: { y: false, points: { size: 6 } },
          scales: { x: { range: () => ends.current }, y: { range: (_, __, max) => [0, Math.max(max * 1.1, least)] } },
          axes: [{ ...axis, size: 28, space: 70, incrs: tickSeconds, values: (_, ticks, __, ___, step) => ticks.map((at) => clockTime(at * 1_000, step < 60 ? "seconds" : "minutes")) }, { ...axis, size: 72, values: (_, ticks) => ticks.map(unit) }],
          series: [{ value: (_, at) => (at === null ? "–" : clockTime(at * 1_000)) }, ...lines.map((one) => ({ label: one.name, stroke: colorOf(one.color), width: 2, value: (_: uPlot, value: number | null) => (value === null ? "–" : unit(value)), points: { show: false, size: 4, fill: colorOf(one.color), filter: lonePoints } }))],
        },
        [times, ...lines.map((one) => one.values)] as uPlot.AlignedData,
        place,
      );
    };
    draw();
    const size = new ResizeObserver(() => plot.current?.setSize({ width: place.clientWidth, height }));
    size.observe(place);
    const dark = matchMedia("(prefers-color-scheme: dark)");
    dark.addEventListener("change", draw);
    return () => {
      size.disconnect();
      dark.removeEventListener("change", draw);
      plot.current?.destroy();
      plot.current = null;
    };
  }, [names, isUtc.value]);
  useEffect(() => plot.current?.setData([times, ...lines.map((one) => one.values)] as uPlot.AlignedData), [times, lines]);
  return <div ref={box} class="chart" role="img" aria-label={summary} />;
}
