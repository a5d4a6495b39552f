import type { ComponentChildren } from "preact";
import { useEffect, useLayoutEffect, useRef, useState } from "preact/hooks";
import { fitColumns } from "./columns";

export interface Column<Row> {
  name: string;
  /** Shown in place of the name. */
  heading?: ComponentChildren;
  cell: (row: Row) => ComponentChildren;
  /** Of the grid: "1fr", "8rem". */
  width?: string;
  isNumber?: boolean;
  /** Set if the rows are sorted by this column. */
  order?: "ascending" | "descending";
  /** Left out where there is little room. */
  isExtra?: boolean;
}

const margin = 12;

/** A table of which only the rows in view are in the document, however many there are. */
export function Table<Row>({ label, columns: allColumns, rows, keyOf, onEnd, empty, height, rowHeight = 38 }: {
  label: string;
  columns: Column<Row>[];
  rows: Row[];
  keyOf: (row: Row) => string;
  /** The last row has come into view. */
  onEnd?: () => void;
  empty: ComponentChildren;
  height?: string;
  /** In pixels. */
  rowHeight?: number;
}) {
  const box = useRef<HTMLDivElement>(null);
  const [view, setView] = useState({ first: 0, last: 60 });
  const look = () => {
    const at = box.current;
    if (!at) return;
    const first = Math.max(0, Math.floor(at.scrollTop / rowHeight) - margin);
    const last = Math.ceil((at.scrollTop + at.clientHeight) / rowHeight) + margin;
    setView((known) => (known.first === first && known.last === last ? known : { first, last }));
    if (onEnd && last >= rows.length) onEnd();
  };
  useEffect(() => {
    look();
    addEventListener("resize", look);
    return () => removeEventListener("resize", look);
  }, [rows.length]);
  const [room, setRoom] = useState(Infinity);
  useLayoutEffect(() => {
    const at = box.current;
    if (!at) return;
    const measure = () => setRoom(at.clientWidth / parseFloat(getComputedStyle(document.documentElement).fontSize));
    measure();
    const size = new ResizeObserver(measure);
    size.observe(at);
    return () => size.disconnect();
  }, [rows.length === 0]);
  if (rows.length === 0) return <p class="empty">{empty}</p>;
  const shown = rows.slice(view.first, view.last);
  const { columns, template } = fitColumns(allColumns, room);
  const classOf = (one: Column<Row>) => (one.isNumber ? "number" : undefined);
  return (
    <div class="table" role="table" aria-label={label} aria-rowcount={rows.length + 1} style={{ "--columns": template, "--row-height": `${rowHeight}px`, maxHeight: height }} ref={box} onScroll={look} tabIndex={0}>
      <div role="row" class="head" aria-rowindex={1}>
        {columns.map((one) => (
          <span key={one.name} role="columnheader" aria-sort={one.order} class={classOf(one)}>
            {one.heading ?? one.name}
          </span>
        ))}
      </div>
      <div role="rowgroup" style={{ paddingTop: `${view.first * rowHeight}px`, paddingBottom: `${Math.max(0, rows.length - view.last) * rowHeight}px` }}>
        {shown.map((row, at) => (
          <div role="row" key={keyOf(row)} aria-rowindex={view.first + at + 2}>
            {columns.map((one) => {
              const content = one.cell(row);
              return (
                <span key={one.name} role="cell" class={classOf(one)} title={typeof content === "string" ? content : undefined}>
                  {content}
                </span>
              );
            })}
          </div>
        ))}
      </div>
    </div>
  );
}
