// Runs by steps: a column for each run, oldest on the left, and a row for each step. Only the rows in view are in the document.
import { useSignal, type ReadonlySignal } from "@preact/signals";
import { useLayoutEffect, useMemo, useRef, useState } from "preact/hooks";
import { taskStates } from "../api/types";
import { dateTime, isUtc } from "../parts/clock";
import { stepPath } from "../parts/links";
import { State } from "../parts/state";
import { count, duration, plural, words } from "../parts/text";
import { changeText, trendOf } from "./trend";
import "./grid.css";

/** A run of a plan, or of a schedule's single task, which has no steps. */
export interface GridRun {
  href: string;
  state: string;
  created_at: string;
  /** 0 until the run has ended. */
  duration_ms: number;
  /** A digit for each step, which is the number of its state. */
  step_states: string;
  step_durations_ms: number[];
  plan_id?: string;
}

interface Cell {
  /** Absent if the run has no such step. */
  state?: string;
  duration_ms: number;
}

/** Keep these equal to the heights in grid.css. */
const rowHeight = 24;
const headHeight = 64;
const rowsInView = 24;
const margin = 3;
/** Keeps a difference of a few milliseconds from filling a bar. */
const scaleMinMs = 200;
const failedDigit = String(taskStates.indexOf("failed") + 1);
/** With fewer steps, all are in view and filters would be clutter. */
const filterFrom = 13;
const moves = new Map([
  ["ArrowLeft", [0, -1]],
  ["ArrowRight", [0, 1]],
  ["ArrowUp", [-1, 0]],
  ["ArrowDown", [1, 0]],
  ["PageUp", [-20, 0]],
  ["PageDown", [20, 0]],
  ["Home", [0, -Infinity]],
  ["End", [0, Infinity]],
]);

const clamp = (value: number, most: number) => Math.max(0, Math.min(value, most));

function Summary({ cells }: { cells: Cell[] }) {
  // A reused step has no duration.
  const trend = trendOf(
    cells.filter((one) => one.state === "completed" && one.duration_ms > 0).map((one) => one.duration_ms),
  );
  const failures = cells.filter((one) => one.state === "failed").length;
  return (
    <>
      <td class="figure">{trend.median_ms === undefined ? "–" : duration(trend.median_ms)}</td>
      <td class={`figure ${!trend.change ? "quiet" : trend.change > 0 ? "slower" : "faster"}`}>
        {trend.change === undefined ? "–" : changeText(trend.change)}
      </td>
      <td class={`figure ${failures ? "bad" : "quiet"}`}>{count(failures)}</td>
    </>
  );
}

/** The row of one step, or without `step` that of the whole runs. `tabColumn` is the cell that the Tab key reaches. */
function Row({
  runs,
  times,
  step,
  place,
  tabColumn,
}: {
  runs: GridRun[];
  times: string[];
  step?: { name: string; index: number };
  place: number;
  tabColumn?: number;
}) {
  const cells: Cell[] = step
    ? runs.map((run) => ({
        state: taskStates[Number(run.step_states[step.index]) - 1],
        duration_ms: run.step_durations_ms[step.index],
      }))
    : runs;
  const isBar = ({ state, duration_ms }: Cell) => state === "completed" || (!step && duration_ms > 0);
  const longest = Math.max(scaleMinMs, ...cells.filter(isBar).map((one) => one.duration_ms));
  const name = step?.name ?? "Whole run";
  return (
    <tr aria-rowindex={place + 2} data-row={place} class={step ? "" : "whole"}>
      <th scope="row" title={name}>
        {name}
      </th>
      {cells.map((cell, at) => {
        const { state, duration_ms } = cell;
        const run = runs[at];
        const outcome = !state
          ? "not in this run"
          : words(state) + (duration_ms > 0 ? ` in ${duration(duration_ms)}` : "");
        return (
          <td key={run.href}>
            {/* biome-ignore lint/a11y/useAnchorContent: aria-label names it, and hidden text would add thousands of elements */}
            <a
              href={step && state && run.plan_id ? stepPath(run.plan_id, step.name) : run.href}
              class={`${state ?? "absent"}${isBar(cell) ? " timed" : ""}`}
              style={isBar(cell) ? { "--share": `${Math.round(15 + (85 * duration_ms) / longest)}%` } : undefined}
              aria-label={`${name}, ${times[at]}: ${outcome}`}
              data-column={at}
              tabIndex={at === tabColumn ? 0 : -1}
            />
          </td>
        );
      })}
      <Summary cells={cells} />
    </tr>
  );
}

const Caption = ({ text }: { text: ReadonlySignal<string> }) => (
  <figcaption>
    {text.value ||
      "Each column is a run, with the newest on the right. A taller bar took longer. Select a cell to open it."}
  </figcaption>
);

