// Places the boxes of a graph in columns, and routes the edges so that none passes behind a box.
import dagre from "@dagrejs/dagre";
import type { Graph } from "./groups";

export interface Size {
  width: number;
  height: number;
}

export interface Box extends Size {
  x: number;
  y: number;
}

export interface Layout extends Size {
  /** By node id. */
  boxes: Map<string, Box>;
  /** `path` is an SVG path. */
  lines: { from: string; to: string; path: string }[];
  /** Around the `finally` steps, to the right of all others. */
  finallyFrame?: Box;
}

export const boxSize: Size = { width: 176, height: 48 };
const margin = 12;
const columnGap = 40;
const frameTitleHeight = 16;

interface Column {
  left: number;
  right: number;
}

type Point = { x: number; y: number };

/**
 * dagre keeps a lane free for an edge in each column that it crosses, but joins the lanes with straight lines that cut
 * through boxes. This path stays level within a column, and changes its height only in the gaps between columns.
 */
function route(from: Box, to: Box, lanes: Point[], columns: Map<number, Column>, shift: Point): string {
  // Groups of steps can need each other, so an edge may run backwards.
  const [first, last, points] = from.x < to.x ? [from, to, lanes] : [to, from, lanes.toReversed()];
  const columnAt = (x: number) => columns.get(Math.round(x));
  const stops = [
    { x: first.x + first.width / 2, y: first.y + first.height / 2 },
    ...points.slice(1, -1).map(({ x, y }) => ({ x: x + shift.x, y: y + shift.y })),
    { x: last.x + last.width / 2, y: last.y + last.height / 2 },
  ];
  let path = `M${first.x + first.width} ${stops[0].y}`;
  let previous: { column: Column; y: number } | undefined;
  for (const { x, y } of stops) {
    const column = columnAt(x);
    if (!column) continue;
    if (previous && previous.y !== y) {
      const bend = (previous.column.right + column.left) / 2;
      path += `H${previous.column.right}C${bend} ${previous.y} ${bend} ${y} ${column.left} ${y}`;
    }
    previous = { column, y };
  }
  return `${path}H${last.x}`;
}

/** Lays out the `finally` steps or the others; no edge joins the two. The part is added to a layout by `addTo`. */
function layOutPart(graph: Graph, isFinally: boolean, sizes: Map<string, Size>) {
  const part = new dagre.graphlib.Graph();
  // The default ranker takes seconds for 500 steps.
  part.setGraph({ rankdir: "LR", ranker: "tight-tree", nodesep: 16, edgesep: 6, ranksep: columnGap });
  part.setDefaultEdgeLabel(() => ({}));
  const nodes = graph.nodes.filter((one) => one.isFinally === isFinally);
  if (nodes.length === 0) return undefined;
  for (const { id } of nodes) part.setNode(id, { ...(sizes.get(id) ?? boxSize) });
  const edges = graph.edges.filter(([from]) => part.hasNode(from));
  for (const [from, to] of edges) part.setEdge(from, to);
  dagre.layout(part);
  // dagre's own size leaves out lanes that lie above or below all boxes.
  const heights = [
    ...nodes.map(({ id }) => part.node(id)).flatMap(({ y, height }) => [y - height / 2, y + height / 2]),
    ...edges.flatMap(([from, to]) => part.edge(from, to).points.map(({ y }: Point) => y)),
  ];
  const [top, bottom] = [heights.reduce((a, b) => Math.min(a, b)), heights.reduce((a, b) => Math.max(a, b))];

  const addTo = (layout: Layout, corner: Point) => {
    const shift = { x: corner.x, y: corner.y - top };
    const columns = new Map<number, Column>();
    const boxOf = (id: string): Box => {
      const { x, y, width, height } = part.node(id);
      return { x: x + shift.x - width / 2, y: y + shift.y - height / 2, width, height };
    };
    for (const { id } of nodes) {
      const box = boxOf(id);
      const middle = Math.round(box.x + box.width / 2);
      layout.boxes.set(id, box);
      if (box.x < (columns.get(middle)?.left ?? Infinity))
        columns.set(middle, { left: box.x, right: box.x + box.width });
    }
    for (const [from, to] of edges)
      layout.lines.push({ from, to, path: route(boxOf(from), boxOf(to), part.edge(from, to).points, columns, shift) });
  };
  return { width: part.graph().width ?? 0, height: bottom - top, addTo };
}

/** `sizes` holds the nodes that are larger than `boxSize`, by id. */
export function layOut(graph: Graph, sizes = new Map<string, Size>()): Layout {
  const [main, last] = [layOutPart(graph, false, sizes), layOutPart(graph, true, sizes)];
  const frame = last && { width: last.width + 2 * margin, height: last.height + 2 * margin + frameTitleHeight };
  const height = Math.max(main?.height ?? 0, frame?.height ?? 0) + 2 * margin;
  const layout: Layout = { boxes: new Map(), lines: [], width: (main?.width ?? 0) + 2 * margin, height };
  main?.addTo(layout, { x: margin, y: (height - main.height) / 2 });
  if (last && frame) {
    const corner = { x: layout.width + margin, y: (height - frame.height) / 2 };
    last.addTo(layout, { x: corner.x + margin, y: corner.y + margin + frameTitleHeight });
    layout.finallyFrame = { ...corner, ...frame };
    layout.width = corner.x + frame.width + margin;
  }
  return layout;
}
