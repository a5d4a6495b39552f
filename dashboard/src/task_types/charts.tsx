// A task type's history, with a mark where each worker version began.
import type { TypeFigures, TypeStats } from "../api/schema_types";
import { Chart } from "../parts/chart";
import { failureRate, type Figure, figures } from "./figures";

const charts: { title: string; least: number; lines: [name: string, color: string, figure: Figure][] }[] = [
  {
    title: "Attempts",
    least: 1,
    lines: [
      ["started", "--running", figures.rate],
      ["failed", "--failed", failureRate],
    ],
  },
  {
    title: "Run time",
    least: 20,
    lines: [
      ["p50", "--running", figures.run_p50],
      ["p95", "--scheduled", figures.run_p95],
    ],
  },
  {
    title: "Queue wait time",
    least: 20,
    lines: [
      ["p50", "--running", figures.wait_p50],
      ["p95", "--scheduled", figures.wait_p95],
    ],
  },
];

const secondsOf = (at: string): number => Date.parse(at) / 1_000;

/** Leaves out a span that has only just begun, whose rate would look like a drop or a spike. */
function settled(series: TypeFigures[]): TypeFigures[] {
  const [before, last] = series.slice(-2);
  return last && last.covered_ms < before.covered_ms / 2 ? series.slice(0, -1) : series;
}

export function TypeCharts({ stats: { series, versions }, now }: { stats: TypeStats; now: string }) {
  if (series.length === 0) return null;
  const shown = settled(series);
  // A value stands at the end of its span, so that a version's effect never appears before its mark.
  const times = shown.map((_, at) => secondsOf(series.at(at + 1)?.begin_at ?? now));
  const span: [number, number] = [secondsOf(series[0].begin_at), secondsOf(now)];
  const marks = versions
    .map((one) => ({ name: one.version, time: secondsOf(one.first_seen_at) }))
    .filter((one) => one.time >= span[0]);
  const marked = marks.length > 0 ? `, with marks for the versions ${marks.map((one) => one.name).join(", ")}` : "";
  return (
    <div class="charts">
      {charts.map(({ title, least, lines }) => (
        <section key={title}>
          <h2>{title}</h2>
          <Chart
            times={times}
            lines={lines.map(([name, color, figure]) => ({ name, color, values: shown.map(figure.valueIn) }))}
            marks={marks}
            span={span}
            unit={lines[0][2].format}
            least={least}
            summary={`${title} over time${marked}`}
          />
        </section>
      ))}
    </div>
  );
}
