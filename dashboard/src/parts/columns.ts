// Fits a table's columns into the room that it has.

export interface Sized {
  /** A grid track: "8rem" or "minmax(8rem, 2fr)". */
  width?: string;
  isExtra?: boolean;
}

/** The gap between columns and the padding at each side, in rem, as in style.css. */
const gap = 0.75;
/** Enough for a state, an age or a button. */
const fixedMax = 6.25;

const leastOf = (column: Sized) => Number(column.width?.match(/([\d.]+)rem/)?.[1] ?? 4);
const needs = (columns: Sized[]) => columns.reduce((sum, one) => sum + leastOf(one) + gap, gap);

function squeezed({ width = "1fr" }: Sized): string {
  const share = width.match(/[\d.]+fr/)?.[0];
  return share ? `minmax(0, ${share})` : `${Math.min(leastOf({ width }), fixedMax)}rem`;
}

/** Leaves out extra columns from the right until the rest fit into `room` rem. If they still do not, they are narrowed. */
export function fitColumns<Column extends Sized>(all: Column[], room: number): { columns: Column[]; template: string } {
  const columns = [...all];
  for (let at = columns.length - 1; at >= 0 && needs(columns) > room; --at)
    if (columns[at].isExtra) columns.splice(at, 1);
  const fits = needs(columns) <= room;
  return { columns, template: columns.map((one) => (fits ? (one.width ?? "1fr") : squeezed(one))).join(" ") };
}
