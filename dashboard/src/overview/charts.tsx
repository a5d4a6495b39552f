// Throughput and wait times, from the history that the node keeps in memory.
import { useMemo } from "preact/hooks";
import { activity } from "../api/live";
import { usePolled } from "../api/query";
import type { Activity, Status } from "../api/types";
import { useFields } from "../parts/address";
import { Chart, type Line } from "../parts/chart";
import { Missing } from "../parts/page";
import { count, duration, plural, short } from "../parts/text";

/** The event stream keeps the first range current, and the others are read again every `refreshMs`. */
const ranges = [
  { key: "15m", name: "15 minutes", periods: 180, period_ms: 5_000 },
  { key: "1h", name: "1 hour", periods: 120, period_ms: 30_000 },
  { key: "24h", name: "24 hours", periods: 144, period_ms: 600_000 },
];
type Range = (typeof ranges)[number];
const refreshMs = 10_000;

const perSecond = (value: number) => `${value < 10 ? Number(value.toPrecision(2)) : short(value)}/s`;

function Lines({ periods, range, status }: { periods: Activity[]; range: Range; status: Status }) {
  const end = Date.parse(status.now_at);
  // The history begins when the node started, unless it has periods from before a restart.
  const [booted, first] = [end - status.uptime_ms, Date.parse(periods[0].begin_at)];
  const firstLive = Date.parse(activity.peek()[0]?.begin_at ?? status.now_at);
  const started = booted < first + range.period_ms ? Math.min(booted, firstLive) : first;
  const begin = end - range.periods * range.period_ms;
  // A crash loses the counts since the last save, and a member may have missed the time that it was away.
  const spansRestart = booted > Math.max(begin, started + ranges[0].period_ms);
  const { times, rates, waits } = useMemo(() => {
    const begins = periods.map((one) => Date.parse(one.begin_at));
    // The node has seen only a part of its first period and of the newest one.
    const seconds = begins.map(
      (at) => Math.max(ranges[0].period_ms, Math.min(at + range.period_ms, end) - Math.max(at, started)) / 1_000,
    );
    const rate = (key: "created" | "completed" | "failed", color: string): Line => ({
      name: key,
      color,
      values: periods.map((one, at) => one[key] / seconds[at]),
    });
    const wait = (name: string, color: string, key: "wait_p50_ms" | "wait_p99_ms"): Line => ({
      name,
      color,
      values: periods.map((one) => (one.started ? one[key] : null)),
    });
    return {
      times: begins.map((at) => at / 1_000),
      rates: [
        { ...rate("created", "--queued"), name: "submissions" },
        rate("completed", "--completed"),
        rate("failed", "--failed"),
      ],
      waits: [wait("p50", "--running", "wait_p50_ms"), wait("p99", "--scheduled", "wait_p99_ms")],
    };
  }, [periods]);
  const sum = (key: "completed" | "failed") => count(periods.reduce((total, one) => total + one[key], 0));
  // The node's "created" leaves out the items of arrays, so its total cannot be compared with these.
  const totals = `${sum("completed")} completed, ${sum("failed")} failed`;
  const submissions = periods.reduce((total, one) => total + one.created, 0);
  const worst = `highest p99: ${duration(Math.max(...periods.map((one) => one.wait_p99_ms)))}`;
  // The shortest range fills its width from the start, so that a new node shows more than a sliver.
  const last = times[times.length - 1];
  const span: [number, number] =
    range === ranges[0] ? [Math.min(times[0], last - 30), last] : [begin / 1_000, end / 1_000];
  return (
    <>
      <div class="charts">
        <section>
          <h3>
            Throughput{" "}
            <small class="quiet">
              {totals}
              {spansRestart && " (may be partial: this node has restarted)"}
            </small>
          </h3>
          <Chart
            times={times}
            lines={rates}
            span={span}
            unit={perSecond}
            least={0.1}
            summary={`Throughput in the last ${range.name}: ${totals}`}
          />
          <p class="quiet note">
            {plural(submissions, "submission")}. An array is submitted once, but each item completes or fails.
          </p>
        </section>
        <section>
          <h3>
            Queue wait time <small class="quiet">{worst}</small>
          </h3>
          <Chart
            times={times}
            lines={waits}
            span={span}
            unit={duration}
            least={20}
            summary={`Queue wait time in the last ${range.name}, ${worst}`}
          />
        </section>
      </div>
      {started > begin && (
        <p class="quiet note">The history goes back {duration(Math.floor((end - started) / 1_000) * 1_000)}.</p>
      )}
    </>
  );
}

export function Charts({ status }: { status: Status }) {
  const [fields, change] = useFields();
  const isYoung = status.uptime_ms < ranges[0].periods * ranges[0].period_ms;
  const range = ranges.find((one) => one.key === fields.get("range")) ?? ranges[isYoung ? 0 : 1];
  const isLive = range === ranges[0];
  const history = usePolled<Status>(
    isLive ? null : `/status?activity_periods=${range.periods}&activity_period_ms=${range.period_ms}`,
    refreshMs,
  );
  // The newest 5 seconds are not over yet, and would always look like a drop.
  const live = useMemo(
    () => (activity.value.length > 1 ? activity.value.slice(0, -1) : activity.value),
    [activity.value],
  );
  const periods = isLive ? live : history.data?.activity;
  return (
    <section>
      <header class="section">
        <h2>Activity</h2>
        <span class="chips">
          {ranges.map((one) => (
            <button key={one.key} type="button" aria-pressed={one === range} onClick={() => change({ range: one.key })}>
              {one.name}
            </button>
          ))}
        </span>
      </header>
      {!periods && (
        <div class="chart">
          <Missing problem={history.problem} />
        </div>
      )}
      {periods?.length === 0 && <p class="empty">No activity yet. Charts appear once there are tasks.</p>}
      {periods && periods.length > 0 && <Lines periods={periods} range={range} status={history.data ?? status} />}
    </section>
  );
}
