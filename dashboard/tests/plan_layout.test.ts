// The geometry of the plan graph, on seeded random plans. HIVE_LAYOUT_SEEDS=1000 tries more of them.
import { expect, test } from "vitest";
import { type Graph, graphOf } from "../src/plan/groups";
import { type Box, type Layout, layOut, type Size } from "../src/plan/layout";
import { joinShape } from "../src/plan/outline";
import { isShort } from "./run_length";

const seeds = Array.from({ length: Number(process.env.HIVE_LAYOUT_SEEDS ?? (isShort ? 3 : 20)) }, (_, at) => at + 1);

/** Returns a generator of whole numbers below a bound. */
function randomOf(seed: number) {
  let state = seed * 7919;
  return (bound: number) => {
    state = (state * 48271) % 2147483647;
    return state % bound;
  };
}

function graphWith(names: string[], needs: number[][], finallySteps: number): Graph {
  const columns = {
    names,
    types: names.map(() => 0),
    type_names: ["process"],
    need_counts: needs.map((one) => one.length),
    needs: needs.flat(),
  };
  return graphOf(joinShape([columns as never]), finallySteps);
}

/** Steps need earlier ones of their own part, which is `finally` or not. */
function randomGraph(random: (bound: number) => number, count: number): Graph {
  const finallySteps = random(5);
  const needs = Array.from({ length: count }, (_, at) => {
    const first = at < count - finallySteps ? 0 : count - finallySteps;
    return at === first ? [] : [...new Set(Array.from({ length: random(4) }, () => first + random(at - first)))];
  });
  return graphWith(
    needs.map((_, at) => `step-${at}`),
    needs,
    finallySteps,
  );
}

/** Points along an SVG path, at most about 2 px apart. */
function pointsOf(path: string): [number, number][] {
  const points: [number, number][] = [];
  for (const [, command, text] of path.matchAll(/([A-Z])([^A-Z]*)/g)) {
    const values = text.split(" ").map(Number);
    if (command === "M") {
      points.push([values[0], values[1]]);
      continue;
    }
    expect("HC").toContain(command);
    const [x, y] = points[points.length - 1];
    const [x1, y1, x2, y2, x3, y3] = command === "C" ? values : [x, y, values[0], y, values[0], y];
    const count = Math.ceil(Math.hypot(x3 - x, y3 - y)) + 1;
    for (let at = 1; at <= count; ++at) {
      const [t, u] = [at / count, 1 - at / count];
      const cubic = (a: number, b: number, c: number, d: number) =>
        u * u * u * a + 3 * u * u * t * b + 3 * u * t * t * c + t * t * t * d;
      points.push([cubic(x, x1, x2, x3), cubic(y, y1, y2, y3)]);
    }
  }
  return points;
}

const contains = (box: Box, [x, y]: [number, number], slack: number) =>
  x > box.x - slack && x < box.x + box.width + slack && y > box.y - slack && y < box.y + box.height + slack;
const overlaps = (a: Box, b: Box) =>
  a.x < b.x + b.width && b.x < a.x + a.width && a.y < b.y + b.height && b.y < a.y + a.height;

function faultsOf(graph: Graph, layout: Layout): string[] {
  const faults: string[] = [];
  const boxes = [...layout.boxes];
  const whole = { x: 0, y: 0, width: layout.width, height: layout.height };
  if (boxes.length !== graph.nodes.length || layout.lines.length !== graph.edges.length)
    faults.push("a box or an edge is missing");
  for (const { from, to, path } of layout.lines) {
    const points = pointsOf(path);
    const ends = [points[0], points[points.length - 1]];
    if (!points.every((point) => contains(whole, point, 0))) faults.push(`${from}-${to} leaves the picture`);
    for (const [id, box] of boxes) {
      const isEnd = id === from || id === to;
      if (isEnd && !ends.some((point) => contains(box, point, 0.01))) faults.push(`${from}-${to} does not touch ${id}`);
      // An edge keeps 2 px away from other boxes above and below it.
      const area = isEnd ? box : { ...box, y: box.y - 2, height: box.height + 4 };
      if (points.some((point) => contains(area, point, -0.01))) faults.push(`${from}-${to} passes behind ${id}`);
    }
  }
  const frame = layout.finallyFrame;
  for (const [id, box] of boxes) {
    if (boxes.some(([other, second]) => other !== id && overlaps(box, second)))
      faults.push(`${id} overlaps another box`);
    const corners: [number, number][] = [
      [box.x, box.y],
      [box.x + box.width, box.y + box.height],
    ];
    const isFinally = graph.nodes[Number(id)].isFinally;
    if (!corners.every((point) => contains(isFinally && frame ? frame : whole, point, 0)))
      faults.push(`${id} is outside its frame`);
    if (isFinally ? !frame : frame && box.x + box.width >= frame.x)
      faults.push(`${id} is on the wrong side of finally`);
  }
  return faults;
}

test.each(seeds)("no edge passes behind a box, and finally comes last, with seed %i", (seed) => {
  const random = randomOf(seed);
  const graph = randomGraph(random, 6 + random(30));
  expect(faultsOf(graph, layOut(graph))).toEqual([]);
  // Expanded sub-plans are large boxes.
  const sizes = new Map<string, Size>(
    graph.nodes
      .filter(() => random(6) === 0)
      .map(({ id }) => [id, { width: 180 + random(600), height: 100 + random(400) }]),
  );
  expect(faultsOf(graph, layOut(graph, sizes))).toEqual([]);
});

test("groups that need each other are routed too, and finally steps have a group of their own", () => {
  const names = Array.from({ length: 603 }, (_, at) => `${"abcde"[at % 5]}-${at}`);
  const graph = graphWith(
    names,
    names.map((_, at) => (at === 0 || at >= 600 ? [] : [at - 1])),
    3,
  );
  expect(graph.edges).toContainEqual(["4", "0"]);
  expect(graph.nodes.filter((one) => one.isFinally).flatMap((one) => one.steps)).toEqual([600, 601, 602]);
  expect(faultsOf(graph, layOut(graph))).toEqual([]);
});

test("a plan of few steps but very many edges is grouped", () => {
  const names = Array.from({ length: 400 }, (_, at) => `${at < 200 ? "map" : "reduce"}-${at}`);
  const maps = Array.from({ length: 200 }, (_, at) => at);
  const graph = graphWith(
    names,
    names.map((_, at) => (at < 200 ? [] : maps)),
    0,
  );
  expect(graph.nodes.map((one) => one.name)).toEqual(["map-0–199", "reduce-200–399"]);
});
