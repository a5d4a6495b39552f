import type { TypeStats } from "../api/schema_types";
import { baselineOf, type Figure, textOf } from "./figures";
import "./task_types.css";

/** A figure of the current period, above that of the baseline. */
export function Comparison({ figure, stats }: { figure: Figure; stats?: TypeStats }) {
  const before = textOf(figure, stats?.previous);
  return (
    <span class="stacked">
      <b class={stats && figure.isBad?.(stats) ? "bad" : undefined}>{textOf(figure, stats?.current) ?? "–"}</b>{" "}
      {before && <small title={stats && baselineOf(stats)}>was {before}</small>}
    </span>
  );
}
