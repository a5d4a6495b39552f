import dagre from "@dagrejs/dagre";
import { useEffect, useMemo, useRef, useState } from "preact/hooks";
import { count, duration } from "../parts/text";
import { Cells } from "./cells";
import { countStates, graphOf, runTime, type Graph, type Node } from "./groups";
import { criticalSteps, type Outline } from "./outline";

const width = 190;
const height = 46;

interface Placed {
  nodes: (Node & { x: number; y: number })[];
  lines: { path: string; from: string; to: string }[];
  width: number;
  height: number;
}

function place(graph: Graph): Placed {
  const layout = new dagre.graphlib.Graph();
  layout.setGraph({ rankdir: "LR", nodesep: 12, edgesep: 4, ranksep: 50, marginx: 8, marginy: 8 });
  layout.setDefaultEdgeLabel(() => ({}));
  for (const one of graph.nodes) layout.setNode(one.id, { width, height });
  for (const [from, to] of graph.edges) layout.setEdge(from, to);
  dagre.layout(layout);
  const size = layout.graph();
  return {
    nodes: graph.nodes.map((one) => {
      const { x, y } = layout.node(one.id);
      return { ...one, x: x - width / 2, y: y - height / 2 };
    }),
    lines: graph.edges.map(([from, to]) => {
      const { points } = layout.edge(from, to);
      const rest = points.slice(1).map(({ x, y }: { x: number; y: number }) => `L${x.toFixed(1)} ${y.toFixed(1)}`);
      return { path: `M${points[0].x.toFixed(1)} ${points[0].y.toFixed(1)}${rest.join("")}`, from, to };
    }),
    width: size.width ?? 0,
    height: size.height ?? 0,
  };
}

/** `tail`: so much of the end stays, where names differ. */
const cut = (text: string, length: number, tail = 0) => (text.length > length ? text.slice(0, length - 1 - tail) + "…" + text.slice(text.length - tail) : text);

/** `open`: shows a step. */
export function GraphView({ outline, nodeTime, open }: { outline: Outline; nodeTime: number; open?: (step: number) => void }) {
  const graph = useMemo(() => graphOf(outline.shape), [outline.shape]);
  const placed = useMemo(() => place(graph), [graph]);
  const critical = useMemo(() => criticalSteps(outline), [outline.plan.critical_path?.join(), outline.shape]);
  const [zoom, setZoom] = useState(1);
  const [chosen, setChosen] = useState<string | null>(null);
  const group = graph.nodes.find((one) => one.id === chosen);
  const box = useRef<HTMLDivElement>(null);
  useEffect(() => void (box.current!.scrollTop = placed.nodes[0]?.y - box.current!.clientHeight / 2), [placed]); // where it begins
  const opened = useRef<HTMLElement>(null);
  useEffect(() => opened.current?.scrollIntoView({ block: "nearest" }), [chosen]);
  const isGrouped = graph.nodes.length !== outline.shape.names.length;
  const isCritical = new Set(graph.nodes.filter((one) => one.steps.some((step) => critical.has(step))).map((one) => one.id));
  const choose = (node: Node) => (node.steps.length === 1 ? open?.(node.steps[0]) : setChosen(node.id === chosen ? null : node.id));
  return (
    <>
      <p class="tools">
        {isGrouped && <span class="quiet">{count(outline.shape.names.length)} steps. Similar steps are grouped. </span>}
        <button type="button" aria-label="Zoom out" onClick={() => setZoom(zoom / 1.25)}>
          −
        </button>
        <button type="button" aria-label="Zoom in" onClick={() => setZoom(zoom * 1.25)}>
          +
        </button>
      </p>
      <div ref={box} class="graph" tabIndex={0} role="group" aria-label="Graph of the steps">
        <svg width={placed.width * zoom} height={placed.height * zoom} viewBox={`0 0 ${placed.width} ${placed.height}`}>
          {placed.lines.map((one) => (
            <path key={`${one.from} ${one.to}`} d={one.path} class={isCritical.has(one.from) && isCritical.has(one.to) ? "critical" : ""} />
          ))}
          {placed.nodes.map((one) => {
            const counts = countStates(one.steps, outline.progress);
            const states = Object.entries(counts);
            const time = one.steps.length === 1 ? runTime(outline, one.steps[0], nodeTime) : 0;
            const text = one.steps.length === 1 ? states[0][0] + (time ? `, ${duration(time)}` : "") : states.map(([state, value]) => `${count(value)} ${state}`).join(", ");
            let at = 0;
            return (
              <g key={one.id} transform={`translate(${one.x} ${one.y})`} class={`node ${one.id === chosen ? "chosen" : ""}`} role="button" tabIndex={0} onClick={() => choose(one)} onKeyDown={(event) => event.key === "Enter" && choose(one)}>
                <title>{`${one.name}\n${text}`}</title>
                <rect width={width} height={height} rx="6" class={isCritical.has(one.id) ? "critical" : ""} />
                <text x="10" y="18">
                  {cut(one.name, one.steps.length > 1 ? 16 : 25, 10)}
                </text>
                {one.steps.length > 1 && (
                  <text x={width - 8} y="18" class="count">
                    {count(one.steps.length)}
                  </text>
                )}
                <text x="10" y="33" class="quiet">
                  {cut(text, 30)}
                </text>
                {states.map(([state, value]) => {
                  const part = ((width - 12) * value) / one.steps.length;
                  const bar = <rect key={state} x={6 + at} y={height - 7} width={part} height="4" class={`fill ${state}`} />;
                  at += part;
                  return bar;
                })}
              </g>
            );
          })}
        </svg>
      </div>
      {group && (
        <section ref={opened} aria-label={group.name}>
          <h3>
            {group.name} <span class="quiet">{count(group.steps.length)} steps</span>
          </h3>
          <Cells states={group.steps.map((step) => outline.progress.states[step]).join("")} nameOf={(at) => outline.shape.names[group.steps[at]]} open={open && ((at) => open(group.steps[at]))} />
        </section>
      )}
    </>
  );
}