function Cells({ runs, steps }: { runs: GridRun[]; steps: { name: string; index: number }[] }) {
  const box = useRef<HTMLDivElement>(null);
  const caption = useSignal("");
  const [topRow, setTopRow] = useState(0);
  const [focus, setFocus] = useState({ row: 0, column: Infinity, isAsked: false });
  const times = useMemo(() => runs.map((run) => dateTime(run.created_at)), [runs, isUtc.value]);
  const first = clamp(topRow - margin, steps.length - rowsInView);
  const shown = steps.slice(first, first + rowsInView + 2 * margin);
  const column = clamp(focus.column, runs.length - 1);
  // The Tab key must always find a cell, so it gets the first row while the focused one is out of view.
  const tabRow = focus.row > first && focus.row <= first + shown.length ? focus.row : 0;

  // Where not all runs fit, start at the newest.
  useLayoutEffect(() => {
    const newest = box.current?.querySelector(".whole td:nth-last-child(4)");
    if (box.current && newest)
      box.current.scrollLeft = newest.getBoundingClientRect().right + 8 - box.current.getBoundingClientRect().right;
  }, []);
  useLayoutEffect(() => {
    if (focus.isAsked)
      box.current?.querySelector<HTMLElement>(`[data-row="${focus.row}"] [data-column="${column}"]`)?.focus();
  }, [focus]);

  const move = (event: KeyboardEvent) => {
    const by = moves.get(event.key);
    const from = event.target as HTMLElement;
    if (!by || event.altKey || !from.dataset.column) return;
    event.preventDefault();
    const row = clamp(Number(from.closest("tr")?.dataset.row) + by[0], steps.length);
    if (row > 0) setTopRow(Math.max(row - rowsInView, Math.min(topRow, row - 1)));
    setFocus({ row, column: clamp(Number(from.dataset.column) + by[1], runs.length - 1), isAsked: true });
  };
  const describe = (event: Event) => {
    caption.value = (event.target as Element).closest("a")?.ariaLabel ?? "";
  };
  return (
    <figure class="run-grid">
      <div
        ref={box}
        style={{ maxHeight: `${headHeight + (rowsInView + 1) * rowHeight}px` }}
        onScroll={(event) => setTopRow(Math.floor(event.currentTarget.scrollTop / rowHeight))}
      >
        <table
          aria-label="Runs by steps"
          aria-rowcount={steps.length + 2}
          style={{ "--runs": runs.length }}
          onKeyDown={move}
          onPointerOver={describe}
          onFocusIn={describe}
        >
          <thead>
            <tr aria-rowindex={1} class="titles">
              <th scope="col">Step</th>
              <th scope="colgroup" colSpan={runs.length}>
                {plural(runs.length, "run")}
              </th>
              {["Median", "Trend", "Failed"].map((name) => (
                <th key={name} scope="col" class="figure">
                  {name}
                </th>
              ))}
            </tr>
            <Row runs={runs} times={times} place={0} tabColumn={tabRow === 0 ? column : undefined} />
          </thead>
          <tbody
            style={{
              paddingTop: `${first * rowHeight}px`,
              paddingBottom: `${(steps.length - first - shown.length) * rowHeight}px`,
            }}
          >
            {shown.map((step, at) => (
              <Row
                key={step.name}
                runs={runs}
                times={times}
                step={step}
                place={first + at + 1}
                tabColumn={tabRow === first + at + 1 ? column : undefined}
              />
            ))}
          </tbody>
        </table>
      </div>
      <Caption text={caption} />
    </figure>
  );
}

/** `runs` are newest first, as the API lists them. */
export function RunGrid({ runs, stepNames }: { runs: GridRun[]; stepNames: string[] }) {
  const [wanted, setWanted] = useState("");
  const [isFailedOnly, setFailedOnly] = useState(false);
  const oldestFirst = useMemo(() => [...runs].reverse(), [runs]);
  const steps = useMemo(
    () =>
      stepNames
        .map((name, index) => ({ name, index }))
        .filter(
          ({ name, index }) =>
            name.toLowerCase().includes(wanted.toLowerCase()) &&
            (!isFailedOnly || runs.some((run) => run.step_states[index] === failedDigit)),
        ),
    [runs, stepNames, wanted, isFailedOnly],
  );
  const states = useMemo(
    () => taskStates.filter((_, at) => runs.some((run) => run.step_states.includes(String(at + 1)))),
    [runs],
  );
  return (
    <>
      <div class="filters" hidden={stepNames.length === 0}>
        {stepNames.length >= filterFrom && (
          <>
            <input
              aria-label="Filter steps"
              placeholder="Filter steps"
              value={wanted}
              onInput={(event) => setWanted(event.currentTarget.value)}
            />
            <label class="check">
              <input
                type="checkbox"
                checked={isFailedOnly}
                onChange={(event) => setFailedOnly(event.currentTarget.checked)}
              />{" "}
              Only steps with failures
            </label>
          </>
        )}
        <span class="run-legend">
          {states.map((state) => (
            <State key={state} state={state} />
          ))}
        </span>
      </div>
      <Cells runs={oldestFirst} steps={steps} />
    </>
  );
}
