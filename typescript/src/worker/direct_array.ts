// A child array of a direct call.
import { invalid } from "../base/errors.js";
import type * as Api from "../generated/api.js";
import type { Child, Outcome } from "./direct_journal.js";
import { newId } from "./direct_run.js";

const ITEMS_MAX = 10_000;

type StartItem = (given: { item: unknown; itemIndex: number; itemCount: number }) => Child;

function checkCount(count: number): number {
  if (count <= ITEMS_MAX) return count;
  throw invalid("items", `a direct call runs at most ${ITEMS_MAX} items of an array`, "test it with a Server");
}

function itemsOf({ items, axes, range_first, range_last }: Api.FanOut): unknown[] {
  if (Array.isArray(items)) return items;
  if (range_first !== undefined) {
    const length = checkCount(Number(range_last) - Number(range_first) + 1);
    return Array.from({ length }, (_, index) => Number(range_first) + index);
  }
  if (!axes) throw invalid("items", "must be an array, { first, last } or { axes }");
  let combinations: object[] = [{}];
  for (const { name, values } of axes as { name: string; values: unknown[] }[]) {
    checkCount(combinations.length * values.length);
    combinations = combinations.flatMap((others) => values.map((value) => ({ ...others, [name]: value })));
  }
  return combinations;
}

export function startArray(fanOut: Api.FanOut, startItem: StartItem): Child {
  const items = itemsOf(fanOut);
  const total = checkCount(items.length);
  const percent = fanOut.max_failures_percent;
  const failuresMax = percent === undefined ? fanOut.max_failures : Math.floor((total * percent) / 100);
  const counts = { total, waiting: 0, under_way: 0, completed: 0, failed: 0, canceled: 0, skipped: 0, cached: 0 };
  const started: Child[] = [];
  let firstFailure: Outcome | undefined;
  let isStopped = false;

  const startNext = () => {
    const itemIndex = started.length;
    if (itemIndex === total || isStopped || counts.failed > (failuresMax ?? total)) return undefined;
    started.push(startItem({ item: items[itemIndex], itemIndex, itemCount: total }));
    return started[itemIndex];
  };
  const runFrom = async (first: Child | undefined) => {
    for (let child = first; child; child = startNext()) {
      const end = await child.ended;
      counts[end.outcome === "completed" ? "completed" : "failed"]++;
      if (end.outcome !== "completed") firstFailure ??= end;
      isStopped ||= end.child_state === "canceled";
    }
  };
  const lanes = Array.from({ length: Math.min(fanOut.max_parallel || total, total) }, () => runFrom(startNext()));
  return {
    id: newId(),
    ended: Promise.all(lanes).then((): Outcome => {
      if (total === 0) return { outcome: "failed", message: "an array must have at least one item" };
      if (counts.failed <= (failuresMax ?? 0)) return { outcome: "completed", items: counts };
      const message = `${counts.failed} of ${total} items failed; the first: ${firstFailure?.message}`;
      return { outcome: "failed", child_state: "failed", child_reason: "items_failed", message };
    }),
    signal() {
      throw invalid("handle", "stands for an array, which takes no signals");
    },
    stop() {
      isStopped = true;
      for (const child of started) child.stop();
    },
  };
}
